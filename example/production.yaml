# Where it matters: a password, everything encrypted, a volume for every data pod with a log of every write, no two pods
# of a kind on one node, and a master that is cut off takes no writes after 0.7 seconds. Every Pipeline has disruption
# budgets: drains take one pod at a time, and wait for its copy.
#
# `monitoring` needs Prometheus' operator: take it out where there is none, or where the chart monitors all groups.
#
# Three nodes are needed at least, and a default StorageClass: otherwise put storageClassName into the claim before you
# apply this, since a claim cannot be changed later. The Secret pipeline-shop-binding tells applications all they need: addresses, the
# password, and whom to trust.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: shop
spec:
  auth: {}
  tls: {}
  hardAntiAffinity: true
  monitoring:
    podMonitor:
      enabled: true
    prometheusRule:
      enabled: true
  pipeline:
    customConfig:
      - appendonly yes
      - maxmemory 96mb
      - maxmemory-policy noeviction
    resources:
      requests:
        cpu: 50m
        memory: 192Mi
      limits:
        memory: 192Mi
    exporter:
      enabled: true
    storage:
      persistentVolumeClaim:
        spec:
          accessModes: [ReadWriteOnce]
          resources:
            requests:
              storage: 1Gi
