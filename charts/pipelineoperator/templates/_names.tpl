{{/* The name of all objects. */}}
{{- define "pipelineoperator.name" -}}
{{- default .Chart.Name .Values.fullnameOverride | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* Labels that select the operator's pods; they never change. Groups' network policies let in who has the first, whatever the
     chart is called as part of another. */}}
{{- define "pipelineoperator.selector" -}}
app.kubernetes.io/name: pipelineoperator
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{/* Labels of all objects. */}}
{{- define "pipelineoperator.labels" -}}
{{ include "pipelineoperator.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* The name of the ServiceAccount. */}}
{{- define "pipelineoperator.account" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "pipelineoperator.name" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- required "serviceAccount.name: name an account, or let serviceAccount.create be true" .Values.serviceAccount.name -}}
{{- end -}}
{{- end -}}

{{/* The operator's image. */}}
{{- define "pipelineoperator.image" -}}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) -}}
{{- end -}}

{{/* The watched namespaces, separated by commas. Empty means all. */}}
{{- define "pipelineoperator.namespaces" -}}
{{- if and .Values.namespaced .Values.watchNamespaces -}}
{{- fail "set either namespaced or watchNamespaces; to watch the release's namespace too, add it to watchNamespaces" -}}
{{- else if .Values.namespaced -}}
{{- .Release.Namespace -}}
{{- else -}}
{{- .Values.watchNamespaces | default list | uniq | join "," -}}
{{- end -}}
{{- end -}}
