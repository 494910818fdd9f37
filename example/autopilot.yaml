# For GKE Autopilot, where it has not been run.
#
# Autopilot rejects anti-affinity for pods that request less than 500m CPU. Keep the default PVCs:
# it also limits ephemeral storage, so a large snapshot would get a pod without one evicted.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: autopilot
spec:
  hardAntiAffinity: true
  pipeline:
    resources:
      requests: { cpu: 500m, memory: 1Gi }
      limits: { memory: 1Gi }
  duke:
    resources:
      requests: { cpu: 500m, memory: 512Mi }
