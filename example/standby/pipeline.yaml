# A standby of a Pipeline in another cluster. docs/standby.md shows how to prepare the source and
# to create the Secrets dr and source-ca.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: shop
spec:
  auth: {}
  tls: {}
  pipeline:
    storage: { size: 1Gi }
  standby:
    source:
      address: master.east.example.com:6380
      replicaAddress: replicas.east.example.com:6380
      secretName: dr
      tls: { secretName: source-ca }
