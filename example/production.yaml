# A production group adds TLS, separate nodes and monitoring to the defaults, and sets its own memory limit.
# The Secret pipeline-shop-binding holds the addresses, password and CA for applications.
#
# Needs three nodes and a default StorageClass. To use another class, set pipeline.storage.storageClassName.
#
# Remove `monitoring` if the Prometheus Operator is not installed or the chart monitors all groups.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: shop
spec:
  tls: {}
  discovery:
    announce: Hostname # so that Sentinel clients can verify the certificate
  hardAntiAffinity: true
  monitoring:
    podMonitor:
      enabled: true
    prometheusRule:
      enabled: true
  pipeline:
    resources:
      requests:
        cpu: 50m
        memory: 192Mi
      limits:
        memory: 192Mi
    exporter:
      enabled: true
