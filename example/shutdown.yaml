# A script that runs in a data pod before its server is stopped, for two thirds of the grace period at most. If the server is the master,
# another one takes its place meanwhile, and it is not stopped before.
#
# It finds its Pipeline in PIPELINE_NAME, the Dukes at DUKE_HOST and DUKE_PORT.
apiVersion: v1
kind: ConfigMap
metadata:
  name: careful-shutdown
data:
  shutdown.sh: |
    # A load balancer outside the cluster takes so long to notice that a pod is leaving.
    sleep 5
---
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: careful
spec:
  pipeline:
    shutdownConfigMap: careful-shutdown
    terminationGracePeriodSeconds: 60
