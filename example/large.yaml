# Five data pods and five Dukes tolerate two failures of each. Two Dukes can start a failover; the
# election still needs three.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: assembly
spec:
  pipeline:
    replicas: 5
    resources:
      requests:
        cpu: 20m
  duke:
    replicas: 5
    quorum: 2
