# Nightly backups and a continuous archive on a PVC. A PVC is lost with its namespace or cluster, so
# use a bucket in production: see docs/backup.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: protected
spec:
  backup:
    store:
      claimName: backups
      path: protected
    schedule: "0 3 * * *"
    keepDays: 7
    continuous: {}
