# Scrapes the operator installed by example/operator.yaml. Most alerts need its metrics.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: pipelineoperator
  namespace: default
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: pipelineoperator
  podMetricsEndpoints:
    - port: http
      honorLabels: true
