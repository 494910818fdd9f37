# A cache with its data directory on tmpfs. Nothing is written to the node's disk.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: cache
spec:
  pipeline:
    customConfig:
      - save ""
    storage:
      emptyDir:
        medium: Memory
        sizeLimit: 64Mi
