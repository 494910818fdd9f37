# Adds two keys to the Secret pipeline-bound-binding, named like the environment variables that an
# application expects. The operator updates them when the password or port changes.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: bound
spec:
  binding:
    template:
      REDIS_URL: $(uri)/2
      ConnectionStrings__Redis: $(host):$(port),password=$(password),ssl=$(ssl)
