# Acknowledged writes survive a failover. Send `WAIT 1 100` after a write: it returns at least 1
# once a replica has the write. To survive the loss of all pods, use `AckedDurable`.
# See docs/durability.md.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: accounts
spec:
  durability: Acked
