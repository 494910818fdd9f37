# A script that runs before a server stops, for at most two thirds of the grace period. A master
# switches over meanwhile. The script can read PIPELINE_NAME, DUKE_HOST and DUKE_PORT.
apiVersion: v1
kind: ConfigMap
metadata:
  name: careful-shutdown
data:
  shutdown.sh: |
    # Give an external load balancer time to remove the pod.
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
