# Made by `UPDATE=1 cargo test --test generated`; do not edit.
# What people are told of Pipelines. A page in docs/runbooks says of each alert what it means and what to do.
groups:
  - name: pipelineoperator
    rules:
      - alert: PipelineHasNoMaster
        expr: max by (namespace, pipeline) (pipeline_operator_pipeline_master_present) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Pipeline {{ $labels.namespace }}/{{ $labels.pipeline }} takes no writes, since none of its pods is master.
          runbook_url: docs/runbooks/PipelineHasNoMaster.md
      - alert: PipelineHoldsWrites
        expr: max by (namespace, pipeline) (duke_agent_writes_waiting) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A master of Pipeline {{ $labels.namespace }}/{{ $labels.pipeline }} lets its clients' writes wait, since neither Dukes nor replicas stand by it.
          runbook_url: docs/runbooks/PipelineHoldsWrites.md
      - alert: PipelineLostData
        expr: max by (namespace, pipeline) (pipeline_operator_pipeline_condition{condition="DataLost"}) == 1
        labels:
          severity: critical
        annotations:
          summary: Pipeline {{ $labels.namespace }}/{{ $labels.pipeline }} goes on with less data than it had, and nobody has accepted that yet.
          runbook_url: docs/runbooks/PipelineLostData.md
      - alert: PipelineDukesHaveNoMajority
        expr: |
          max by (namespace, pipeline) (pipeline_operator_pipeline_condition{condition="DukesAgree"}) == 0
          or max by (namespace, pipeline) (duke_majority_reachable) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: If the master of Pipeline {{ $labels.namespace }}/{{ $labels.pipeline }} fails now, nobody replaces it, since too few of its Dukes agree.
          runbook_url: docs/runbooks/PipelineDukesHaveNoMajority.md
      - alert: PipelineIsUnattended
        expr: |
          (
            group by (namespace, pipeline) (max_over_time(duke_memory[1h]))
            unless group by (namespace, pipeline) (duke_memory == 1)
          )
          and on () absent(pipeline_operator_leading == 1)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Neither a Duke nor the operator looks after Pipeline {{ $labels.namespace }}/{{ $labels.pipeline }}, which had Dukes within the last hour.
          runbook_url: docs/runbooks/PipelineIsUnattended.md
      - alert: PipelineIsDegraded
        expr: max by (namespace, pipeline, phase) (pipeline_operator_pipeline_phase{phase=~"Degraded|Invalid"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Pipeline {{ $labels.namespace }}/{{ $labels.pipeline }} has been {{ $labels.phase }} for ten minutes and needs a person.
          runbook_url: docs/runbooks/PipelineIsDegraded.md
      - alert: PipelineReplicasAreBehind
        expr: |
          max by (namespace, pipeline) (pipeline_operator_pipeline_replicas_in_sync)
          < max by (namespace, pipeline) (pipeline_operator_pipeline_replicas_wanted)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Fewer replicas of Pipeline {{ $labels.namespace }}/{{ $labels.pipeline }} than wanted have the master's data, {{ $value }} in all.
          runbook_url: docs/runbooks/PipelineReplicasAreBehind.md
      - alert: PipelineChangesMasterOften
        expr: sum by (namespace, pipeline) (increase(pipeline_operator_master_changes_total[1h])) > 3
        labels:
          severity: warning
        annotations:
          summary: Pipeline {{ $labels.namespace }}/{{ $labels.pipeline }} has changed its master {{ $value | printf "%.0f" }} times within an hour.
          runbook_url: docs/runbooks/PipelineChangesMasterOften.md
      - alert: PipelineServerCrashes
        expr: sum by (namespace, pipeline, pod) (increase(duke_agent_server_restarts_total[1h])) > 2.5
        labels:
          severity: warning
        annotations:
          summary: The server in {{ $labels.namespace }}/{{ $labels.pod }} has ended {{ $value | printf "%.0f" }} times within an hour.
          runbook_url: docs/runbooks/PipelineServerCrashes.md
      - alert: PipelineCertificateExpires
        expr: max by (namespace, pipeline) (pipeline_operator_pipeline_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The certificate of Pipeline {{ $labels.namespace }}/{{ $labels.pipeline }} expires in {{ $value | humanizeDuration }}.
          runbook_url: docs/runbooks/PipelineCertificateExpires.md
      - alert: PipelineOperatorIsAbsent
        expr: absent(pipeline_operator_leading == 1)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: No replica of the pipeline-operator works, so that masters are still replaced but nothing else is done.
          runbook_url: docs/runbooks/PipelineOperatorIsAbsent.md
