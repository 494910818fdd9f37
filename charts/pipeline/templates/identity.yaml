{{- /*
A new kind or name would make Helm delete the old group and start an empty one. This ConfigMap records both, so that such
an upgrade fails before anything is deleted. Argo CD has no lookup, and fails because the ConfigMap is immutable. Its name appears
in that error, and must not depend on the values.
*/ -}}
{{- $guard := printf "%s-%s-cannot-change-sharding-or-name" .Release.Name (regexReplaceAll "[^a-z0-9]+" (lower .Chart.Name) "-") -}}
{{- $wanted := printf "%s %s" (include "pipeline.kind" .) (include "pipeline.name" .) -}}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace $guard).data -}}
{{- if ne (printf "%s %s" .kind .name) $wanted -}}
{{- /* The old PVCs keep the password and CA Secrets alive, whose names the new group may need. */ -}}
{{- $owner := printf "^%s%s$" .name (eq .kind "Pipeline" | ternary "" "-s[0-9]+") -}}
{{- $claims := list -}}
{{- range (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace "").items -}}
{{- if regexMatch $owner (dig "labels" "kubernetes.lol/pipeline" "" .metadata) }}{{ $claims = append $claims (print "pvc/" .metadata.name) }}{{ end -}}
{{- end -}}
{{- $objects := concat (list (printf "%s.kubernetes.lol/%s" (lower .kind) .name)) $claims (list (print "configmap/" $guard)) -}}
{{- fail (printf "these values would replace %s %s with an empty %s. Restore size and fullnameOverride. To discard the data instead, first run: kubectl delete --ignore-not-found --namespace %s %s" .kind .name $wanted $.Release.Namespace (join " " $objects)) -}}
{{- end -}}
{{- end -}}
{{- $wave := dig "argocd.argoproj.io/sync-wave" "0" (.Values.annotations | default dict) | atoi -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $guard }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pipeline.labels" . | nindent 4 }}
  annotations:
    kubernetes.io/description: >-
      Refuses an upgrade that would replace the group with an empty one.
      To discard the data instead, first delete the group, its PVCs and this ConfigMap.
    # Within one wave, Argo CD prunes before it applies.
    argocd.argoproj.io/sync-wave: {{ sub (min $wave 0) 1 | quote }}
immutable: true
data:
  kind: {{ include "pipeline.kind" . }}
  name: {{ include "pipeline.name" . | quote }}
