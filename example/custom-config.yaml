# Custom configuration.
#
# The operator applies redis.conf directives with CONFIG SET. Start-only directives, such as
# databases, cause a rolling update. Duke settings never need a restart.
#
# An allkeys-* policy creates a cache, which has no PVCs and no AOF by default.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: tuned
spec:
  pipeline:
    customConfig:
      - maxmemory 48mb
      - maxmemory-policy allkeys-lru
      - notify-keyspace-events Ex
      - databases 4
  duke:
    customConfig:
      - down-after-milliseconds 500
      - failover-timeout 5000
      - parallel-syncs 2
