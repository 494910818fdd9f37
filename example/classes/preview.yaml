# One small pod, for the groups that set `className: preview`.
apiVersion: kubernetes.lol/v1
kind: PipelineClass
metadata:
  name: preview
spec:
  defaults:
    pipeline:
      replicas: 1
      resources:
        limits:
          memory: 256Mi
    duke:
      replicas: 0
  limits:
    memory: 1Gi
    replicas: 1
    shards: 0
