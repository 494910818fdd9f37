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
# example/autopilot.yaml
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
---
# example/backup.yaml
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
---
# example/binding.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: bound
spec:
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
# example/external.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: exposed
spec:
  auth:
    discovery: Password
  tls: {}
  networking:
    external:
      expose: [Master, Sentinel]
      sourceRanges: [192.0.2.0/24]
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
      - maxmemory-policy allkeys-lru
      - maxmemory 48mb
    resources:
      requests:
        cpu: 50m
      limits:
        memory: 256Mi
    storage:
      emptyDir:
        medium: Memory
        sizeLimit: 128Mi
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
# example/one-pod.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: small
spec:
  pipeline:
    replicas: 1
    resources:
      limits:
        memory: 256Mi
  duke:
    replicas: 0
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
# example/pod-template.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: fitted
spec:
  inheritedMetadata:
    labels:
      example.com/team: checkout
  services:
    additional:
      - name: rfs-fitted
        target: Discovery
  pipeline:
    config:
      notify-keyspace-events: Ex
    podTemplate:
      metadata:
        annotations:
          example.com/log-format: redis
      spec:
        nodeSelector:
          kubernetes.io/os: linux
        securityContext: { runAsUser: 12345, runAsGroup: 12345, fsGroup: 12345 }
        containers:
          - name: pipeline
            env:
              - { name: TZ, value: UTC }
          - name: list-files
            image: docker.io/library/redis:7.2.17
            command: [sh, -c, "trap exit TERM; while :; do ls -l /data; sleep 60 & wait; done"]
            securityContext:
              allowPrivilegeEscalation: false
              capabilities: { drop: [ALL] }
              readOnlyRootFilesystem: true
            resources:
              requests: { cpu: 1m, memory: 4Mi }
            volumeMounts:
              - { name: data, mountPath: /data, readOnly: true }
  duke:
    masterNames: [fitted]
    downAfterMilliseconds: 2000
    podTemplate:
      spec:
        securityContext: { runAsUser: 12345, runAsGroup: 12345, fsGroup: 12345 }
---
# example/production.yaml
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
---
# example/resources.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: sized
spec:
  pipeline:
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
# example/sharded/pipeline.yaml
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
# example/standby/pipeline.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: shop
spec:
  auth:
    secret: { name: shop-password }
  tls: {}
  pipeline:
    resources:
      limits: { memory: 512Mi }
  standby:
    source:
      address: master.east.example.com:6380
      replicaAddress: replicas.east.example.com:6380
      secretName: dr
      tls: { secretName: source-ca }
---
# example/storage.yaml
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
---
# example/supervised.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: billing
spec:
  automaticFailover: false
  pipeline:
    masterUpdateStrategy: Supervised
---
# example/synchronous.yaml
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: payments
spec:
  durability: Synchronous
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
    image: docker.io/valkey/valkey:9.1.4
