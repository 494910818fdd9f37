# What the alerts say of groups that fail, as `promtool test rules` tries them.
rule_files:
  - ../../charts/pipelineoperator/files/alerts.yaml
evaluation_interval: 1m
tests:
  - name: a group at rest beside a working operator alarms nobody, nor does one change of master
    interval: 1m
    input_series:
      - series: pipeline_operator_leading{pod="one"}
        values: 1x200
      - series: pipeline_operator_leading{pod="two"}
        values: 0x200
      - series: pipeline_operator_pipeline_master_present{namespace="tea",pipeline="oolong"}
        values: 1x50 0 1x149
      - series: pipeline_operator_pipeline_phase{namespace="tea",pipeline="oolong",phase="Ready"}
        values: 1x200
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="oolong",condition="DukesAgree"}
        values: 1x200
      - series: pipeline_operator_pipeline_replicas_in_sync{namespace="tea",pipeline="oolong"}
        values: 2x50 1x5 2x145
      - series: pipeline_operator_pipeline_replicas_wanted{namespace="tea",pipeline="oolong"}
        values: 2x200
      - series: pipeline_operator_master_changes_total{namespace="tea",pipeline="oolong"}
        values: 0x50 1x150
      - series: pipeline_operator_pipeline_certificate_expiry_timestamp_seconds{namespace="tea",pipeline="oolong"}
        values: 2592000x200
      - series: duke_memory{namespace="tea",pipeline="oolong",pod="duke-1"}
        values: 1x200
      - series: duke_majority_reachable{namespace="tea",pipeline="oolong",pod="duke-1"}
        values: 0x200
      - series: duke_majority_reachable{namespace="tea",pipeline="oolong",pod="duke-2"}
        values: 1x200
      - series: duke_agent_writes_waiting{namespace="tea",pipeline="oolong",pod="pipeline-oolong-0"}
        values: 0x50 1 0x149
      - series: duke_agent_server_restarts_total{namespace="tea",pipeline="oolong",pod="pipeline-oolong-0"}
        values: 0x20 1x20 2x160
    alert_rule_test:
      - { eval_time: 55m, alertname: PipelineHasNoMaster }
      - { eval_time: 51m, alertname: PipelineHoldsWrites }
      - { eval_time: 55m, alertname: PipelineLostData }
      - { eval_time: 55m, alertname: PipelineDukesHaveNoMajority }
      - { eval_time: 55m, alertname: PipelineIsUnattended }
      - { eval_time: 55m, alertname: PipelineIsDegraded }
      - { eval_time: 55m, alertname: PipelineReplicasAreBehind }
      - { eval_time: 55m, alertname: PipelineChangesMasterOften }
      - { eval_time: 55m, alertname: PipelineServerCrashes }
      - { eval_time: 55m, alertname: PipelineCertificateExpires }
      - { eval_time: 55m, alertname: PipelineOperatorIsAbsent }

  - name: each thing that is wrong is told, of the group that it is wrong with
    interval: 1m
    input_series:
      - series: pipeline_operator_leading{pod="one"}
        values: 1x100
      - series: duke_agent_server_restarts_total{namespace="tea",pipeline="oolong",pod="pipeline-oolong-1"}
        values: 0x5 1x5 2x5 3x85
      - series: pipeline_operator_pipeline_master_present{namespace="tea",pipeline="oolong"}
        values: 0x100
      - series: pipeline_operator_pipeline_master_present{namespace="tea",pipeline="sencha"}
        values: 1x100
      - series: pipeline_operator_pipeline_phase{namespace="tea",pipeline="oolong",phase="Degraded"}
        values: 1x100
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="oolong",condition="DukesAgree"}
        values: 0x100
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="oolong",condition="DataLost"}
        values: 1x100
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="sencha",condition="DataLost"}
        values: 0x100
      - series: pipeline_operator_pipeline_replicas_in_sync{namespace="tea",pipeline="oolong"}
        values: 1x100
      - series: pipeline_operator_pipeline_replicas_wanted{namespace="tea",pipeline="oolong"}
        values: 2x100
      - series: pipeline_operator_master_changes_total{namespace="tea",pipeline="oolong",pod="one"}
        values: 0+1x4 4x96
      - series: pipeline_operator_pipeline_certificate_expiry_timestamp_seconds{namespace="tea",pipeline="oolong"}
        values: 88200x100
      - series: duke_agent_writes_waiting{namespace="tea",pipeline="oolong",pod="pipeline-oolong-0"}
        values: 1x100
      - series: duke_agent_writes_waiting{namespace="tea",pipeline="oolong",pod="pipeline-oolong-1"}
        values: 0x100
    alert_rule_test:
      - eval_time: 30m
        alertname: PipelineHoldsWrites
        exp_alerts:
          - exp_labels: { severity: critical, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: A master of Pipeline tea/oolong has paused writes because it lost a majority of the Dukes and a replica.
              runbook_url: docs/runbooks/PipelineHoldsWrites.md
      - eval_time: 30m
        alertname: PipelineHasNoMaster
        exp_alerts:
          - exp_labels: { severity: critical, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: Pipeline tea/oolong has no master and cannot accept writes.
              runbook_url: docs/runbooks/PipelineHasNoMaster.md
      - eval_time: 0m
        alertname: PipelineLostData
        exp_alerts:
          - exp_labels: { severity: critical, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: Pipeline tea/oolong lost data, and the loss has not been acknowledged.
              runbook_url: docs/runbooks/PipelineLostData.md
      - eval_time: 30m
        alertname: PipelineDukesHaveNoMajority
        exp_alerts:
          - exp_labels: { severity: critical, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: Pipeline tea/oolong cannot fail over because its Dukes have no majority.
              runbook_url: docs/runbooks/PipelineDukesHaveNoMajority.md
      - eval_time: 30m
        alertname: PipelineIsDegraded
        exp_alerts:
          - exp_labels: { severity: warning, namespace: tea, pipeline: oolong, phase: Degraded }
            exp_annotations:
              summary: Pipeline tea/oolong has been Degraded for ten minutes.
              runbook_url: docs/runbooks/PipelineIsDegraded.md
      - eval_time: 30m
        alertname: PipelineReplicasAreBehind
        exp_alerts:
          - exp_labels: { severity: warning, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: Pipeline tea/oolong has too few replicas in sync (1).
              runbook_url: docs/runbooks/PipelineReplicasAreBehind.md
      - eval_time: 30m
        alertname: PipelineChangesMasterOften
        exp_alerts:
          - exp_labels: { severity: warning, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: Pipeline tea/oolong changed its master 4 times in the last hour.
              runbook_url: docs/runbooks/PipelineChangesMasterOften.md
      - eval_time: 30m
        alertname: PipelineServerCrashes
        exp_alerts:
          - exp_labels: { severity: warning, namespace: tea, pipeline: oolong, pod: pipeline-oolong-1 }
            exp_annotations:
              summary: The server in pod tea/pipeline-oolong-1 restarted 3 times in the last hour.
              runbook_url: docs/runbooks/PipelineServerCrashes.md
      - eval_time: 30m
        alertname: PipelineCertificateExpires
        exp_alerts:
          - exp_labels: { severity: warning, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: The certificate of Pipeline tea/oolong expires in 1d 0h 0m 0s.
              runbook_url: docs/runbooks/PipelineCertificateExpires.md

  - name: the Dukes alone tell that they are too few, while no operator works
    interval: 1m
    input_series:
      - series: pipeline_operator_leading{pod="one"}
        values: 0x100
      - series: duke_memory{namespace="tea",pipeline="oolong",pod="duke-1"}
        values: 1x100
      - series: duke_majority_reachable{namespace="tea",pipeline="oolong",pod="duke-1"}
        values: 0x100
    alert_rule_test:
      - eval_time: 30m
        alertname: PipelineDukesHaveNoMajority
        exp_alerts:
          - exp_labels: { severity: critical, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: Pipeline tea/oolong cannot fail over because its Dukes have no majority.
              runbook_url: docs/runbooks/PipelineDukesHaveNoMajority.md
      - eval_time: 30m
        alertname: PipelineOperatorIsAbsent
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: The Pipeline operator has no leader. Failover still works, but Services and status are not updated.
              runbook_url: docs/runbooks/PipelineOperatorIsAbsent.md
      - { eval_time: 30m, alertname: PipelineIsUnattended }

  - name: a group that lost its Dukes and the operator together is told of for an hour
    interval: 1m
    input_series:
      - series: pipeline_operator_leading{pod="one"}
        values: 1x20 stale
      - series: duke_memory{namespace="tea",pipeline="oolong",pod="duke-1"}
        values: 1x20 stale
      - series: duke_memory{namespace="tea",pipeline="sencha",pod="duke-1"}
        values: 1x100
    alert_rule_test:
      - { eval_time: 15m, alertname: PipelineIsUnattended }
      - eval_time: 40m
        alertname: PipelineIsUnattended
        exp_alerts:
          - exp_labels: { severity: critical, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: Pipeline tea/oolong has no working Duke, and the operator is down.
              runbook_url: docs/runbooks/PipelineIsUnattended.md

  - name: a group of one pod that has borrowed a Duke twice raises no alert when the operator stops
    interval: 1m
    input_series:
      - series: pipeline_operator_leading{pod="one"}
        values: 1x20 stale
      - series: duke_memory{namespace="tea",pipeline="small",pod="duke-1"}
        values: _x5 1x5 stale
      - series: pipeline_operator_pipeline_dukes_wanted{namespace="operator",exported_namespace="tea",pipeline="small"}
        values: 0x4 1x5 0x9 stale
      - series: pipeline_operator_master_changes_total{namespace="operator",exported_namespace="tea",pipeline="small"}
        values: 0x5 2 4x13 stale
    alert_rule_test:
      - { eval_time: 15m, alertname: PipelineChangesMasterOften }
      - { eval_time: 40m, alertname: PipelineIsUnattended }

  - name: OOM kills and lasting exhaustion alert until they clear, unlike sizing advice and brief peaks
    interval: 1m
    input_series:
      - series: pipeline_operator_pipeline_condition_reason{namespace="tea",pipeline="oolong",condition="MemorySafe",reason="OOMKilled"}
        values: 1x60 stale
      - series: pipeline_operator_pipeline_condition_reason{namespace="tea",pipeline="oolong",condition="ResourcesAvailable",reason="DiskFull"}
        values: 1x60 stale
      - series: pipeline_operator_pipeline_condition_reason{namespace="tea",pipeline="sencha",condition="MemorySafe",reason="NoMaxMemory"}
        values: 1x100
      - series: pipeline_operator_pipeline_condition_reason{namespace="tea",pipeline="sencha",condition="ResourcesAvailable",reason="MemoryFull"}
        values: _x4 1 1 stale
    alert_rule_test:
      - eval_time: 0m
        alertname: PipelineServerOOMKilled
        exp_alerts:
          - exp_labels: { severity: warning, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: A server of Pipeline tea/oolong was OOM-killed in the last hour.
              runbook_url: docs/runbooks/PipelineServerOOMKilled.md
      - eval_time: 5m
        alertname: PipelineResourcesExhausted
        exp_alerts:
          - exp_labels: { severity: critical, namespace: tea, pipeline: oolong, reason: DiskFull }
            exp_annotations:
              summary: A server of Pipeline tea/oolong is out of memory, connections or disk space (DiskFull).
              runbook_url: docs/runbooks/PipelineResourcesExhausted.md
      - { eval_time: 62m, alertname: PipelineServerOOMKilled }
      - { eval_time: 62m, alertname: PipelineResourcesExhausted }

  - name: low memory alerts after five minutes and until it clears, unlike a brief peak
    interval: 1m
    input_series:
      - series: pipeline_operator_pipeline_memory_low{namespace="tea",pipeline="oolong"}
        values: 1x10 0x10
      - series: pipeline_operator_pipeline_memory_low{namespace="tea",pipeline="sencha"}
        values: 0x3 1x2 0x14
    alert_rule_test:
      - { eval_time: 4m, alertname: PipelineMemoryIsLow }
      - eval_time: 5m
        alertname: PipelineMemoryIsLow
        exp_alerts:
          - exp_labels: { severity: warning, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: Pipeline tea/oolong is close to maxmemory, where it will refuse writes.
              runbook_url: docs/runbooks/PipelineMemoryIsLow.md
      - { eval_time: 12m, alertname: PipelineMemoryIsLow }

  - name: pods that stay together alert only after the operator has had time to spread them
    interval: 1m
    input_series:
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="oolong",condition="Spread"}
        values: 0x60
    alert_rule_test:
      - { eval_time: 29m, alertname: PipelineIsNotSpread }
      - eval_time: 30m
        alertname: PipelineIsNotSpread
        exp_alerts:
          - exp_labels: { severity: warning, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: Pipeline tea/oolong depends on a single node or zone.
              runbook_url: docs/runbooks/PipelineIsNotSpread.md

  - name: a failed update alerts for its own group, and not for those that it stops
    interval: 1m
    input_series:
      - series: pipeline_operator_pipeline_condition_reason{namespace="tea",pipeline="oolong",condition="Maintained",reason="UpdateFailed"}
        values: 1x20
      - series: pipeline_operator_pipeline_condition_reason{namespace="tea",pipeline="sencha",condition="Maintained",reason="UpdateStopped"}
        values: 1x20
    alert_rule_test:
      - { eval_time: 14m, alertname: PipelineIsNotMaintained }
      - eval_time: 15m
        alertname: PipelineIsNotMaintained
        exp_alerts:
          - exp_labels: { severity: warning, namespace: tea, pipeline: oolong }
            exp_annotations:
              summary: The automatic maintenance of Pipeline tea/oolong has failed, is blocked or is overdue.
              runbook_url: docs/runbooks/PipelineIsNotMaintained.md

  - name: a missing master is reported if Prometheus overwrites the namespace, or sees only the Dukes
    interval: 1m
    input_series:
      - series: pipeline_operator_pipeline_master_present{namespace="operators",exported_namespace="tea",pipeline="cache"}
        values: 0x10
      - series: pipeline_operator_pipeline_master_present{namespace="operators",exported_namespace="coffee",pipeline="cache"}
        values: 1x10
      - series: duke_master_up{namespace="juice",pipeline="cache",pod="duke-1"}
        values: 0x10
      - series: duke_master_up{namespace="milk",pipeline="cache",pod="duke-1"}
        values: 0x10
      - series: duke_master_up{namespace="milk",pipeline="cache",pod="duke-2"}
        values: 1x10
    alert_rule_test:
      - eval_time: 5m
        alertname: PipelineHasNoMaster
        exp_alerts:
          - exp_labels: { severity: critical, namespace: operators, exported_namespace: tea, pipeline: cache }
            exp_annotations:
              summary: Pipeline tea/cache has no master and cannot accept writes.
              runbook_url: docs/runbooks/PipelineHasNoMaster.md
          - exp_labels: { severity: critical, namespace: juice, pipeline: cache }
            exp_annotations:
              summary: Pipeline juice/cache has no master and cannot accept writes.
              runbook_url: docs/runbooks/PipelineHasNoMaster.md

  - name: lasting failures of backups, the archive, a standby and external access fire until they end
    interval: 1m
    input_series:
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="failing",condition="BackedUp"}
        values: 0x40 1x10
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="failing",condition="Archiving"}
        values: 0x40 1x10
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="failing",condition="Following"}
        values: 0x40 1x10
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="failing",condition="Exposed"}
        values: 0x40 1x10
      - series: pipeline_operator_pipeline_standby_lag_seconds{namespace="tea",pipeline="slow"}
        values: 31x40 1x10
    promql_expr_test:
      - expr: count by (alertname, pipeline) (ALERTS{alertstate="firing",namespace="tea"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, pipeline) (ALERTS{alertstate="firing",namespace="tea"})
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="PipelineIsNotBackedUp",pipeline="failing"}', value: 1 }
          - { labels: '{alertname="PipelineIsNotArchiving",pipeline="failing"}', value: 1 }
          - { labels: '{alertname="PipelineIsNotExposed",pipeline="failing"}', value: 1 }
          - { labels: '{alertname="PipelineStandbyIsBehind",pipeline="failing"}', value: 1 }
          - { labels: '{alertname="PipelineStandbyIsBehind",pipeline="slow"}', value: 1 }
      - expr: count by (alertname, pipeline) (ALERTS{alertstate="firing",namespace="tea"})
        eval_time: 45m
        exp_samples: []

  - name: a backup that is older than its schedule allows fires, whatever the condition says
    interval: 1m
    input_series:
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="hourly",condition="BackedUp"}
        values: 1x180
      - series: pipeline_operator_pipeline_last_backup_timestamp_seconds{namespace="tea",pipeline="hourly"}
        values: 0x180
      - series: pipeline_operator_pipeline_backup_max_age_seconds{namespace="tea",pipeline="hourly"}
        values: 7200x180
      - series: pipeline_operator_pipeline_last_backup_timestamp_seconds{namespace="tea",pipeline="daily"}
        values: 0x180
      - series: pipeline_operator_pipeline_backup_max_age_seconds{namespace="tea",pipeline="daily"}
        values: 90000x180
    promql_expr_test:
      - expr: count by (alertname, pipeline) (ALERTS{alertstate="firing",namespace="tea"})
        eval_time: 140m
        exp_samples: []
      - expr: count by (alertname, pipeline) (ALERTS{alertstate="firing",namespace="tea"})
        eval_time: 160m
        exp_samples:
          - { labels: '{alertname="PipelineIsNotBackedUp",pipeline="hourly"}', value: 1 }

  - name: a restore fires if it fails or takes over an hour
    interval: 1m
    input_series:
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="slow",condition="Restored"}
        values: 0x70
      - series: pipeline_operator_pipeline_condition_reason{namespace="tea",pipeline="slow",condition="Restored",reason="Restoring"}
        values: 1x70
      - series: pipeline_operator_pipeline_condition{namespace="tea",pipeline="done",condition="Restored"}
        values: 0x30 1x40
      - series: pipeline_operator_pipeline_condition_reason{namespace="tea",pipeline="failing",condition="Restored",reason="SourceUnavailable"}
        values: 1x70
    promql_expr_test:
      - expr: count by (alertname, pipeline) (ALERTS{alertstate="firing",namespace="tea"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="PipelineRestoreIsFailing",pipeline="failing"}', value: 1 }
      - expr: count by (alertname, pipeline) (ALERTS{alertstate="firing",namespace="tea"})
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="PipelineRestoreIsFailing",pipeline="failing"}', value: 1 }
          - { labels: '{alertname="PipelineRestoreIsFailing",pipeline="slow"}', value: 1 }

  - name: unserved slots fire, and so does a resharding that is blocked or stalls
    interval: 1m
    input_series:
      - series: pipeline_operator_sharded_slots_served{namespace="tea",sharded_pipeline="down"}
        values: 10923x60
      - series: pipeline_operator_sharded_slots_served{namespace="tea",sharded_pipeline="moving"}
        values: 16384x60
      - series: pipeline_operator_sharded_resharding_blocked{namespace="tea",sharded_pipeline="refused"}
        values: 1x60
      - series: pipeline_operator_sharded_slots_remaining{namespace="tea",sharded_pipeline="moving"}
        values: 8000-100x60
      - series: pipeline_operator_sharded_slots_remaining{namespace="tea",sharded_pipeline="stalled"}
        values: 8000 7000x59
    promql_expr_test:
      - expr: count by (alertname, sharded_pipeline) (ALERTS{alertstate="firing",namespace="tea"})
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="ShardedPipelineHasUnservedSlots",sharded_pipeline="down"}', value: 1 }
          - { labels: '{alertname="ShardedPipelineReshardingIsStuck",sharded_pipeline="refused"}', value: 1 }
          - { labels: '{alertname="ShardedPipelineReshardingIsStuck",sharded_pipeline="stalled"}', value: 1 }
