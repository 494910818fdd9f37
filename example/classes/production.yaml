# The class of every new group in the cluster that names none.
#
# Replace BUCKET and PREFIX, and create the Secret `bucket` in each namespace. docs/classes.md has the bucket policy.
apiVersion: kubernetes.lol/v1
kind: PipelineClass
metadata:
  name: production
  annotations:
    kubernetes.lol/is-default-class: "true"
spec:
  defaults:
    pipeline:
      replicas: 3
    tls: {}
    backup:
      store:
        url: s3://BUCKET/PREFIX
        region: eu-west-1
        secretName: bucket
    maintenance:
      window:
        schedule: "0 2 * * 6"
  limits:
    memory: 16Gi
    volumeSize: 100Gi
    require: [Backup, Password, TLS]
