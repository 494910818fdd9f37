# A group whose master moves only when you run `kubectl pipeline switchover billing`, or when its pod
# is deleted or evicted. Rolling updates stop before the master, and a failed master is not replaced
# until you ask.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: billing
spec:
  automaticFailover: false
  pipeline:
    masterUpdateStrategy: Supervised
