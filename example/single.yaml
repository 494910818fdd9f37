# For development: one server and one Duke, without failover.
#
# The pod holds the only copy of the data, so node drains and rolling updates wait. To proceed,
# scale to 2 replicas or delete the pod, which reloads its PVC. one-pod.yaml needs neither.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: solo
spec:
  pipeline:
    replicas: 1
  duke:
    replicas: 1
