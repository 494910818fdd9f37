# A template for the PVCs, in place of the default ones. You can raise the size and change the class later.
#
# Unless keepAfterDeletion is false, the PVCs outlive the Pipeline, and a new Pipeline with the same
# name loads their data.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: ledger
spec:
  pipeline:
    storage:
      persistentVolumeClaim:
        metadata:
          labels:
            example.com/tier: durable
        spec:
          accessModes: [ReadWriteOnce]
          resources:
            requests:
              storage: 4Gi
