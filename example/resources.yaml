# Requests and limits. The operator derives maxmemory from the memory limit, leaving room for
# replication buffers and RDB forks.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: sized
spec:
  pipeline:
    resources:
      requests:
        cpu: 25m
        memory: 64Mi
      limits:
        cpu: 500m
        memory: 128Mi
  duke:
    resources:
      requests:
        cpu: 10m
        memory: 16Mi
      limits:
        memory: 64Mi
