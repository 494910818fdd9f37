{{- $kind := include "pipeline.kind" . -}}

{{- /*
Only a connected Helm knows which CRDs exist. Helm template, which Argo CD also runs, starts from a built-in list of API versions.
That list has no kinds, and includes apps/v1beta1, which no supported cluster serves.
*/ -}}
{{- $apis := .Capabilities.APIVersions -}}
{{- if and ($apis.Has "apps/v1/Deployment") (not ($apis.Has "apps/v1beta1")) (not ($apis.Has (print "kubernetes.lol/v1/" $kind))) -}}
{{- fail (printf "the cluster has no CRD for the kind %s. Install the operator first:\n\n  helm install pipelineoperator CHART --namespace pipeline-system --create-namespace\n\nCHART is pipelineoperator, from the same registry or folder as the chart pipeline. If the operator is installed, apply its CRDs:\n\n  helm show crds CHART | kubectl apply --server-side --force-conflicts -f -" $kind) -}}
{{- end -}}

{{- $cluster := pick .Values "shards" "spreadMasters" -}}
{{- if and $cluster (eq $kind "Pipeline") -}}
{{- fail "shards and spreadMasters need size: sharded" -}}
{{- end -}}

{{- /* Argo CD could otherwise prune the group before the guard in identity.yaml fails the sync. */ -}}
{{- $annotations := .Values.annotations | default dict | deepCopy -}}
{{- $key := "argocd.argoproj.io/sync-options" -}}
{{- $_ := set $annotations $key (append (get $annotations $key | nospace | splitList ",") "PruneLast=true" | compact | uniq | join ",") -}}
{{- $_ := set $annotations "kubernetes.lol/chart-values" (include "pipeline.valuePaths" .) -}}
apiVersion: kubernetes.lol/v1
kind: {{ $kind }}
metadata:
  name: {{ include "pipeline.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- mergeOverwrite (include "pipeline.labels" . | fromYaml) (.Values.labels | default dict) | toYaml | nindent 4 }}
  annotations:
    {{- toYaml $annotations | nindent 4 }}
spec:
  {{- if eq $kind "Pipeline" }}
  {{- include "pipeline.spec" . | nindent 2 }}
  {{- else }}
  {{- mergeOverwrite (dict "shards" 3) $cluster | toYaml | nindent 2 }}
  template:
    {{- include "pipeline.spec" . | nindent 4 }}
  {{- end }}
