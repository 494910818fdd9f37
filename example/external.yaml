# Load balancers for clients outside the cluster: one for the master, one for Sentinel discovery
# and one per data pod. `kubectl pipeline status exposed` lists their addresses.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: exposed
spec:
  auth:
    discovery: Password
  # External access requires this, or `allowPlaintext: true` under `external`.
  tls: {}
  networking:
    external:
      expose: [Master, Sentinel]
      # Replace this with your clients' addresses. [0.0.0.0/0] admits all.
      sourceRanges: [192.0.2.0/24]
