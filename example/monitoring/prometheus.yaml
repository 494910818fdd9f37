# Scrapes the operator, Dukes, agents and exporters. Prometheus needs permission to list and watch pods.
rule_files:
  - alerts.yaml
scrape_configs:
  - job_name: pipelineoperator
    # Keep each Pipeline's namespace label instead of the operator's.
    honor_labels: true
    kubernetes_sd_configs:
      - role: pod
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name, __meta_kubernetes_pod_container_port_name]
        regex: pipelineoperator;http
        action: keep
      - source_labels: [__meta_kubernetes_namespace]
        target_label: namespace
      - source_labels: [__meta_kubernetes_pod_name]
        target_label: pod
  - job_name: pipelines
    kubernetes_sd_configs:
      - role: pod
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_labelpresent_kubernetes_lol_pipeline, __meta_kubernetes_pod_container_port_name]
        regex: true;(agent|exporter|metrics)
        action: keep
      - source_labels: [__meta_kubernetes_namespace]
        target_label: namespace
      - source_labels: [__meta_kubernetes_pod_name]
        target_label: pod
      - source_labels: [__meta_kubernetes_pod_label_kubernetes_lol_pipeline]
        target_label: pipeline
