# example/affinity.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: placed
spec:
  hardAntiAffinity: true
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - key: kubernetes.io/os
              operator: In
              values: [linux]
  tolerations:
    - key: example.com/database
      operator: Exists
      effect: NoSchedule
  pipeline:
    affinity:
      podAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 10
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  example.com/near: "yes"
---
# example/custom-command.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: commanded
spec:
  pipeline:
    command: [redis-server, /etc/pipeline/redis.conf, --loglevel, verbose]
  duke:
    command: [/duke, /etc/duke/duke.conf, --sentinel, announce-ip, $(POD_IP)]
---
# example/custom-config.yaml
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
---
# example/exporter.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: metered
spec:
  pipeline:
    exporter:
      enabled: true
      resources:
        requests:
          cpu: 10m
          memory: 24Mi
---
# example/large.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: assembly
spec:
  pipeline:
    replicas: 5
    resources:
      requests:
        cpu: 20m
        memory: 32Mi
  duke:
    replicas: 5
    quorum: 2
---
# example/memory.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: cache
spec:
  pipeline:
    customConfig:
      - save ""
    storage:
      emptyDir:
        medium: Memory
        sizeLimit: 64Mi
---
# example/pipeline.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: example
spec: {}
---
# example/resources.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: sized
spec:
  pipeline:
    customConfig:
      - maxmemory 64mb
    resources:
      requests:
        cpu: 25m
        memory: 64Mi
      limits:
        cpu: 500m
        memory: 128Mi
  duke:
    resources:
      requests:
        cpu: 10m
        memory: 16Mi
      limits:
        memory: 64Mi
---
# example/shutdown.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: careful
spec:
  pipeline:
    shutdownConfigMap: careful-shutdown
    terminationGracePeriodSeconds: 60
---
# example/single.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: solo
spec:
  pipeline:
    replicas: 1
  duke:
    replicas: 1
---
# example/storage.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: ledger
spec:
  pipeline:
    customConfig:
      - appendonly yes
      - appendfsync everysec
    storage:
      keepAfterDeletion: true
      persistentVolumeClaim:
        metadata:
          labels:
            example.com/tier: durable
        spec:
          accessModes: [ReadWriteOnce]
          resources:
            requests:
              storage: 256Mi
---
# example/valkey.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: vale
spec:
  pipeline:
    image: docker.io/valkey/valkey:8.1
