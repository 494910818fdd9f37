# The panels of Grafana's dashboards: `UPDATE=1 cargo test --test generated` makes the chart's files of them.
- name: pipeline
  title: Pipeline
  variables:
    - name: namespace
      query: label_values(pipeline_operator_pipeline_ready, namespace)
    - name: pipeline
      query: label_values(pipeline_operator_pipeline_ready{namespace="$namespace"}, pipeline)
  panels:
    - title: Phase
      kind: stat
      width: 4
      unit: none
      queries:
        "{{phase}}": max by (phase) (pipeline_operator_pipeline_phase{namespace="$namespace",pipeline="$pipeline"})
    - title: Master available
      kind: stat
      width: 4
      unit: bool_yes_no
      queries:
        master: max(pipeline_operator_pipeline_master_present{namespace="$namespace",pipeline="$pipeline"})
    - title: Replicas
      kind: stat
      width: 4
      unit: none
      queries:
        in sync: max(pipeline_operator_pipeline_replicas_in_sync{namespace="$namespace",pipeline="$pipeline"})
        desired: max(pipeline_operator_pipeline_replicas_wanted{namespace="$namespace",pipeline="$pipeline"})
    - title: Dukes
      kind: stat
      width: 4
      unit: none
      queries:
        ready: max(pipeline_operator_pipeline_dukes_ready{namespace="$namespace",pipeline="$pipeline"})
        desired: max(pipeline_operator_pipeline_dukes_wanted{namespace="$namespace",pipeline="$pipeline"})
    - title: Last failover
      kind: stat
      width: 4
      unit: dateTimeFromNow
      queries:
        when: max(pipeline_operator_pipeline_last_failover_timestamp_seconds{namespace="$namespace",pipeline="$pipeline"}) * 1000
    - title: Certificate expires
      kind: stat
      width: 4
      unit: dateTimeFromNow
      queries:
        when: max(pipeline_operator_pipeline_certificate_expiry_timestamp_seconds{namespace="$namespace",pipeline="$pipeline"}) * 1000
    - title: Failing conditions
      kind: timeseries
      width: 12
      unit: none
      queries:
        "{{condition}}": |-
          1 - max by (condition) (pipeline_operator_pipeline_condition{namespace="$namespace",pipeline="$pipeline",condition!="DataLost"})
    - title: Replication lag
      kind: timeseries
      width: 12
      unit: bytes
      queries:
        "{{replica}}": max by (replica) (pipeline_operator_pipeline_replica_lag_bytes{namespace="$namespace",pipeline="$pipeline"})
    - title: Last failover duration by stage
      kind: timeseries
      width: 12
      unit: s
      queries:
        "{{stage}}": max by (stage) (pipeline_operator_pipeline_last_failover_duration_seconds{namespace="$namespace",pipeline="$pipeline"})
    - title: Failovers by Duke
      kind: timeseries
      width: 12
      unit: none
      queries:
        "{{pod}} completed": increase(duke_failovers_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval])
        "{{pod}} aborted": increase(duke_failovers_aborted_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval])
        "master down: {{kind}}": max by (kind) (increase(duke_evidence_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval]))
    - title: Reachable Dukes and replicas
      kind: timeseries
      width: 12
      unit: none
      queries:
        "{{pod}} Dukes": duke_dukes_reachable{namespace="$namespace",pipeline="$pipeline"}
        "{{pod}} replicas": duke_replicas_up{namespace="$namespace",pipeline="$pipeline"}
    - title: Duke clients and failed logins
      kind: timeseries
      width: 12
      unit: none
      queries:
        "{{pod}} clients": duke_clients_connected{namespace="$namespace",pipeline="$pipeline"}
        "{{pod}} failed logins": increase(duke_refused_logins_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval])
    - title: Backup, standby and external access
      kind: stat
      width: 6
      unit: bool_yes_no
      queries:
        "{{condition}}": |-
          max by (condition) (pipeline_operator_pipeline_condition{namespace="$namespace",pipeline="$pipeline",condition=~"BackedUp|Archiving|Restored|Following|Exposed"})
    - title: Last backup
      kind: stat
      width: 4
      unit: dateTimeFromNow
      queries:
        when: max(pipeline_operator_pipeline_last_backup_timestamp_seconds{namespace="$namespace",pipeline="$pipeline"}) * 1000
    - title: Backup size
      kind: timeseries
      width: 6
      unit: bytes
      queries:
        size: max(pipeline_operator_pipeline_last_backup_size_bytes{namespace="$namespace",pipeline="$pipeline"})
    - title: Archive and standby lag
      kind: timeseries
      width: 8
      unit: s
      queries:
        "{{kind}}": |-
          label_replace(max(pipeline_operator_pipeline_archive_lag_seconds{namespace="$namespace",pipeline="$pipeline"}), "kind", "archive", "kind", "")
          or label_replace(max(pipeline_operator_pipeline_standby_lag_seconds{namespace="$namespace",pipeline="$pipeline"}), "kind", "standby", "kind", "")
    - title: Data as a share of maxmemory
      kind: timeseries
      width: 8
      unit: percentunit
      queries:
        "{{pod}}": |-
          duke_agent_memory_used_bytes{namespace="$namespace",pipeline="$pipeline"}
          / (duke_agent_maxmemory_bytes{namespace="$namespace",pipeline="$pipeline"} > 0)
    - title: Data as a share of the memory limit
      kind: timeseries
      width: 8
      unit: percentunit
      queries:
        "{{pod}}": |-
          duke_agent_memory_used_bytes{namespace="$namespace",pipeline="$pipeline"}
          / (duke_agent_memory_limit_bytes{namespace="$namespace",pipeline="$pipeline"} > 0)
    - title: Time that writes were delayed (by the pod that needed it)
      kind: timeseries
      width: 8
      unit: percentunit
      queries:
        "{{pod}}": rate(duke_agent_writes_delayed_seconds_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval])
    - title: Commands (this and later panels need the exporter)
      kind: timeseries
      width: 12
      unit: ops
      queries:
        "{{pod}}": rate(redis_commands_processed_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval])
    - title: Memory
      kind: timeseries
      width: 12
      unit: bytes
      queries:
        "{{pod}} used": redis_memory_used_bytes{namespace="$namespace",pipeline="$pipeline"}
        "{{pod}} maxmemory": redis_memory_max_bytes{namespace="$namespace",pipeline="$pipeline"} > 0
    - title: Clients
      kind: timeseries
      width: 12
      unit: none
      queries:
        "{{pod}}": redis_connected_clients{namespace="$namespace",pipeline="$pipeline"} and on (namespace, pod) redis_memory_used_bytes
    - title: Keys and evictions
      kind: timeseries
      width: 12
      unit: none
      queries:
        "{{pod}} {{db}}": redis_db_keys{namespace="$namespace",pipeline="$pipeline"} > 0
        "{{pod}} evicted": increase(redis_evicted_keys_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval])
    - title: Hit ratio
      kind: timeseries
      width: 12
      unit: percentunit
      queries:
        "{{pod}}": |-
          rate(redis_keyspace_hits_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval])
          / (rate(redis_keyspace_hits_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval])
          + rate(redis_keyspace_misses_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval]))
    - title: Replication throughput
      kind: timeseries
      width: 12
      unit: Bps
      queries:
        "{{pod}}": rate(redis_master_repl_offset{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval])
    - title: Command latency (mean for each command)
      kind: timeseries
      width: 12
      unit: s
      queries:
        "{{cmd}}": |-
          topk(10, sum by (cmd) (rate(redis_commands_duration_seconds_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval]))
          / (sum by (cmd) (rate(redis_commands_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval])) > 0))
    - title: Time in commands (100% is one main thread)
      kind: timeseries
      width: 12
      unit: percentunit
      queries:
        "{{cmd}}": topk(10, sum by (cmd) (rate(redis_commands_duration_seconds_total{namespace="$namespace",pipeline="$pipeline"}[$__rate_interval])))
- name: pipeline-operator
  title: Pipeline operator
  panels:
    - title: Leaders
      kind: stat
      width: 6
      unit: none
      queries:
        leaders: sum(pipeline_operator_leading)
    - title: Versions
      kind: stat
      width: 6
      unit: none
      queries:
        "{{version}}": count by (version) (pipeline_operator_build_info)
    - title: Pipelines by phase
      kind: stat
      width: 12
      unit: none
      queries:
        "{{phase}}": count by (phase) (pipeline_operator_pipeline_phase)
    - title: Reconciles
      kind: timeseries
      width: 12
      unit: ops
      queries:
        "{{outcome}}": sum by (outcome) (rate(pipeline_operator_reconciles_total[$__rate_interval]))
    - title: Reconcile duration
      kind: timeseries
      width: 12
      unit: s
      queries:
        p50: histogram_quantile(0.5, sum by (le) (rate(pipeline_operator_reconcile_duration_seconds_bucket[$__rate_interval])))
        p99: histogram_quantile(0.99, sum by (le) (rate(pipeline_operator_reconcile_duration_seconds_bucket[$__rate_interval])))
    - title: Reconcile steps
      kind: timeseries
      width: 12
      unit: ops
      queries:
        "{{step}} {{outcome}}": sum by (step, outcome) (rate(pipeline_operator_steps_total[$__rate_interval])) > 0
    - title: API requests by status code
      kind: timeseries
      width: 12
      unit: reqps
      queries:
        "{{code}}": >-
          label_replace(sum by (code) (rate(pipeline_operator_api_requests_total[$__rate_interval])), "code", "none", "code", "")
    - title: Master changes
      kind: timeseries
      width: 12
      unit: none
      queries:
        "{{namespace}}/{{pipeline}}": sum by (namespace, pipeline) (increase(pipeline_operator_master_changes_total[$__rate_interval])) > 0
    - title: Service update time after a master change
      kind: timeseries
      width: 12
      unit: s
      queries:
        p50: histogram_quantile(0.5, sum by (le) (rate(pipeline_operator_announce_duration_seconds_bucket[$__rate_interval])))
    - title: Shards
      kind: timeseries
      width: 8
      unit: none
      queries:
        "{{namespace}}/{{sharded_pipeline}} ready": max by (namespace, sharded_pipeline) (pipeline_operator_sharded_shards_ready)
        "{{namespace}}/{{sharded_pipeline}} desired": max by (namespace, sharded_pipeline) (pipeline_operator_sharded_shards_desired)
    - title: Slots served
      kind: timeseries
      width: 8
      unit: none
      queries:
        "{{namespace}}/{{sharded_pipeline}}": max by (namespace, sharded_pipeline) (pipeline_operator_sharded_slots_served)
    - title: Resharding
      kind: timeseries
      width: 8
      unit: none
      queries:
        "{{namespace}}/{{sharded_pipeline}} moved": max by (namespace, sharded_pipeline) (pipeline_operator_sharded_slots_moved)
        "{{namespace}}/{{sharded_pipeline}} remaining": max by (namespace, sharded_pipeline) (pipeline_operator_sharded_slots_remaining)
