# redis_exporter sidecars: in the data pods, at pipeline-metered:9121, and in the Duke pods, for
# Redis Sentinel dashboards.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: metered
spec:
  pipeline:
    exporter:
      enabled: true
      resources:
        requests:
          cpu: 10m
          memory: 24Mi
  duke:
    exporter:
      enabled: true
