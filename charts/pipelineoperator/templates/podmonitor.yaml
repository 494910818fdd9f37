{{- if ((.Values.monitoring).podMonitors).enabled }}
# The operator's own metrics. They name the namespace and the Pipeline that they are about.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "pipelineoperator.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
    {{- with .Values.monitoring.podMonitors.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "pipelineoperator.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      honorLabels: true
      {{- with .Values.monitoring.podMonitors.interval }}
      interval: {{ . }}
      {{- end }}
---
# The metrics of all Dukes, of the agents beside data servers, and of the exporters where a Pipeline has them.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "pipelineoperator.name" . }}-pipelines
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
    {{- with .Values.monitoring.podMonitors.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- if .Values.watchNamespaces }}
  namespaceSelector:
    matchNames: {{ toJson .Values.watchNamespaces }}
  {{- else if not .Values.namespaced }}
  namespaceSelector:
    any: true
  {{- end }}
  selector:
    matchExpressions:
      - key: kubernetes.lol/pipeline
        operator: Exists
  podMetricsEndpoints:
    {{- range list "agent" "exporter" "metrics" }}
    - port: {{ . }}
      {{- with $.Values.monitoring.podMonitors.interval }}
      interval: {{ . }}
      {{- end }}
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_label_kubernetes_lol_pipeline]
          targetLabel: pipeline
    {{- end }}
{{- end }}
