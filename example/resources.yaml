# Requests and limits. Keep the memory limit well above maxmemory: replication buffers and RDB forks
# need the rest.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: sized
spec:
  pipeline:
    customConfig:
      - maxmemory 64mb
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
