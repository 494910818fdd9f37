# Made by `UPDATE=1 cargo test --test generated`; do not edit.
# Prometheus alerts for Pipelines. Each has a runbook in docs/runbooks.
# Where Prometheus overrides honorLabels, as on OpenShift, the operator's metrics have the Pipeline's
# namespace in exported_namespace.
groups:
  - name: pipelineoperator
    rules:
      - alert: PipelineHasNoMaster
        expr: |
          max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_master_present) == 0
          unless max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="Following"})
          unless max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="Restored"}) == 0
          or (
            max by (namespace, pipeline) (duke_master_up) == 0
            unless on (namespace, pipeline) pipeline_operator_pipeline_master_present
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} has no master and cannot accept writes.
          runbook_url: docs/runbooks/PipelineHasNoMaster.md
      - alert: PipelineHoldsWrites
        expr: max by (namespace, pipeline) (duke_agent_writes_waiting) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A master of Pipeline {{ $labels.namespace }}/{{ $labels.pipeline }} has paused writes because it lost a majority of the Dukes and a replica.
          runbook_url: docs/runbooks/PipelineHoldsWrites.md
      - alert: PipelineLostData
        expr: max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="DataLost"}) == 1
        labels:
          severity: critical
        annotations:
          summary: Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} lost data, and the loss has not been acknowledged.
          runbook_url: docs/runbooks/PipelineLostData.md
      - alert: PipelineDukesHaveNoMajority
        expr: |
          max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="DukesAgree"}) == 0
          or max by (namespace, pipeline) (duke_majority_reachable) == 0
          unless max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="Following"})
          unless max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="Restored"}) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} cannot fail over because its Dukes have no majority.
          runbook_url: docs/runbooks/PipelineDukesHaveNoMajority.md
      - alert: PipelineIsUnattended
        expr: |
          (
            group by (namespace, pipeline) (max_over_time(duke_memory[1h]))
            unless group by (namespace, pipeline) (duke_memory == 1)
            unless max by (namespace, pipeline) (label_replace(
              last_over_time(pipeline_operator_pipeline_dukes_wanted[1h]), "namespace", "$1", "exported_namespace", "(.+)"
            )) == 0
          )
          and on () absent(pipeline_operator_leading == 1)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Pipeline {{ $labels.namespace }}/{{ $labels.pipeline }} has no working Duke, and the operator is down.
          runbook_url: docs/runbooks/PipelineIsUnattended.md
      - alert: PipelineResourcesExhausted
        expr: max by (namespace, exported_namespace, pipeline, reason) (pipeline_operator_pipeline_condition_reason{condition="ResourcesAvailable"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A server of Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} is out of memory, connections or disk space ({{ $labels.reason }}).
          runbook_url: docs/runbooks/PipelineResourcesExhausted.md
      - alert: PipelineMemoryIsLow
        expr: max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_memory_low) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} is close to maxmemory, where it will refuse writes.
          runbook_url: docs/runbooks/PipelineMemoryIsLow.md
      - alert: PipelineServerOOMKilled
        expr: max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition_reason{reason="OOMKilled"}) == 1
        labels:
          severity: warning
        annotations:
          summary: A server of Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} was OOM-killed in the last hour.
          runbook_url: docs/runbooks/PipelineServerOOMKilled.md
      - alert: PipelineIsDegraded
        expr: max by (namespace, exported_namespace, pipeline, phase) (pipeline_operator_pipeline_phase{phase=~"Degraded|Invalid"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} has been {{ $labels.phase }} for ten minutes.
          runbook_url: docs/runbooks/PipelineIsDegraded.md
      - alert: PipelineReplicasAreBehind
        expr: |
          max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_replicas_in_sync)
          < max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_replicas_wanted)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} has too few replicas in sync ({{ $value }}).
          runbook_url: docs/runbooks/PipelineReplicasAreBehind.md
      - alert: PipelineChangesMasterOften
        expr: |
          sum by (namespace, exported_namespace, pipeline) (increase(pipeline_operator_master_changes_total[1h])) > 3
          unless min by (namespace, exported_namespace, pipeline) (min_over_time(pipeline_operator_pipeline_dukes_wanted[1h])) == 0
        labels:
          severity: warning
        annotations:
          summary: Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} changed its master {{ $value | printf "%.0f" }} times in the last hour.
          runbook_url: docs/runbooks/PipelineChangesMasterOften.md
      - alert: PipelineServerCrashes
        expr: sum by (namespace, pipeline, pod) (increase(duke_agent_server_restarts_total[1h])) > 2.5
        labels:
          severity: warning
        annotations:
          summary: The server in pod {{ $labels.namespace }}/{{ $labels.pod }} restarted {{ $value | printf "%.0f" }} times in the last hour.
          runbook_url: docs/runbooks/PipelineServerCrashes.md
      - alert: PipelineIsNotSpread
        expr: max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="Spread"}) == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} depends on a single node or zone.
          runbook_url: docs/runbooks/PipelineIsNotSpread.md
      - alert: PipelineCertificateExpires
        expr: max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The certificate of Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} expires in {{ $value | humanizeDuration }}.
          runbook_url: docs/runbooks/PipelineCertificateExpires.md
      - alert: PipelineIsNotBackedUp
        expr: |
          max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="BackedUp"}) == 0
          or time() - max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_last_backup_timestamp_seconds)
            > max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_backup_max_age_seconds)
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The backups of Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} are failing, overdue or missing.
          runbook_url: docs/runbooks/PipelineIsNotBackedUp.md
      - alert: PipelineIsNotArchiving
        expr: max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="Archiving"}) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Recent writes to Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} are not recoverable from its archive.
          runbook_url: docs/runbooks/PipelineIsNotArchiving.md
      - alert: PipelineRestoreIsFailing
        expr: |
          max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition_reason{condition="Restored",reason!="Restoring"}) == 1
          or max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="Restored"}) == 0 and max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="Restored"} offset 1h) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The restore of Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} is failing, or has run for over an hour.
          runbook_url: docs/runbooks/PipelineRestoreIsFailing.md
      - alert: PipelineStandbyIsBehind
        expr: |
          max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="Following"}) == 0
          or max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_standby_lag_seconds) > 30
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Standby Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} is disconnected from its source, or over 30 seconds behind.
          runbook_url: docs/runbooks/PipelineStandbyIsBehind.md
      - alert: PipelineIsNotExposed
        expr: max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition{condition="Exposed"}) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Clients outside the cluster may be unable to reach Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }}.
          runbook_url: docs/runbooks/PipelineIsNotExposed.md
      - alert: PipelineIsNotMaintained
        expr: max by (namespace, exported_namespace, pipeline) (pipeline_operator_pipeline_condition_reason{condition="Maintained",reason!="UpdateStopped"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The automatic maintenance of Pipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.pipeline }} has failed, is blocked or is overdue.
          runbook_url: docs/runbooks/PipelineIsNotMaintained.md
      - alert: ShardedPipelineHasUnservedSlots
        expr: max by (namespace, exported_namespace, sharded_pipeline) (pipeline_operator_sharded_slots_served) < 16384
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Some hash slots of ShardedPipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.sharded_pipeline }} have no master.
          runbook_url: docs/runbooks/ShardedPipelineHasUnservedSlots.md
      - alert: ShardedPipelineReshardingIsStuck
        expr: |
          max by (namespace, exported_namespace, sharded_pipeline) (pipeline_operator_sharded_resharding_blocked) == 1
          or max by (namespace, exported_namespace, sharded_pipeline) (pipeline_operator_sharded_slots_remaining) > 0
          and max by (namespace, exported_namespace, sharded_pipeline) (changes(pipeline_operator_sharded_slots_remaining[30m])) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The resharding of ShardedPipeline {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.sharded_pipeline }} is blocked, or has moved no slots for 30 minutes.
          runbook_url: docs/runbooks/ShardedPipelineReshardingIsStuck.md
      - alert: PipelineOperatorIsAbsent
        expr: absent(pipeline_operator_leading == 1)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The Pipeline operator has no leader. Failover still works, but Services and status are not updated.
          runbook_url: docs/runbooks/PipelineOperatorIsAbsent.md
