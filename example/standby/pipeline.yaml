# A standby of a Pipeline in another cluster. docs/standby.md shows how to prepare the source and
# to create the Secrets dr, source-ca and shop-password.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: shop
spec:
  # The source's client password. If the source has none, replace this with `noPassword: true`.
  auth:
    secret: { name: shop-password }
  tls: {}
  pipeline:
    # At least the source's limit.
    resources:
      limits: { memory: 512Mi }
  standby:
    source:
      address: master.east.example.com:6380
      replicaAddress: replicas.east.example.com:6380
      secretName: dr
      tls: { secretName: source-ca }
