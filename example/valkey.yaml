# Valkey instead of Redis. The operator runs valkey-server if the image name contains "valkey".
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: vale
spec:
  pipeline:
    image: docker.io/valkey/valkey:9.1.5
