# A client password from your own Secret.
#
# Clients authenticate as the user `default`, with `AUTH app-password`. The Dukes require no
# password. Without `auth.secret` the operator generates one, in the Secret pipeline-guarded-auth.
apiVersion: v1
kind: Secret
metadata:
  name: guarded
stringData:
  password: app-password
---
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: guarded
spec:
  auth:
    secret:
      name: guarded
      keys: [password]
