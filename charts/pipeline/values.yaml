# A PipelineClass. It supplies size, memory, mode, volume and password, unless you set them.
# Without className, the values that are commented out below are the defaults, and the cluster's default class supplies only the rest.
className: ""

# single: one pod. replicated: three servers and three Dukes, with automatic failover. You can switch between these two at any time.
# sharded: a cluster of replicated groups, for cluster clients. It can only be chosen at installation.
# size: single

# Only with size: sharded.
# shards: 3
# spreadMasters: true

# Memory request and limit of each server. The data gets 66% of 256Mi, 75% of 512Mi and 80% from 1Gi. unlimited sets no limit.
# memory: 256Mi

# store: rejects writes when memory is full, and logs each write to the volume.
# cache: evicts the least recently used keys when memory is full.
# mode: store

# A PVC for each server. It can be added and enlarged later, but not removed.
volume:
  # enabled: true
  # auto: four times the memory and at least 4Gi for new PVCs, while existing ones keep their size. Or a size such as 10Gi.
  # size: auto
  # Defaults to the cluster's default StorageClass.
  storageClassName: ""

password:
  # enabled: true
  # A Secret with the password. By default, the operator generates one.
  existingSecret: ""
  key: password

# Encrypts all traffic, with a generated CA unless spec.tls names a certificate. Clients connect to port 6380.
tls:
  enabled: false

# The group's name. Defaults to the release's name, followed by the chart's alias if it has one. It cannot change.
fullnameOverride: ""

# For the Pipeline or ShardedPipeline itself, not for its pods. Those get spec.inheritedMetadata.
labels: {}
annotations: {}

# Any field of a Pipeline's spec. It is merged over what the values above generate, and with shards it applies to each shard.
spec: {}
