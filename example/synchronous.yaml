# No acknowledged write is lost in a failover, and clients need no `WAIT`. Each reply waits
# until a replica has the writes behind it. See docs/synchronous.md for the cost.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: payments
spec:
  durability: Synchronous
