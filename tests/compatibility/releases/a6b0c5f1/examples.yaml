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
# example/binding.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: bound
spec:
  auth: {}
  binding:
    template:
      REDIS_URL: $(uri)/2
      ConnectionStrings__Redis: $(host):$(port),password=$(password),ssl=$(ssl)
---
# example/cert-manager/pipeline.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: demo
spec:
  tls:
    issuerRef:
      name: corporate
---
# example/confirmed.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: accounts
spec:
  durability: Acked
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
  duke:
    exporter:
      enabled: true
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
# example/network.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: secluded
spec:
  auth:
    discovery: Password
  networking:
    networkPolicy:
      enabled: true
      clients:
        - podSelector:
            matchLabels:
              app: shop
---
# example/own-certificate/pipeline.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: demo
spec:
  tls:
    secretName: certificate
    clientAuth: Optional
    plaintext: Allowed
---
# example/password.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: guarded
spec:
  auth:
    secret:
      name: guarded
      keys: [password]
---
# example/pipeline.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: example
spec: {}
---
# example/production.yaml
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
# example/tls.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: sealed
spec:
  tls: {}
---
# example/users.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: shared
spec:
  auth:
    users:
      - name: reader
        passwordSecret: { name: shared-users, keys: [reader] }
        commands: { allow: ["@read", "@connection"], deny: [keys, scan, randomkey] }
        keys: { readOnly: ["app:*"] }
      - name: worker
        passwordSecret: { name: shared-users, keys: [worker, worker-next] }
        commands: { allow: ["@all"], deny: ["@dangerous", function] }
        keys: { readWrite: ["app:*"], writeOnly: ["log:*"] }
        channels: { patterns: ["app:*"] }
      - name: audit
        passwordSecret: { name: shared-users, keys: [audit] }
        permissions: +@read +info %R~*
---
# example/valkey.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: vale
spec:
  pipeline:
    image: docker.io/valkey/valkey:8.1
