# What fields.rs cannot derive from the CRD's schema. `0` in a path is the first item of a list.
#
#   values       Two valid values. Fields below this one are not visited, which suits Kubernetes' own types.
#   with         What else the spec needs, as a merge patch.
#   ignore       Patterns for the parts of objects that may differ.
#   steps        How many of the changes a group without pods accepts. Later values are still tried at creation.
#   isInvisible  The field changes none of the compared objects. Say what it changes instead.
#
# `with`, `ignore` and `isInvisible` also apply to the fields below.

# The tests of defaults/class cover it.
className: { values: [""], isInvisible: true }
auth:
  with: { auth: { secret: { name: one } } }
auth.users:
  with: { auth: { users: [{ name: app, passwordSecret: { name: two }, commands: { allow: [ping] } }] } }
# A user's rights are stored only after a server has accepted them.
auth.users.0.channels: { isInvisible: true }
auth.users.0.commands.allow: &commands { values: [[get], [set]], isInvisible: true }
auth.users.0.commands.deny: *commands
auth.users.0.keys: { isInvisible: true }
auth.users.0.permissions:
  with: { auth: { users: [{ name: app, passwordSecret: { name: two }, permissions: +ping }] } }
  values: [+get, +set]
  isInvisible: true
auth.users.0.replication: { isInvisible: true }
defaultUserPermissions: { values: [+get, +set], isInvisible: true }
duke.users:
  with: { duke: { users: [{ name: watch, passwordSecret: { name: two } }] } }
networking.networkPolicy.ipBlocks:
  with: { networking: { networkPolicy: { enabled: true } } }
  values: [[{ cidr: 10.0.0.0/8 }], [{ cidr: 10.0.0.0/8, except: [10.1.0.0/16] }]]
# Acts while the servers listen on both ports. render/binding.rs covers that.
binding.tls: { isInvisible: true }
bindings:
  with:
    auth:
      secret: { name: one }
      users:
        - { name: one, passwordSecret: { name: two }, permissions: +ping }
        - { name: two, passwordSecret: { name: one }, permissions: +ping }
    bindings: [{ user: one, secretName: app }]
  # A login is published only after a server has accepted it, and these password Secrets exist. See bindings.rs.
  isInvisible: true
bindings.0.secretName: { values: [shop, cart] }

# Acts once a load balancer has an address. plan/tests/hostnames/external.rs covers that.
discovery.externalDelaySeconds: { values: [0, 60], isInvisible: true }

durability: &volume
  with: { pipeline: { storage: { size: 1Gi } } }
hibernated: *volume
# A Pipeline that is created paused has no workloads, and one that is paused later keeps them.
paused: { ignore: [^deployments/, ^statefulsets/], isInvisible: true }
# Declines a default, which these groups do not have. defaults.rs covers that.
noPassword: { isInvisible: true }

nodeAffinity:
  values:
    - &ssd { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions: [{ key: ssd, operator: Exists }] }] } }
    - &arm { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, preference: { matchExpressions: [{ key: arm, operator: Exists }] } }] }
tolerations: &tolerations { values: [[{ key: one, operator: Exists }], [{ key: two, value: x }]] }

pipeline.affinity: &affinity { values: [{ nodeAffinity: *ssd }, { nodeAffinity: *arm }] }
pipeline.config: { values: [{ hz: 20 }, { databases: 4 }] }
pipeline.customConfig: { values: [[databases 4], [hz 20]] }
pipeline.exporter:
  with: { pipeline: { exporter: { enabled: true } } }
pipeline.exporter.env: &env { values: [[{ name: A, value: a }], [{ name: B, value: b }]] }
pipeline.exporter.resources: &resources { values: [{ limits: { memory: 1Gi } }, { requests: { cpu: "1" } }] }
pipeline.installerResources: *resources
# These two decide how running pods are updated.
pipeline.masterUpdateStrategy: { isInvisible: true }
pipeline.resizePolicy: { isInvisible: true }
pipeline.memory:
  with: { pipeline: { resources: { limits: { memory: 1Gi } } } }
pipeline.modules.load:
  with: { pipeline: { modules: { load: [{ path: /a.so }] } } }
pipeline.modules.load.0.path: { values: [/b.so, /c.so] }
pipeline.podTemplate.spec: &pod { values: [{ nodeSelector: { disk: ssd } }, { priorityClassName: high }] }
# Scaling down waits for replicas that are in sync.
pipeline.replicas: { steps: 2 }
pipeline.resources: *resources
pipeline.storage.emptyDir: { values: [{ medium: Memory }, { sizeLimit: 1Gi }] }
pipeline.storage.keepAfterDeletion: *volume
# PVCs cannot be removed.
pipeline.storage.persistentVolumeClaim:
  steps: 2
  values:
    - { spec: { resources: { requests: { storage: 1Gi } } } }
    - { spec: { resources: { requests: { storage: 2Gi } }, storageClassName: fast } }
pipeline.storage.size: { values: [1Gi, 2Gi], steps: 2 }
pipeline.storage.storageClassName: *volume
pipeline.tolerations: *tolerations

duke.affinity: *affinity
duke.customConfig: { values: [[down-after-milliseconds 500], [parallel-syncs 7]] }
duke.exporter:
  with: { duke: { exporter: { enabled: true } } }
duke.exporter.env: *env
duke.exporter.resources: *resources
duke.podTemplate.spec: *pod
# Sent to running Dukes.
duke.quorum: { values: [1, 3], isInvisible: true }
duke.resources: *resources
duke.tolerations: *tolerations

# Acts after an operator upgrade. plan/tests/edits/maintenance.rs covers that.
maintenance: { isInvisible: true }
# Acts when servers fill up. plan/tests/edits/growth.rs covers that.
maintenance.growTo.memory:
  with: { pipeline: { resources: { limits: { memory: 1Gi } } } }
  values: [2Gi, 8Gi]
maintenance.growTo.storage:
  with: { pipeline: { storage: { size: 1Gi } } }
  values: [2Gi, 8Gi]
maintenance.window:
  with: { maintenance: { window: { schedule: "@daily" } } }
maintenance.window.durationMinutes: { values: [30, 600] }
maintenance.window.schedule: { values: ["0 2 * * 6", "0 3 1 * *"] }
maintenance.window.timeZone: { values: [Europe/Berlin, Asia/Tokyo] }

monitoring.podMonitor:
  with: { monitoring: { podMonitor: { enabled: true } } }
monitoring.podMonitor.interval: { values: [10s, 1m] }
monitoring.prometheusRule:
  with: { monitoring: { prometheusRule: { enabled: true } } }

networking.clusterDomain: &certificate
  with: { tls: { issuerRef: { name: ca } } }
networking.external:
  with: { auth: { secret: { name: one } }, networking: { external: {} } }
# Only the API server reads it.
networking.external.allowPlaintext: { isInvisible: true }
networking.external.externalTrafficPolicy: { values: [Local, Cluster] }
networking.external.host: *certificate
networking.external.sourceRanges: { values: [[192.0.2.0/24], [198.51.100.0/24]] }
networking.external.type:
  with: { networking: { external: { host: redis.example.com } } }
networking.ipFamilies: { values: [[IPv4], [IPv6]] }
networking.ipFamilyPolicy: { values: [SingleStack, PreferDualStack] }
networking.networkPolicy:
  with: { networking: { networkPolicy: { enabled: true } } }
networking.networkPolicy.clients.0.namespaceSelector: &selector { values: [{ matchLabels: { team: a } }, {}] }
networking.networkPolicy.clients.0.podSelector: *selector

services.additional:
  with: { services: { additional: [{ name: old, target: Master }] } }
services.additional.0.hostnames:
  values: [[old-0], [old-0, old-1]]
services.additional.0.tlsPort:
  with: { tls: {} }
  ignore: ["^secrets/pipeline-oolong-(binding|ca|tls)/"]
services.discovery.trafficDistribution: &distribution { values: [PreferClose, PreferSameNode] }
services.master.trafficDistribution: *distribution
services.replicas.trafficDistribution: *distribution

tls:
  with: { tls: {} }
  # These contain random keys, and are kept until there is a replacement.
  ignore: &keys ["^secrets/pipeline-oolong-(binding|ca|tls)/"]
internalTls: { ignore: *keys }
# These two change only the Secrets above.
tls.clientAuth: { isInvisible: true }
tls.secretName: { isInvisible: true }
# Each stage waits for the pods.
tls.plaintext: { steps: 0 }
tls.issuerRef:
  with: { tls: { issuerRef: { name: ca } } }

backup:
  with: { backup: { store: &bucket { url: "s3://bucket/a", secretName: one } } }
backup.podTemplate.spec: *pod
backup.resources: *resources
backup.schedule: { values: ["0 1 * * *", "0 2 * * *"] }
backup.store.claimName: &claim
  with: { backup: { store: &on-claim { url: null, secretName: null, claimName: backups } } }
backup.store.endpoint: &endpoint { values: ["https://one.example", "https://two.example"] }
backup.store.path: *claim
backup.store.url: &url { values: ["s3://bucket/b", "gs://bucket/c"] }
backup.timeZone: { values: [Europe/Berlin, Asia/Tokyo] }

bootstrap:
  with: { bootstrap: { store: *bucket } }
bootstrap.before: { values: [lastFlush, "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa:7"] }
bootstrap.podTemplate.spec: *pod
bootstrap.resources: *resources
bootstrap.store.claimName: &from-claim
  with: { bootstrap: { store: *on-claim } }
bootstrap.store.endpoint: *endpoint
bootstrap.store.path: *from-claim
bootstrap.store.url: *url
bootstrap.time: { values: [latest, "2027-01-01T12:00:00Z"] }

standby:
  with: { standby: { source: { address: "old:6379", secretName: one } } }
standby.fencedAt: { values: [["0123456789abcdef0123456789abcdef01234567:1"]], isInvisible: true }
standby.podTemplate.spec: *pod
standby.resources: *resources
standby.source.address: &address { values: ["one:6379", "two:6379"] }
standby.source.replicaAddress: *address
standby.source.sentinel:
  with: { standby: { source: { address: null, sentinel: { addresses: ["old:26379"], secretName: one } } } }
standby.source.sentinel.addresses: { values: [["one:26379"], ["two:26379"]] }

# A shard needs the name `<parent>-s<index>`, which this Pipeline lacks. The render and plan tests of shards cover the field.
shard: { values: [null], isInvisible: true }
