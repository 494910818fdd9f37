# How the advice of each reason is tested. A reason that needs action must have at least one row, of one of three kinds:
#
# - reason: NAME
#   groups: [Plain, Grown, Shard]   # This is the default. Leave one out only if the cause cannot occur there.
#   spec: {}                        # A merge patch for the healthy group: 2 pods with 128Mi and PVCs of 1Gi, and 1 Duke.
#   cause: [STEP, ...]              # The reason must then appear.
#   remedies:                       # Each runs on a new group, which must become Ready with its data and without the reason.
#     - [follow: WORDS]             # Preferred: does what the message says from these words on. See src/tests/advice.rs.
#     - [says: WORDS, STEP, ...]    # For advice in prose.
#
# - { reason: NAME, test: FILE::FUNCTION }   # A test outside this model causes the reason and follows the remedy.
# - { reason: NAME, untested: WHY }
#
# remedies/user.rs lists the steps.

# The spec
- reason: InvalidSpec
  groups: [Plain, Grown] # A shard never gets an invalid template.
  spec: { pipeline: { storage: null } }
  cause: [edit: { pipeline: { resources: { limits: { memory: 128m } } } }]
  remedies: [[says: write 128Mi, edit: { pipeline: { resources: { limits: { memory: 128Mi } } } }]]
- reason: SpecWarning
  cause: [edit: { duke: { resources: { requests: { memory: 32m } } } }]
  remedies: [[says: write 32Mi, edit: { duke: { resources: { requests: { memory: 32Mi } } } }]]
- reason: DirectiveRefused
  cause: [edit: { pipeline: { customConfig: [loadmodule /no-such.so] } }]
  remedies: [[says: pipeline.customConfig, edit: { pipeline: { customConfig: null } }]]
- reason: PodsStuck
  cause: [edit: { pipeline: { image: "redis:typo" } }]
  remedies: [[says: its container cannot be created, edit: { pipeline: { image: null } }]]
- reason: Blocked
  cause: [quota: 0, edit: { duke: { resources: { requests: { memory: 512Mi } } } }]
  remedies:
    - [says: raise the quota, quota: 1024]
    - [says: request less, edit: { duke: { resources: null } }]
- reason: Blocked
  groups: [Plain, Grown] # A shard has at least two pods.
  spec: { pipeline: { replicas: 1 } }
  cause: [edit: { pipeline: { storage: { storageClassName: fast } } }]
  remedies: [[follow: set]]
- reason: Blocked
  cause: [edit: { pipeline: { podTemplate: { spec: { priorityClassName: missing } } } }]
  remedies: [[says: revert the spec, edit: { pipeline: { podTemplate: null } }]]
- reason: SwitchoverRequired
  spec: { pipeline: { masterUpdateStrategy: Supervised } }
  cause: [edit: { pipeline: { terminationGracePeriodSeconds: 40 } }]
  remedies: [[follow: kubectl]]

# Masters and lost data
- reason: NoMaster
  cause: [edit: { pipeline: { podTemplate: { spec: { nodeSelector: { disk: none } } } } }, reconcile: 2, deletePods: "", reconcile: 6]
  remedies: [[says: node affinity/selector, edit: { pipeline: { podTemplate: null } }]]
- reason: NoMajority
  cause: [partitionDukes: true]
  remedies: [[says: Dukes, partitionDukes: false]]
- reason: SeededWithLess
  spec: { pipeline: { storage: null } }
  cause: [deletePods: ""]
  remedies: [[follow: annotate]]
- reason: SeededWithLess
  spec: { pipeline: { storage: null } }
  cause: [deletePods: "", reconcile: 15, write, switchover]
  remedies: [[follow: annotate]]
- reason: UnsupportedPods
  test: integration/tests/cluster/installation/upgrade/released.rs::from_33a9d1b
- reason: NeedsDecision
  test: integration/tests/cluster/failover/confirmed.rs::a_person_decides_when_too_few_are_left_that_confirmed_writes
- reason: WaitingForReplicas
  test: integration/tests/cluster/synchronous/operations.rs::a_synchronous_group_is_scaled_updated_paused_and_hibernated
- reason: Bypassed
  test: src/controller/plan/tests/synchronous.rs::a_master_that_waits_for_replicas_or_was_bypassed_degrades_the_group

# Memory
- reason: MemoryLow
  cause: [data: 90]
  remedies: [[follow: raise], [says: delete keys, data: 50], [follow: set]]
- reason: MemoryLow
  cause: [edit: { pipeline: { config: { maxmemory: 40000000 } } }, reconcile: 3, data: 90]
  remedies: [[follow: raise]]
- reason: MemoryLow
  groups: [Plain, Shard] # Growth is blocked below its bound.
  spec: { maintenance: { growTo: { memory: 1Gi } } }
  cause: [quota: 0, data: 90]
  remedies: [[says: delete keys, data: 50]]
- reason: MemoryFull
  cause: [data: 100]
  remedies: [[follow: raise], [says: delete keys, data: 50], [follow: set]]
- reason: MemoryFull
  cause: [edit: { pipeline: { config: { maxmemory: 40000000 } } }, reconcile: 3, data: 100]
  remedies: [[follow: raise]]
- reason: MemoryLimitTooLow
  groups: [Plain, Shard]
  cause: [data: 55, edit: { pipeline: { resources: { limits: { memory: 64Mi } } } }]
  remedies: [[follow: raise], [says: delete keys, data: 0]]
- reason: MemoryLimitTooLow
  groups: [Grown]
  cause: [data: 70, edit: { maintenance: { growTo: { memory: 128Mi } } }]
  remedies: [[follow: raise], [says: delete keys, data: 0]]
- reason: OOMKilled
  spec: { pipeline: { memory: { maxMemoryPercent: 50 } } }
  cause: [incident: OutOfMemory]
  remedies: [[follow: raise], [follow: lower]]
- reason: NoHeadroom
  cause: [incident: ForkStopped]
  remedies: [[follow: raise]]
- reason: NoHeadroom
  groups: [Plain, Shard]
  cause: [edit: { pipeline: { config: { maxmemory: 120000000 } } }]
  remedies: [[follow: raise], [follow: lower]]
- reason: WritesDelayed
  spec: { pipeline: { memory: { clientsPercent: 12 } } }
  cause: [incident: WritesDelayed]
  remedies: [[follow: raise]]
- reason: NoMaxMemory
  cause: [edit: { pipeline: { memory: { maxMemoryPercent: 0 } } }]
  remedies: [[follow: remove]]
- reason: NoMaxMemory
  cause: [edit: { pipeline: { config: { maxmemory: 0 } } }]
  remedies: [[follow: remove]]
- reason: AboveRequest
  groups: [Plain, Shard] # Growth needs a limit.
  spec: { pipeline: { resources: { limits: null, requests: { memory: 16Mi } } } }
  remedies:
    - - says: set a memory request and limit of twice the data size, and at least 256Mi
      - edit: { pipeline: { resources: { limits: { memory: 256Mi }, requests: { memory: 256Mi } } } }

# Clients
- reason: ConnectionsExhausted
  spec: { pipeline: { config: { maxclients: 100 } } }
  cause: [connections: 100]
  remedies: [[says: close idle connections, connections: 50], [follow: raise]]
- reason: ConnectionsExhausted
  cause: [incident: NoRoomForClients]
  remedies: [[follow: raise]]
- reason: ConnectionsExhausted
  cause: [connections: 10000]
  remedies: [[says: pipeline.config, edit: { pipeline: { config: { maxclients: 15000 } } }]]
- reason: ClientsDisconnected
  spec: { pipeline: { memory: { clientsPercent: 12 } } }
  cause: [incident: ClientDisconnected]
  remedies: [[follow: raise]]
- reason: ClientsDisconnected
  groups: [Plain, Grown]
  spec: { pipeline: { memory: { clientsPercent: 12 } } }
  cause: [incident: ClientDisconnected]
  remedies: [[follow: raise spec.pipeline.memory]]
- reason: ClientsDisconnected
  spec: { pipeline: { config: { maxmemory-clients: 4000000 } } }
  cause: [incident: ClientDisconnected]
  remedies: [[follow: raise the maxmemory-clients]]
- reason: NoClientLimit
  test: src/controller/plan/tests/workload/overload.rs::an_upgrade_limits_no_client_until_the_spec_opts_in

# Disks
- reason: DiskFull
  cause: [disk: 100]
  remedies: [[follow: raise], [says: free space in /data, disk: 50]]
- reason: DiskFull
  spec: { pipeline: { storage: null } }
  cause: [disk: 100]
  remedies: [[says: free space on the node, disk: 50]]
- reason: DiskLow
  cause: [disk: 95]
  remedies: [[follow: raise]]
- reason: VolumeDeleted
  cause: [deleteClaim: 0, deleteClaim: 1]
  remedies: [[follow: kubectl]]
- reason: VolumeDeleted
  groups: [Plain, Grown]
  spec: { pipeline: { replicas: 1 } }
  cause: [deleteClaim: 0]
  remedies: [[follow: set, follow: kubectl]]
- reason: VolumeDeleted
  groups: [Plain, Grown]
  spec: { pipeline: { replicas: 1 }, duke: { replicas: 0 } }
  cause: [deleteClaim: 0]
  remedies: [[follow: kubectl]]
- reason: DataSetAside
  untested: The replica has already healed. The message asks only for an inspection of the hardware, and expires after an hour.

# Replication and images
- reason: SyncFailing
  cause: [incident: OutputBufferOverrun]
  remedies: [[says: reduce the write rate, calm: true, reconcile: 3, follow: raise, reconcile: 15, calm: false]]
- reason: SyncFailing
  cause: [incident: DiskFull]
  remedies: [[follow: raise]]
- reason: Diverged
  spec: { pipeline: { image: "redis:8" } }
  cause: [newCommands: true]
  remedies: [[says: (version 8.2.1), edit: { pipeline: { image: "redis:8.2.1" } }, reconcile: 2, deleteClaim: 1, deletePods: pipeline-tea-1]]
- reason: MixedVersions
  spec: { pipeline: { image: "redis:8" } }
  remedies: [[says: to the newer version, edit: { pipeline: { image: "redis:8.2.1" } }]]
- reason: UnsupportedImage
  spec: { pipeline: { image: "redis:7.0.15" } }
  remedies: [[says: a patch release of Redis 7.2, edit: { pipeline: { image: "redis:7.2.99" } }]]
- reason: IncompatibleImage
  spec: { pipeline: { image: "redis:8.2.1" } }
  cause: [edit: { pipeline: { image: "valkey/valkey:9.1.1" } }]
  remedies: [[follow: set]]

# Maintenance
- reason: UpdateBlocked
  groups: [Plain, Grown]
  spec: { maintenance: { autoUpdate: true }, pipeline: { replicas: 1 } }
  cause: [offer: &patch "docker.io/library/redis:7.2.98"]
  remedies: [[follow: set spec.duke.replicas], [follow: set spec.pipeline.image]]
- reason: UpdateBlocked
  spec: { maintenance: { autoUpdate: true }, pipeline: { masterUpdateStrategy: Supervised } }
  cause: [operator: "operator:2"]
  remedies: [[follow: remove], [follow: kubectl, reconcile: 20, switchover]]
- reason: UpdateOverdue
  spec: { maintenance: { autoUpdate: true, window: { schedule: "0 12 3 * *" } } }
  cause: [offer: *patch, reconcile: 2, hours: 336]
  remedies: [[follow: set]]
- reason: UpdateFailed
  spec: { maintenance: { autoUpdate: true } }
  cause: [offer: &broken "docker.io/library/redis:7.2.99@sha256:typo"]
  remedies: [[says: correct the image in the operator's settings, offer: null]]
- reason: UpdateStopped
  spec: { maintenance: { autoUpdate: true } }
  cause: [offerFailed: *broken]
  remedies: [[says: market/first; follow its condition, offer: null]]
- reason: GrowthLimitReached
  groups: [Plain, Shard] # These grow as part of the cause.
  spec: { maintenance: { growTo: { memory: 192Mi } } }
  cause: [data: 80, reconcile: 10, data: 80]
  remedies: [[follow: raise], [says: delete keys, data: 0]]
- reason: GrowthLimitReached
  groups: [Plain, Shard]
  spec: { maintenance: { growTo: { storage: 2Gi } } }
  cause: [disk: 85, reconcile: 5, disk: 85]
  remedies: [[follow: raise], [says: free space, disk: 50]]
- reason: GrowthTooSlow
  groups: [Plain, Shard]
  spec: { maintenance: { growTo: { memory: 1Gi } } }
  cause: [data: 80, reconcile: 10, evictions: 5]
  remedies: [[says: above 192Mi, follow: raise]]
- reason: GrowthBlocked
  groups: [Plain, Shard]
  spec: &growing { maintenance: { growTo: { memory: 1Gi } } }
  cause: [quota: 0, data: 80]
  remedies: [[says: raise the quota, quota: 1024]]
- reason: GrowthBlocked
  groups: [Plain, Shard]
  spec: *growing
  cause: [edit: { paused: true }, data: 80]
  remedies: [[follow: remove]]
- reason: GrowthBlocked
  groups: [Plain, Shard]
  spec: *growing
  cause: [growsOnline: false, data: 80]
  remedies: [[follow: set]]
- reason: GrowthBlocked
  groups: [Plain, Shard]
  spec: { maintenance: { growTo: { storage: 2Gi } } }
  cause: [growsOnline: false, disk: 85]
  remedies: [[follow: kubectl]]
- reason: GrowthBlocked
  spec: *growing
  cause: [edit: { pipeline: { resizePolicy: Restart } }]
  remedies: [[follow: remove]]
- reason: GrowthBlocked
  spec: *growing
  cause: [edit: { pipeline: { config: { maxmemory: 40000000 } } }]
  remedies: [[follow: remove]]

# Objects, passwords and certificates
- reason: CredentialsRefused
  cause: [reject: WRONGPASS invalid username-password pair]
  remedies: [[says: delete the pod, deletePods: pipeline-tea-1]]
- reason: CredentialsRefused
  cause: [reject: NOPERM User operator has no permissions to run the 'info' command]
  remedies: [[says: lacks a permission; delete the pod, deletePods: pipeline-tea-1]]
- { reason: ForeignObject, test: "src/controller/tests/ownership.rs::somebody_elses_object_is_never_written_and_told" }
- { reason: Contested, test: "src/controller/tests/ownership/remedies.rs::an_object_is_restored_once_the_other_writer_stops" }
- { reason: SecretChanged, test: "src/controller/tests/ownership/remedies.rs::restoring_the_previous_password_ends_the_report" }
- { reason: SecretLost, test: "src/controller/tests/ownership.rs::a_secret_lost_while_no_operator_ran_is_not_replaced_under_running_servers" }
- { reason: PasswordUnusable, test: "src/controller/tests/auth.rs::a_group_whose_secret_is_missing_is_made_closed_and_opened_by_the_password_alone" }
- { reason: UserRefused, test: "src/controller/plan/tests/users/remedies.rs::corrected_rules_reach_the_servers_and_the_file" }
- { reason: RestartNeeded, test: "src/controller/plan/tests/users/remedies.rs::restarted_servers_take_the_passwords" }
- reason: CertificateUnusable
  test: integration/tests/cluster/security/encryption.rs::a_group_begins_to_encrypt_under_clients_that_write_and_ends_it_again
- { reason: HostnamesNotCovered, test: "src/controller/plan/tests/hostnames.rs::ips_stay_until_every_pod_has_a_certificate_for_all_names" }
- { reason: AddressPending, test: "src/controller/tests/external.rs::status_binding_and_certificate_follow_the_load_balancer" }

# Restores and standbys
- { reason: ExistingData, test: "src/controller/plan/tests/follow.rs::data_on_a_volume_is_overwritten_only_with_consent" }
- { reason: SourceUnavailable, test: "integration/tests/cluster/sharding/standby.rs::a_redis_cluster_moves_in_without_losing_a_write" }
- reason: SourceChanged
  test: integration/tests/cluster/standby/promotion.rs::a_standby_is_updated_and_keeps_its_data_when_the_source_returns_empty
- { reason: SourceWarning, test: "src/controller/plan/tests/follow/remedies.rs::the_setting_that_a_warning_names_ends_it" }

# Backups. The mover's tests have real servers and stores.
- { reason: StoreAccessDenied, test: "src/mover/tests/backup/bucket.rs::a_wrong_key_is_reported_and_a_corrected_one_is_picked_up" }
- { reason: StoreUnavailable, test: "src/mover/tests/backup/bucket.rs::an_https_endpoint_is_trusted_only_with_its_ca" }
- { reason: StoreFull, test: "src/mover/tests/backup/backup.rs::a_full_store_or_a_failed_check_adds_and_prunes_nothing" }
- { reason: VerificationFailed, test: "src/mover/tests/backup/backup.rs::a_full_store_or_a_failed_check_adds_and_prunes_nothing" }
- { reason: StoreOwnedByOther, test: "src/mover/tests/backup/access.rs::another_pipelines_store_is_refused_until_its_owner_object_is_deleted" }
- { reason: ObjectDamaged, test: "src/mover/tests/backup/restore.rs::a_damaged_newest_backup_is_not_silently_replaced_by_an_older_one" }
- { reason: InvalidConfiguration, test: "src/mover/tests/backup/remedies.rs::a_backup_succeeds_once_the_url_is_corrected" }
- { reason: ServerUnavailable, test: "src/mover/tests/backup/remedies.rs::another_backup_succeeds_after_an_interruption" }
- { reason: Interrupted, test: "src/mover/tests/backup/remedies.rs::another_backup_succeeds_after_an_interruption" }
- { reason: NoReplica, test: "src/mover/tests/backup/remedies.rs::the_archive_continues_once_a_replica_is_ready" }
- { reason: BackupNotFound, test: "src/mover/tests/backup/remedies.rs::the_target_that_a_failure_offers_is_restored" }
- { reason: TargetNotRecoverable, test: "src/mover/tests/backup/remedies.rs::the_target_that_a_failure_offers_is_restored" }
- { reason: LoadFailed, test: "src/mover/tests/backup/remedies.rs::a_server_with_the_databases_of_the_source_loads_the_backup" }
- { reason: BucketNotFound, untested: "The mover's tests cause it against S3, but none then creates the bucket." }
- { reason: UnsupportedFormat, untested: The remedy is a later release of the server or the operator than any that the tests have. }
# These scenes change the mover's reports as the remedy would.
- { reason: BackupOverdue, test: "src/controller/plan/tests/backup.rs::a_scheduled_backup_is_overdue_after_an_hour" }
- { reason: BackupFailed, test: &scenes "src/controller/plan/tests/backup/remedies.rs::a_report_ends_with_its_cause" }
- { reason: Unknown, test: *scenes }
- { reason: PruneFailed, test: *scenes }
- { reason: AwaitingBackup, test: *scenes }
- { reason: ArchiveLagging, test: *scenes }
- { reason: Unobserved, test: *scenes }

# Clusters
- reason: ClusterDown
  test: integration/tests/cluster/sharding/failures.rs::a_partitioned_master_is_replaced_and_shards_without_one_are_reported
- { reason: MasterNotJoined, untested: &meets "The remedy is to open the cluster bus, which the modelled cluster cannot block." }
- { reason: ReplicaNotJoined, untested: *meets }
- { reason: SlotMismatch, untested: "The message offers no remedy. It reports the slots, and refers to the parent's status." }
- { reason: InsufficientMemory, test: "src/sharded/plan/tests/remedies.rs::a_scale_in_fits_after_the_memory_is_raised" }
- { reason: NameTaken, test: "src/sharded/plan/tests/remedies.rs::a_scale_out_can_give_way_to_foreign_data_or_replace_it" }
- { reason: ExistingData, test: "src/sharded/plan/tests/remedies.rs::a_scale_out_can_give_way_to_foreign_data_or_replace_it" }
- { reason: MigrationFailing, test: "src/sharded/plan/tests/remedies.rs::a_copy_succeeds_once_the_target_accepts_writes" }
- { reason: DataLost, test: "src/sharded/plan/tests/loss.rs::a_scale_in_does_not_delete_the_report_with_the_shard" }
