# The smallest Pipeline: three data pods, three Dukes.
#
# Clients connect to duke-example:26379 (Sentinel protocol, master name `mymaster`),
# or to pipeline-example:6379, which routes to the master.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: example
spec: {}
