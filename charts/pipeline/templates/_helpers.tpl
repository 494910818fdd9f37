{{/*
The helpers for a parent chart. Each takes this chart's context, such as .Subcharts.pipeline or .Subcharts.ALIAS.
*/}}

{{/*
The name of the Pipeline or ShardedPipeline. A name that the operator would refuse is shortened, and ends in a hash to stay unique.
Changing this rule would rename existing groups.
*/}}
{{- define "pipeline.name" -}}
{{- if ne (index (((.).Chart).Annotations | default dict) "kubernetes.lol/chart" | toString) "pipeline" -}}
{{- fail "pass the helpers of the chart pipeline its own context, as in: include \"pipeline.host\" .Subcharts.ALIAS. If the dependency can be disabled, check that first" -}}
{{- end -}}
{{- $name := eq .Chart.Name "pipeline" | ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride -}}
{{- else if and (regexMatch "^[-a-z0-9]{0,35}[a-z0-9]$" $name) (not (regexMatch "-(master|replicas|pods)$" $name)) -}}
{{- $name -}}
{{- else -}}
{{- regexReplaceAll "[^a-z0-9]+" (lower $name) "-" | trunc 27 | trimSuffix "-" }}-{{ sha256sum $name | trunc 8 -}}
{{- end -}}
{{- end -}}

{{/* The Service of the master, or the seed of a cluster. */}}
{{- define "pipeline.host" -}}
pipeline-{{ include "pipeline.name" . }}.{{ .Release.Namespace }}.svc
{{- with ((.Values.spec).networking).clusterDomain }}.{{ . }}{{ end -}}
{{- end -}}

{{/* Helm cannot see the TLS of a PipelineClass. The binding Secret always has the right port. */}}
{{- define "pipeline.port" -}}
{{- $_ := include "pipeline.name" . -}}
{{- $spec := .Values.spec | default dict -}}
{{- $keepsPlaintext := and (eq (($spec.tls).plaintext | toString) "Allowed") (eq (($spec.binding).tls | toString) "false") -}}
{{- and (or (hasKey $spec "tls") (not (empty (.Values.tls).enabled))) (not $keepsPlaintext) | ternary 6380 6379 -}}
{{- end -}}

{{- define "pipeline.address" -}}
{{ include "pipeline.host" . }}:{{ include "pipeline.port" . }}
{{- end -}}

{{/* The binding Secret, which the operator creates. Its keys include uri, host, port and password. */}}
{{- define "pipeline.secretName" -}}
pipeline-{{ include "pipeline.name" . }}-binding
{{- if not (dig "binding" "enabled" true (.Values.spec | default dict)) -}}
{{- fail "pipeline.secretName needs the binding Secret; remove spec.binding.enabled" -}}
{{- end -}}
{{- end -}}

{{/* How to connect. Helm shows only the top chart's notes, so a parent includes this in its own. */}}
{{- define "pipeline.notes" -}}
{{- $name := include "pipeline.name" . -}}
{{- $kind := include "pipeline.kind" . -}}
{{- $spec := include "pipeline.spec" . | fromYaml -}}
Wait for the group:

  kubectl wait {{ lower $kind }}/{{ $name }} --namespace {{ .Release.Namespace }} --for=condition=Ready --timeout=10m

Connect {{ eq $kind "Pipeline" | ternary "any" "a cluster" }} client to {{ include "pipeline.address" . }}{{ if hasKey $spec "tls" }}, with TLS{{ end }}.
{{- if and (not (hasKey $spec "tls")) (dig "className" "default" $spec) }}
If the group has a PipelineClass that requires TLS, the port is 6380.
{{- end }}
{{- if $spec.noPassword }}
It has no password, so any pod can read and write its data.
{{- end }}
{{- if dig "binding" "enabled" true $spec }}
The Secret {{ include "pipeline.secretName" . }} has the connection details. To print the URI, which includes any password:

  kubectl get secret {{ include "pipeline.secretName" . }} --namespace {{ .Release.Namespace }} -o jsonpath='{.data.uri}' | base64 -d
{{- end }}
{{- $storage := dig "pipeline" "storage" dict $spec }}
{{ if or $storage.size $storage.persistentVolumeClaim }}
Uninstalling the release stops the group{{ if dig "keepAfterDeletion" true $storage }} and keeps its PVCs{{ else }} and deletes its PVCs{{ end }}.
{{- else if and .Values.className (not (hasKey $storage "emptyDir")) }}
Uninstalling the release stops the group. The PipelineClass {{ .Values.className }} decides whether it has PVCs, and whether they remain.
{{- else }}
The group has no volume. Its data is lost when all its pods are gone at once, or when you uninstall the release.
{{- end }}
{{- end -}}
