# The smallest group: one pod and no Duke. It has no failover, and restarts like a plain pod after a crash.
#
# For an update or a node drain, the operator borrows a replica, so that clients keep their data and their connection
# address. To get failover, set both numbers to 3.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: small
spec:
  pipeline:
    replicas: 1
    resources:
      limits:
        memory: 256Mi
  duke:
    replicas: 0
