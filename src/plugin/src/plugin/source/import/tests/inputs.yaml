# Inputs that are easy to misread. Add a row for each input that import gets wrong.
#
# A row has either a part of the `refusal`, or fields of the only result's `spec` (null means absent) and a part of each of
# the `notes`. `follow`, `shards` and `one_pod` are the flags, and --name is shop. `has_hint` is whether --one-pod is offered.
# `protections` has a part of each note about the defaults, in order.

# The section that holds the chart's values.
- input:
    chart: bitnami/redis
    metrics: {enabled: true}
    redis: {architecture: standalone, auth: {existingSecret: login}, persistence: {enabled: false}}
  spec:
    auth: {secret: {name: login}}
    pipeline: {replicas: 1, exporter: null, storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 8Gi}}}}}}
  notes: [redis.persistence, version is unknown, disableCommands]
- input: {chart: bitnami/redis, auth: {enabled: false}, tls: {enabled: true}, redis: {auth: {existingSecret: login}, replicaCount: 1}}
  spec: {auth: {secret: {name: login}}, tls: null}
  notes: [redis.replicaCount, version is unknown, disableCommands]
- input: {chart: bitnami/redis, architecture: standalone, image: {tag: 7.4.1}, auth: {existingSecret: login}, redis: {maxmemory: 100mb}}
  spec: {auth: {secret: {name: login}}, pipeline: {replicas: 1, image: "docker.io/library/redis:7.4"}}
  notes: [redis.maxmemory, disableCommands]
- input: {chart: bitnami/redis, architecture: standalone, auth: {enabled: false}, redis: {metrics: {enabled: true}, replicas: 2}}
  spec: {auth: null, pipeline: {replicas: 1}}
  notes: [redis.metrics, redis.replicas, version is unknown, disableCommands]

# A wrapper can have the name of a chart.
- input:
    redis-cluster:
      redis: &wrapped
        image: {tag: 7.4.1}
        auth: {existingSecret: login}
        master: {persistence: {size: 2Gi}}
        replica: {replicaCount: 2, persistence: {size: 2Gi}}
  spec: &unwrapped
    auth: {secret: {name: login}}
    pipeline:
      replicas: 3
      image: docker.io/library/redis:7.4
      storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 2Gi}}}}}
  notes: [redis-cluster.redis.master.disableCommands]
- input: {redis: {redis: *wrapped}}
  spec: *unwrapped
  notes: [redis.redis.master.disableCommands]
- input: {chart: bitnami/redis, valkey-cluster: {redis: {auth: {enabled: false}}}}
  spec: {auth: null, pipeline: {replicas: 4}}
  notes: [version is unknown, valkey-cluster.redis.master.disableCommands]
- input: {redis-cluster: {redis: {metrics: {enabled: true}}}}
  refusal: "redis-cluster: not recognised"
- input: {redis-cluster: {usePassword: false, cluster: {nodes: 8}, redis: {master: {count: 1}}}}
  spec: {shards: 4}
  notes: [version is unknown, redis.master.count]

# Short values of Bitnami's charts.
- input: {architecture: replication, sentinel: {enabled: true}, auth: {existingSecret: login}, replica: {replicaCount: 3}}
  spec: {auth: {secret: {name: login}}, pipeline: {replicas: 3}}
  notes: &redis [Redis rather than Valkey is assumed, version is unknown, disableCommands]
- input: {valkey: {architecture: replication, sentinel: {enabled: true}, auth: {existingSecret: login}}}
  spec: {auth: {secret: {name: login}}, pipeline: {replicas: 3, image: "docker.io/valkey/valkey:8.1"}}
  notes: &valkey [Valkey rather than Redis is assumed, version is unknown, disableCommands]
- input: {redis: {auth: {enabled: false}, resources: {limits: {memory: 1Gi}}}}
  spec: {auth: null, pipeline: {replicas: 4}}
  notes: [Redis rather than Valkey is assumed, version is unknown, disableCommands, redis.resources]
- input: {redis: {cluster: {enabled: true}, existingSecret: login}}
  spec: {auth: {secret: {name: login}}, pipeline: {replicas: 3}}
  notes: *redis
- input:
    kind: HelmRelease
    metadata: {name: shop}
    spec: {chartRef: {kind: OCIRepository, name: redis}, values: {architecture: standalone, auth: {enabled: false}}}
  spec: {pipeline: {replicas: 1}}
  notes: *redis
- input:
    kind: HelmRelease
    metadata: {name: shop}
    spec: {chartRef: {kind: OCIRepository, name: valkey}, values: {auth: {enabled: false}, primary: {persistence: {size: 2Gi}}}}
  spec: {pipeline: {image: "docker.io/valkey/valkey:8.1"}}
  notes: *valkey

# Valkey never becomes Redis.
- input:
    kind: HelmRelease
    spec:
      chartRef: {kind: OCIRepository, name: valkey}
      values: {image: {tag: 8.0.4}, auth: {enabled: false}, resources: {limits: {memory: 256Mi}}}
  refusal: also import the source
- input: {kind: HelmRelease, spec: {chartRef: {kind: OCIRepository, name: valkey}, values: {auth: {enabled: false}}}}
  refusal: may run Valkey
- input: {kind: HelmRelease, spec: {chartRef: {kind: OCIRepository, name: valkey}, values: {architecture: standalone, master: {count: 1}}}}
  refusal: may run Valkey
- input: {kind: Application, spec: {source: {repoURL: example.org/shop, path: charts/valkey, helm: {valuesObject: {architecture: standalone}}}}}
  refusal: may run Valkey
- {input: {image: {tag: 8.0.4}, auth: {enabled: false}, resources: {limits: {memory: 256Mi}}}, refusal: may run Valkey}
- {input: {metrics: {enabled: true, exporter: {port: 9121}}}, refusal: may run Valkey}
- {input: {replica: {enabled: true, replicas: 2}}, refusal: may run Valkey}
- {input: {image: "valkey/valkey:8.1", auth: {enabled: false}}, refusal: may run Valkey}
- {input: {architecture: standalone, auth: {existingSecret: valkey-login}}, refusal: may run Valkey}
- {input: {redis: {primary: {persistence: {size: 2Gi}}, replica: {replicaCount: 1}}}, refusal: may run Valkey}
- {input: {redis: {auth: {enabled: false}, dataStorage: {enabled: false}}}, refusal: may run Valkey}
- {input: {valkey: {auth: {enabled: false}, resources: {limits: {memory: 256Mi}}}}, refusal: "`chart: valkey/valkey`"}
- {input: {redis-cluster: {cluster: {nodes: 6}, valkey: {podLabels: {a: b}}}}, refusal: may run Valkey}
# The advice of that refusal works.
- input:
    kind: HelmRelease
    metadata: {name: shop}
    spec:
      chartRef: {kind: OCIRepository, name: valkey}
      values: {chart: valkey/valkey, image: {tag: 8.0.4}, auth: {enabled: false}, resources: {limits: {memory: 256Mi}}}
  spec: {pipeline: {replicas: 1, image: "docker.io/valkey/valkey:8.0.4", resources: {limits: {memory: 256Mi}}, storage: null}}
- input: {redis: {chart: bitnami/valkey, auth: {enabled: false}, primary: {disableCommands: []}, image: {tag: 8.0.4}}}
  spec: {pipeline: {image: "docker.io/valkey/valkey:8.0"}}

# Shards never become one group.
- input: &shards {image: {repository: valkey/valkey, tag: 9.0.1}, cluster: {enabled: true, shards: 4, replicasPerShard: 1}}
  refusal: &sharded appears to run in Cluster mode
- {input: *shards, refusal: write the ShardedPipeline yourself}
- {input: {image: {repository: valkey/valkey}, cluster: {enabled: true}}, refusal: *sharded}
- {input: {valkeyLogLevel: notice, cluster: {enabled: true}}, refusal: *sharded}
- {input: {auth: {enabled: false}, cluster: {enabled: true}}, refusal: *sharded}
- {input: {redis: {cluster: {enabled: true, masters: 3}}}, refusal: *sharded}
- {input: {architecture: cluster, auth: {enabled: false}}, refusal: *sharded}
- {input: {master: {count: 1}, replica: {replicaCount: 1}, shardCount: "3"}, refusal: *sharded}
- {input: {metrics: {enabled: true}, app: {redis: {mode: cluster, auth: {enabled: false}}}}, refusal: *sharded}
- input: {kind: HelmRelease, spec: {chartRef: {kind: OCIRepository, name: redis-cluster}, values: {metrics: {enabled: true}}}}
  refusal: *sharded
- input: {kind: HelmRelease, spec: {chartRef: {kind: OCIRepository, name: redis-cluster}, values: {usePassword: false}}}
  refusal: *sharded
- input: {valkeyLogLevel: notice, image: {tag: 9.0.1}, cluster: {enabled: false, shards: 3}}
  spec: {pipeline: {replicas: 1}}
  notes: [cluster.enabled, cluster.shards]
- input: {architecture: replication, auth: {enabled: false}, cluster: {enabled: true}}
  spec: {pipeline: {replicas: 4}}
  notes: [Redis rather than Valkey is assumed, version is unknown, disableCommands, cluster.enabled]
- input: {valkeyLogLevel: notice, image: {tag: 9.0.1}, cluster: {shards: 4}}
  shards: 4
  spec: {shards: 4}
  notes: [cluster.shards, cluster client, needs a replica]

# A volume is kept, and none is added.
- input: {valkeyLogLevel: notice, image: {tag: 8.1.3}, storage: {requestedSize: 3Gi, className: ssd, keepPvc: false}}
  spec: {pipeline: {storage: {persistentVolumeClaim: {spec: {storageClassName: ssd, resources: {requests: {storage: 3Gi}}}}}}}
- input: {valkeyLogLevel: notice, image: {tag: 8.1.3}, storage: {volumeName: data, className: null}}
  spec: {pipeline: {storage: {emptyDir: {}}}}
- input: {valkeyLogLevel: notice, image: {tag: 8.1.3}, persistence: {enabled: true, size: 3Gi, storageClass: ssd}}
  spec: {pipeline: {storage: {persistentVolumeClaim: {spec: {storageClassName: ssd, resources: {requests: {storage: 3Gi}}}}}}}
  notes: [only forks]
- input: {chart: valkey/valkey, image: {tag: 8.1.3}, persistence: {existingClaim: data}}
  spec: {pipeline: {storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 8Gi}}}}}}}
  notes: [only forks, persistence.existingClaim]
- input: {valkeyLogLevel: notice, image: {tag: 8.1.3}, replica: {enabled: true}, persistence: {size: 20Gi}}
  spec: {pipeline: {replicas: 3, storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 20Gi}}}}}}}
  notes: [only forks]
- input: {valkeyLogLevel: notice, image: {tag: 8.1.3}, persistence: {enabled: false, size: 3Gi}}
  spec: {pipeline: {storage: {emptyDir: {}}}}
- input:
    apiVersion: redis.redis.opstreelabs.in/v1beta1
    kind: RedisCluster
    metadata: {name: shop}
    spec:
      clusterSize: 4
      kubernetesConfig: &ot_image {image: "opstree/redis:v8.4.0"}
      storage: &ot_storage {volumeClaimTemplate: {spec: {resources: {requests: {storage: 7Gi}}}}}
  spec: {shards: 4, template: {pipeline: {storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 7Gi}}}}}}}}
  notes: [the volumes are kept]
- input:
    apiVersion: redis.redis.opstreelabs.in/v1beta1
    kind: RedisCluster
    metadata: {name: shop}
    spec: {clusterSize: 4, kubernetesConfig: *ot_image, storage: *ot_storage, persistenceEnabled: false}
  spec: {template: {pipeline: {storage: {emptyDir: {}, persistentVolumeClaim: null}}}}
  notes: [has no data volumes]

# Since 1.0, the Valkey project's chart has other keys and Sentinels, and counts the master among the replicas.
- input: &sentinels
    image: {tag: 9.1.2}
    auth: {enabled: true, usersExistingSecret: logins, aclUsers: {default: {permissions: "~* &* +@all", passwordKey: web}}}
    replica: {enabled: true, replicas: 2}
    persistence: {enabled: true, size: 9Gi, storageClass: nvme}
    sentinel: {enabled: true, replicas: 7, quorum: 4, masterSet: carts, existingSecret: watchers, nodeSelector: {pool: small}}
    extraConfig: "hz 20\ntimeout 90\n"
    nodeSelector: {pool: large}
    tolerations: &tolerations [{key: data, operator: Exists}]
  spec:
    auth: {secret: {name: logins, keys: [web]}}
    duke: {replicas: 7, quorum: 4, masterNames: [carts], tolerations: *tolerations, podTemplate: {spec: {nodeSelector: {pool: small}}}}
    pipeline:
      replicas: 2
      image: docker.io/valkey/valkey:9.1.2
      customConfig: [hz 20, timeout 90]
      podTemplate: {spec: {nodeSelector: {pool: large}}}
      storage: {persistentVolumeClaim: {spec: {storageClassName: nvme, resources: {requests: {storage: 9Gi}}}}}
  notes: [spec.duke.users]
- input: *sentinels
  follow: true
  spec:
    standby:
      source:
        address: null
        secretName: logins
        sentinel: {addresses: ["shop-valkey-sentinel:26379"], masterName: carts, secretName: shop-valkey-sentinel-login}
  notes: [spec.duke.users, create the Secret shop-valkey-sentinel-login]
- input:
    image: {tag: 9.1.2}
    replica: {enabled: true}
    persistence: {enabled: true, size: 2Gi}
    sentinel: {enabled: true, masterSet: carts, password: canary}
    haproxy: {enabled: true, service: {port: 7000}}
  spec: {noPassword: true, pipeline: {replicas: 3, image: "docker.io/valkey/valkey:9.1.2"}}
  notes: [spec.duke.users, no proxy is needed]
- input:
    chart: valkey/valkey
    image: {tag: 9.1.2}
    persistence: {enabled: true, size: 4Gi, keepOnUninstall: true}
    extraConfig: "hz 20\ntimeout 90\n"
    extraEnv: &variables [{name: LANG, value: C}]
    metrics: {enabled: true, podMonitor: {enabled: true, labels: {team: tea}}, prometheusRule: {enabled: true, labels: {team: tea}}}
  spec:
    monitoring: {podMonitor: {enabled: true, labels: {team: tea}}, prometheusRule: {labels: {team: tea}}}
    pipeline:
      replicas: 1
      customConfig: [hz 20, timeout 90]
      exporter: {enabled: true}
      podTemplate: {spec: {containers: [{name: pipeline, env: *variables}]}}
      storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 4Gi}}}}}
- input:
    valkeyLogLevel: notice
    image: {tag: 9.1.2}
    persistence: {enabled: false, keepOnUninstall: false}
    resources: {limits: {memory: 1Gi}}
    sentinel: {enabled: false, masterSet: mymaster}
    haproxy: {enabled: false, replicas: 3}
  spec: {pipeline: {replicas: 1, storage: {emptyDir: {}}}}
- input: {image: {tag: 9.1.2}, replica: {enabled: true, replicas: 5}, persistence: {enabled: true, size: 2Gi}}
  spec: {pipeline: {replicas: 5}}
- input:
    kind: Application
    metadata: {name: shop}
    spec:
      source: {repoURL: example.org/valkey-helm, chart: valkey, targetRevision: 1.0.0, helm: {valuesObject: {replica: {enabled: true, replicas: 5}}}}
  spec: {pipeline: {replicas: 5, image: "docker.io/valkey/valkey:9.1"}}
- input: {chart: valkey/valkey, image: {tag: 9.1.2}, replica: {enabled: true, replicas: 5}}
  spec: {pipeline: {replicas: 6}}
  notes: [the master is added]
- input: {image: {tag: 9.1.2}, replica: {enabled: true}, sentinel: {enabled: true, masterSet: carts}}
  refusal: may run Valkey

# One pod is offered for one server, and never costs a replica.
- input: &alone {image: {tag: 9.1.1}, dataStorage: {enabled: true, requestedSize: 2Gi}}
  has_hint: true
  spec: {pipeline: {replicas: 1}, duke: {replicas: 1}}
- input: *alone
  one_pod: true
  has_hint: false
  spec: {pipeline: {replicas: 1, storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 2Gi}}}}}}, duke: {replicas: 0}}
- input: *alone
  one_pod: true
  follow: true
  spec: {pipeline: {replicas: 1}, duke: {replicas: 0}, standby: {source: {address: "shop-valkey:6379"}}}
- input: *alone
  shards: 2
  has_hint: false
  spec: {shards: 2}
  notes: [cluster client, needs a replica]
- input: {chart: bitnami/redis, image: {tag: 7.4.1}, auth: {enabled: false}, sentinel: {enabled: true, quorum: 2}, replica: {replicaCount: 1}}
  one_pod: true
  spec: {pipeline: {replicas: 1}, duke: {replicas: 0, quorum: null}}
  notes: [disableCommands]
- input: &replicated {image: {tag: 9.1.1}, replica: {enabled: true, persistence: {size: 2Gi}}}
  has_hint: false
  spec: {pipeline: {replicas: 3}}
- input: *replicated
  one_pod: true
  spec: {pipeline: {replicas: 3}, duke: {replicas: 3}}
  notes: [its source has several servers]

# A disabled user stays disabled.
- input:
    apiVersion: valkey.io/v1alpha1
    kind: ValkeyCluster
    metadata: {name: shop}
    spec:
      shards: 2
      replicasPerShard: 1
      acl:
        users:
          - {name: default, state: Disabled}
          - {name: app, state: Enabled, password: {type: Secret, secret: {name: login, keys: [password]}}, permissions: +get}
          - {name: retired, state: Disabled, permissions: +get}
          - {name: paused, state: Suspended, permissions: +get}
          - {name: guest, password: {type: None}, permissions: +get}
          - {name: locked, permissions: OFF +get}
  spec:
    template: {auth: {secret: null, users: [{name: app, passwordSecret: {name: login, keys: [password]}, permissions: +get}]}}
  notes: ["[retired]", "[paused]", "[guest]", "[locked]", generated password]
- input:
    apiVersion: valkey.io/v1alpha1
    kind: ValkeyCluster
    metadata: {name: shop}
    spec: {shards: 2, replicas: 1, users: [{name: default, permissions: "off", passwordSecret: {name: login}}]}
  spec: {template: {auth: {secret: null}}}
  notes: [generated password]
- input: {image: {tag: 9.0.1}, auth: {enabled: true, usersExistingSecret: logins, aclUsers: {default: {permissions: "off"}}}}
  follow: true
  spec: {auth: {secret: null}, standby: {source: {secretName: null}}}
  notes: [generated password, the default user is disabled]

# A sidecar without a name and an image is none.
- input: {redisCluster: {clusterSize: 3, tag: v8.4.0}, sidecars: {name: "", image: "", resources: {limits: {memory: 64Mi}}}}
  spec: {shards: 3, template: {pipeline: {podTemplate: null}}}
- input: {redisStandalone: {tag: v7.2.7}, sidecars: [{name: "", imagePullPolicy: Always}, {name: log, image: example/log}]}
  spec: {pipeline: {podTemplate: {spec: {containers: [{name: log, image: example/log}]}}}}
- input: {redisStandalone: {tag: v7.2.7}, sidecars: {log: {image: example/log}}}
  spec: {pipeline: {podTemplate: null}}
  notes: ["sidecars: cannot be read"]

# Shards claim no Secret of the Pipeline that they follow, and keep its users' passwords.
- input:
    apiVersion: kubernetes.lol/v1
    kind: Pipeline
    metadata: {name: old}
    spec:
      pipeline: {image: "redis:8.8"}
      auth:
        secret: {name: login}
        users: &users
          - {name: copy, passwordSecret: {name: copy, keys: [password]}, replication: true}
          - {name: app, passwordSecret: {name: app-password, keys: [password]}, permissions: +get}
      bindings: [{user: app, secretName: app-redis, generatePassword: true}]
  follow: true
  shards: 2
  spec: {template: {bindings: [{user: app, secretName: app-redis-shop}], auth: {users: *users}}}
  notes: [is named app-redis-shop, user app keeps its password, needs the key username, cluster client]

# The values of other charts.
- input: {auth: {existingSecret: db, database: shop}, primary: {persistence: {size: 20Gi}}}
  refusal: &other not recognised as the values of a supported chart. If they are for one of bitnami/redis
- input: {architecture: replication, primary: {configuration: ''}, secondary: {replicaCount: 2}}
  refusal: *other
- input: {architecture: standalone, auth: {enabled: false}, persistence: {size: 1Gi}}
  refusal: *other
- input: {replicaCount: 3, auth: {password: a}, metrics: {enabled: true}, tls: {enabled: true}}
  refusal: *other
- input: {master: {replicaCount: 3}, data: {replicaCount: 2}}
  refusal: *other
- input: {replicas: 2, persistentVolume: {enabled: true}}
  refusal: *other
- input: {image: {repository: bitnami/keydb}, architecture: replication, master: {}, replica: {}}
  refusal: *other
- input: {image: {repository: redis}, architecture: replication, replicaCount: 3, sentinel: {enabled: true, config: {}}}
  refusal: *other
- input: {valkeyConfig: hz 20, haMode: {enabled: true}, storage: {requestedSize: 1Gi}}
  refusal: *other
- input: {global: {redis: {host: cache}, hosts: {domain: example.org}}, redis: {install: false}}
  refusal: *other
- input: {master: {persistence: {size: 8Gi}}, auth: {rootPassword: a}}
  refusal: *other
- input: {haproxy: {enabled: true}, replicas: 3}
  refusal: *other
- input: {architecture: replication, master: {}, replica: {activeReplica: true}}
  refusal: *other
- input: {kind: HelmRelease, spec: {chart: {spec: {chart: redis, sourceRef: {name: other}}}, values: {master: {count: 1}}}}
  refusal: *other

# The result keeps the source's logins, and gets only the defaults that are known to fit its data.
- input: {kind: RedisFailover, metadata: {name: shop}, spec: {}}
  spec: {noPassword: true, auth: null, pipeline: {resources: {requests: {memory: 64Mi}, limits: null}, storage: {emptyDir: {}}}}
  protections: [shop has no password, has no memory limit, has no PVCs]
- input: {kind: RedisFailover, metadata: {name: shop}, spec: {auth: {secretPath: login}, redis: {resources: &limited {limits: {memory: 4Gi}}}}}
  spec: {noPassword: null, auth: {secret: {name: login}}, pipeline: {resources: {requests: null, limits: {memory: 4Gi}}, storage: null}}
  protections: [gets PVCs and an AOF]
- input: {kind: RedisFailover, metadata: {name: shop}, spec: {auth: {secretPath: login}, redis: {resources: *limited, storage: {emptyDir: {}}}}}
  spec: {pipeline: {storage: {emptyDir: {}}}}
  protections: []
- input: {kind: RedisFailover, metadata: {name: shop}, spec: {redis: {resources: *limited, customConfig: [requirepass canary]}}}
  spec: {noPassword: null, auth: {}}
  notes: [requirepass]
  protections: [gets a generated password, gets PVCs]
- input: {kind: RedisFailover, metadata: {name: shop}, spec: {auth: {secretPath: "{{ .Values.login }}"}, redis: {resources: *limited}}}
  spec: {noPassword: null, auth: {}}
  notes: [contains a template]
  protections: [gets a generated password, gets PVCs]
- input:
    {chart: bitnami/redis, architecture: standalone, image: {tag: 7.4.1}, auth: {enabled: false},
     master: {disableCommands: [], resourcesPreset: nano, persistence: {enabled: false}}}
  spec: {noPassword: true, pipeline: {resources: null, storage: {emptyDir: {}}}}
  protections: [has no password]

# A Pipeline's status shows whether it got the defaults.
- input: {apiVersion: kubernetes.lol/v1, kind: Pipeline, metadata: {name: old}, spec: {}, status: {image: "redis:7.2"}}
  shards: 3
  spec: {template: {noPassword: true, auth: null, pipeline: {resources: {limits: null}, storage: {emptyDir: {}}}}}
  notes: [not a cluster, image]
- input:
    apiVersion: kubernetes.lol/v1
    kind: Pipeline
    metadata: {name: old}
    spec: {}
    status: {defaults: {auth: {}, pipeline: {resources: *limited, storage: {size: 12Gi}}}}
  shards: 3
  follow: true
  spec:
    template: {noPassword: null, auth: {secret: {name: pipeline-old-auth}}, pipeline: {resources: *limited, storage: {size: 12Gi}}}
  notes: [not a cluster, image, copy the Secret, "replication: true"]
