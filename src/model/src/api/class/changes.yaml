# The former defaults of a class, the new ones, and what a running group takes.

# Taken whole
- - { pipeline: { replicas: 1, resources: { limits: { memory: 2Gi } } }, duke: { replicas: 0 } }
  - &more
    pipeline: { image: "redis:8.2", resources: { limits: { memory: 1Gi } }, storage: { size: 20Gi }, config: { hz: 20 } }
    durability: Acked
    backup: { store: { claimName: backups } }
  - *more
- - { backup: { store: &store { url: "s3://backups", secretName: old } } }
  - &longer { backup: { store: *store, keepDays: 30, schedule: "@hourly" } }
  - *longer

# Protections
- - &safe
    pipeline: { image: "redis:8.2", replicas: 5, storage: { size: 20Gi } }
    tls: {}
    durability: Acked
    hardAntiAffinity: true
    networking: { networkPolicy: { enabled: true } }
    backup: { store: { claimName: backups }, continuous: {}, keepDays: 30 }
  - {}
  - *safe
- - *safe
  - { backup: { store: { claimName: other }, suspend: true } }
  - *safe
- - {}
  - noPassword: true
    internalTls: false
    automaticFailover: false
    durability: Async
    duke: { replicas: 0 }
    pipeline:
      replicas: 1
      resources: { requests: { memory: 1Gi } }
      storage: { emptyDir: {}, keepAfterDeletion: false }
      config: { appendonly: "no" }
  - {}
- - {}
  - { pipeline: { customConfig: [maxmemory-policy allkeys-lru], storage: { size: 1Gi } } }
  - {}
- - { backup: { store: *store } }
  - { backup: { store: { url: "s3://backups", secretName: new } } }
  - { backup: { store: *store } }

# Logins and addresses
- - {}
  - { tls: {}, auth: { secret: { name: shared } }, services: { additional: [{ name: redis, target: Master }] }, pipeline: { image: "redis:8.2" } }
  - { pipeline: { image: "redis:8.2" } }
