# Values of the chart pipeline under the alias redis. In `fields`, null means absent.
- values: {enabled: true}
  fields:
    /metadata/name: shop-redis
    /spec/auth: {}
    /spec/noPassword: null
    /spec/tls: null
    /spec/duke: {replicas: 0}
    /spec/pipeline/replicas: 1
    /spec/pipeline/config: {appendonly: "yes", maxmemory-policy: noeviction}
    /spec/pipeline/storage: {size: auto}
- values: {size: replicated, mode: cache, memory: 4Gi, volume: {enabled: false}, password: {enabled: false}}
  fields:
    /spec/auth: null
    /spec/noPassword: true
    /spec/duke: {replicas: 3}
    /spec/pipeline/config: {maxmemory-policy: allkeys-lru}
    /spec/pipeline/resources/limits: {memory: 4Gi}
    /spec/pipeline/storage: {emptyDir: {}}
- values: {size: sharded, shards: 5, spreadMasters: false, password: {existingSecret: login, key: redis}, spec: {tls: {}}}
  fields:
    /kind: ShardedPipeline
    /spec/shards: 5
    /spec/spreadMasters: false
    /spec/template/auth/secret: {name: login, keys: [redis]}
    /spec/template/tls: {}
- values: {tls: {enabled: true}}
  fields: {/spec/tls: {}}
- values: {tls: {enabled: true}, spec: {tls: {secretName: mine}}}
  fields: {/spec/tls: {secretName: mine}}
- values: {memory: 8Gi}
  fields: {/spec/pipeline/resources/limits: {memory: 8Gi}, /spec/pipeline/storage: {size: auto}}
- values: {memory: unlimited, volume: {size: 10Gi}}
  fields:
    /spec/pipeline/resources: {requests: {cpu: 50m, memory: 256Mi}}
    /spec/pipeline/storage: {size: 10Gi}

# spec is merged over the rest.
- values: {spec: {pipeline: {customConfig: "\uFEFF# Network\r\nport 6379\r\n\r\n  appendonly no\r\ndir ./\r\n"}}}
  fields:
    /spec/pipeline/customConfig: [port 6379, appendonly no, dir ./]
    /spec/pipeline/config: {maxmemory-policy: noeviction}
- values:
    size: replicated
    volume: {storageClassName: fast}
    spec: {pipeline: {replicas: 2, customConfig: [maxmemory-policy volatile-lru], storage: {keepAfterDeletion: false}}}
  fields:
    /spec/pipeline/replicas: 2
    /spec/pipeline/config: {appendonly: "yes"}
    /spec/pipeline/storage: {size: auto, storageClassName: fast, keepAfterDeletion: false}
- values: {spec: {pipeline: {storage: {emptyDir: {}}}}}
  fields: {/spec/pipeline/storage: {emptyDir: {}}, /spec/pipeline/config/appendonly: null}
- values: {volume: {enabled: false}, password: {enabled: false}, spec: {auth: {}, pipeline: {storage: {size: 2Gi}}}}
  fields: {/spec/auth: {}, /spec/noPassword: null, /spec/pipeline/storage: {size: 2Gi}}
- values: {size: sharded, volume: {enabled: false}, password: {enabled: false}}
  fields: {/spec/template/noPassword: true, /spec/template/pipeline/storage: {emptyDir: {}}}
- values: {spec: {pipeline: {config: {databases: 4, maxmemory: 104857600, proto-max-bulk-len: 8589934592}}}}
  fields:
    /spec/pipeline/config/databases: "4"
    /spec/pipeline/config/maxmemory: "104857600"
    /spec/pipeline/config/proto-max-bulk-len: "8589934592"
- values:
    labels: &common {app.kubernetes.io/name: shop, app.kubernetes.io/managed-by: Helm, app.kubernetes.io/part-of: store, team: a}
    annotations: {argocd.argoproj.io/sync-options: Delete=false}
    spec: {inheritedMetadata: {labels: *common}, pipeline: {resources: {limits: {memory: 512Mi}}, storage: {size: 2Gi}}}
  fields:
    /metadata/labels/team: a
    /metadata/annotations:
      argocd.argoproj.io/sync-options: Delete=false,PruneLast=true
      kubernetes.lol/chart-values: redis.spec redis.shards redis.size redis.password.enabled redis.password.existingSecret

# With a class, the spec has only what the values set.
- values: {className: gold}
  fields: {/spec: {className: gold}}
- values: {className: gold, size: sharded}
  fields: {/spec: {shards: 3, template: {className: gold}}}
- values: {className: gold, memory: 1Gi, volume: {storageClassName: fast}, password: {existingSecret: login}}
  fields:
    /spec:
      className: gold
      auth: {secret: {name: login, keys: [password]}}
      pipeline: {resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}, storage: {storageClassName: fast}}
- values: {className: gold, size: single, mode: store, volume: {enabled: true}, password: {enabled: true}}
  fields:
    /spec:
      className: gold
      auth: {}
      duke: {replicas: 0}
      pipeline: {replicas: 1, config: {appendonly: "yes", maxmemory-policy: noeviction}, storage: {size: auto}}
- values: {className: gold, volume: {enabled: false}, password: {enabled: false}}
  fields: {/spec: {className: gold, noPassword: true, pipeline: {storage: {emptyDir: {}}}}}
- values: {spec: {className: ""}}
  fields: {/spec/className: "", /spec/pipeline/replicas: 1}

# Any release name gives a name that both kinds accept. A changed result would rename existing groups.
- release: a-very.long-release-name-that-has-fifty-three-chars-x
  values: {size: sharded}
  fields: {/metadata/name: a-very-long-release-name-th-1665a0cb}
- values: {fullnameOverride: sessions}
  fields: {/metadata/name: sessions}

- {values: {size: 3}, refusal: "'single', 'replicated', 'sharded'"}
- {values: {spec: {pipeline: {config: {maxmemory: 9007199254740993}}}}, refusal: put it in quotes}
- {values: {shards: 3}, refusal: "need size: sharded"}
- {values: {memory: 256m}, refusal: write a size in Mi or Gi}
- {values: {memory: 1.5Gi, volume: {size: 1Gi}}, refusal: volume.size (1Gi) is smaller than memory}
- {values: {auth: {enabled: true}}, refusal: "'auth' not allowed"}
- {values: {password: {enabled: false, existingSecret: login}}, refusal: password.enabled is false}
- {values: {spec: {noPassword: true}}, refusal: set password.enabled to false}
- {values: {spec: {auth: null}}, refusal: /spec/auth}
- {values: {spec: {tls: null}}, refusal: /spec/tls}
- {values: {spec: {backup: {store: {claimName: c}, continuous: null}}}, refusal: /spec/backup/continuous}
- {values: {spec: {standby: {source: {address: "old:6379", tls: null}}}}, refusal: /spec/standby/source/tls}
- {values: {size: sharded, spec: {template: {paused: true}}}, refusal: spec takes the fields of a Pipeline}
- {values: {spec: {binding: {enabled: false}}}, refusal: needs the binding Secret}
