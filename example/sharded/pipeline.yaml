# Three shards of Valkey in Cluster mode. Connect a cluster client to pipeline-shop:6379.
# Reshard with: kubectl scale shardedpipeline shop --replicas=5
apiVersion: kubernetes.lol/v1
kind: ShardedPipeline
metadata:
  name: shop
spec:
  shards: 3
  template:
    pipeline:
      resources:
        requests: { cpu: 100m, memory: 256Mi }
        limits: { memory: 256Mi }
