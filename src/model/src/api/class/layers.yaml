# The defaults of a class, the spec of the group tea/shop, and the result.

# Unset differs from the value that it defaults to.
- - &one { pipeline: { replicas: 1 }, duke: { replicas: 0 } }
  - { pipeline: {} }
  - *one
- - *one
  - { pipeline: { replicas: 3 } }
  - {}
- - { hardAntiAffinity: true, tolerations: [{ key: cache }] }
  - { hardAntiAffinity: false, tolerations: [] }
  - {}
- - &strict { auth: { discovery: Password }, tls: { clientAuth: Require } }
  - { auth: {}, tls: null, noPassword: false }
  - *strict

# Backups
- - &bucket { backup: { store: { url: "s3://backups/redis/", secretName: keys }, continuous: {} } }
  - { backup: { keepDays: 30 } }
  - { backup: { store: &own { url: "s3://backups/redis/tea/shop", secretName: keys }, continuous: {}, keepDays: 30 } }
- - *bucket
  - *one
  - { pipeline: { replicas: 1 }, duke: { replicas: 0 }, backup: { store: *own } }
- - *bucket
  - { backup: { store: { url: "s3://backups/redis/coffee/shop" } } }
  - { backup: { store: { url: "s3://backups/redis/coffee/shop" }, continuous: {} } }
- - { backup: { store: { claimName: backups } } }
  - {}
  - { backup: { store: { claimName: backups, path: tea/shop } } }
- - { backup: { keepDays: 30 } }
  - {}
  - {}

# Rival fields
- - { auth: {}, tls: { issuerRef: { name: ca } } }
  - &rivals { noPassword: true, tls: { secretName: own } }
  - *rivals
- - { noPassword: true, tls: { plaintext: Allowed } }
  - &exposed { tls: {}, networking: { external: {} } }
  - *exposed
- - &volume { pipeline: { storage: { size: 8Gi, storageClassName: fast } } }
  - &cache { pipeline: { storage: { emptyDir: {} } } }
  - *cache
- - *volume
  - { pipeline: { storage: { size: auto } } }
  - *volume
- - { pipeline: { resources: { requests: { cpu: "1", memory: 1Gi }, limits: { memory: 1Gi } } } }
  - { pipeline: { resources: { limits: { memory: 256Mi } } } }
  - { pipeline: { resources: { requests: { cpu: "1" }, limits: { memory: 256Mi } } } }
- - { pipeline: { config: { Maxmemory-Policy: allkeys-lru, hz: 20 } } }
  - { pipeline: { customConfig: [maxmemory-policy noeviction] } }
  - { pipeline: { config: { hz: 20 }, customConfig: [maxmemory-policy noeviction] } }
- - { pipeline: { customConfig: [hz 20, timeout 60] } }
  - { pipeline: { config: { hz: 5 } } }
  - { pipeline: { config: { hz: 5 }, customConfig: [timeout 60] } }
