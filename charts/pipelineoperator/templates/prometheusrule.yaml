{{- with (.Values.monitoring).alerts }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "pipelineoperator.name" $ }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "pipelineoperator.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $rules := $.Files.Get "files/alerts.yaml" | replace "docs/runbooks" (default "docs/runbooks" .runbooks | trimSuffix "/") }}
  {{- with include "pipelineoperator.namespaces" $ }}
  {{- /* Another operator that works says nothing of this one, nor of its groups. */}}
  {{- $own := printf "{namespace=%q}" $.Release.Namespace }}
  {{- $watched := printf "{namespace=~%q}" (replace "," "|" .) }}
  {{- $rules = $rules | replace "pipeline_operator_leading" (print "pipeline_operator_leading" $own) | replace "duke_memory" (print "duke_memory" $watched) }}
  {{- end }}
  {{- $rules | nindent 2 }}
{{- end }}
{{- end }}
