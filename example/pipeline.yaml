# The smallest Pipeline: three data pods and three Dukes. Each data pod has a 512Mi memory limit and
# an AOF on a 4Gi PVC of the default StorageClass.
#
# Clients connect to duke-example:26379 (Sentinel protocol, master name `mymaster`),
# or to pipeline-example:6379, which routes to the master.
# The Secret pipeline-example-binding has the generated password, and a `uri` that includes it.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: example
spec: {}
