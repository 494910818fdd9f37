# A cache with its data directory on tmpfs. Nothing is written to the node's disk.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: cache
spec:
  pipeline:
    customConfig:
      - save ""
      - maxmemory-policy allkeys-lru
      # Lower than the default: files on tmpfs count against the memory limit.
      - maxmemory 48mb
    resources:
      requests:
        cpu: 50m
      limits:
        memory: 256Mi
    storage:
      emptyDir:
        medium: Memory
        # A full sync stores the new RDB file next to the previous one.
        sizeLimit: 128Mi
