{{/*
Turns the values into a Pipeline's spec. These templates are internal to the chart.
*/}}

{{- define "pipeline.kind" -}}
{{- eq (.Values.size | default "") "sharded" | ternary "ShardedPipeline" "Pipeline" -}}
{{- end -}}

{{/* No label has a version, so that a new chart version alone changes no object. */}}
{{- define "pipeline.labels" -}}
app.kubernetes.io/name: pipeline
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/*
The paths of the values that set the spec, so that the operator's remedies can name them. Those that spec overrides are left out.
*/}}
{{- define "pipeline.valuePaths" -}}
{{- $own := .Values.spec | default dict -}}
{{- $servers := $own.pipeline | default dict -}}
{{- $storage := $servers.storage | default dict -}}
{{- $names := list "spec" "shards" -}}
{{- if not (or (hasKey $servers "replicas") (hasKey ($own.duke | default dict) "replicas") (eq (include "pipeline.kind" .) "ShardedPipeline")) }}{{ $names = append $names "size" }}{{ end -}}
{{- if not (($servers.resources).limits).memory }}{{ $names = append $names "memory" }}{{ end -}}
{{- if not (pick $storage "size" "storageClassName" "emptyDir" "persistentVolumeClaim") }}{{ $names = concat $names (list "volume.enabled" "volume.size" "volume.storageClassName") }}{{ end -}}
{{- if not ($own.auth).secret }}{{ $names = concat $names (list "password.enabled" "password.existingSecret") }}{{ end -}}
{{- $aliases := .Template.BasePath | trimSuffix "/templates" | splitList "/charts/" | rest -}}
{{- range $index, $name := $names }}{{ if $index }} {{ end }}{{ append $aliases $name | join "." }}{{ end -}}
{{- end -}}

{{/*
The values with their defaults, unless a class supplies those. In values.yaml, a default could not be told from a user's choice.
*/}}
{{- define "pipeline.values" -}}
{{- $values := pick .Values "size" "memory" "mode" "volume" "password" | deepCopy -}}
{{- if not .Values.className -}}
{{- $defaults := dict "size" "single" "memory" "256Mi" "mode" "store" "volume" (dict "enabled" true "size" "auto") "password" (dict "enabled" true) -}}
{{- $values = mergeOverwrite $defaults $values -}}
{{- end -}}
{{- toJson $values -}}
{{- end -}}

{{/* Takes a list of a value's name and the value, and returns the size in MiB. */}}
{{- define "pipeline.mebibytes" -}}
{{- $size := last . -}}
{{- if not (regexMatch "^[0-9]+(\\.[0-9]+)?[MGT]i$" $size) -}}
{{- fail (printf "%s is %q; write a size in Mi or Gi, such as 512Mi or 2Gi" (first .) $size) -}}
{{- end -}}
{{- mulf (regexFind "^[0-9.]+" $size) (get (dict "Mi" 1 "Gi" 1024 "Ti" 1048576) (trunc -2 $size)) | int64 -}}
{{- end -}}

{{- define "pipeline.spec" -}}
{{- $own := .Values.spec | default dict | deepCopy -}}
{{- range list "shards" "spreadMasters" "template" -}}
{{- if hasKey $own . -}}
{{- fail (printf "spec.%s: spec takes the fields of a Pipeline, also for shards. Set size, shards and spreadMasters next to it" .) -}}
{{- end -}}
{{- end -}}

{{- /* Helm reads the numbers in a values file as floats. */ -}}
{{- $directives := dig "pipeline" "config" dict $own -}}
{{- range $name, $value := $directives -}}
{{- if kindIs "float64" $value -}}
{{- if ge $value 9007199254740992.0 }}{{ fail (printf "spec.pipeline.config.%s is too large for Helm to read exactly; put it in quotes" $name) }}{{ end -}}
{{- $value = int64 $value -}}
{{- end -}}
{{- $_ := set $directives $name (toString $value) -}}
{{- end -}}

{{- /* A whole redis.conf, as from --set-file, has more lines of comments than the list may hold. */ -}}
{{- $file := dig "pipeline" "customConfig" list $own -}}
{{- if kindIs "string" $file -}}
{{- $lines := list -}}
{{- range regexSplit "[\r\n]+" (trimPrefix "\ufeff" $file) -1 -}}
{{- if regexMatch "^\\s*[^#\\s]" . }}{{ $lines = append $lines (trim .) }}{{ end -}}
{{- end -}}
{{- $_ := set $own.pipeline "customConfig" $lines -}}
{{- end -}}

{{- $values := include "pipeline.values" . | fromJson -}}
{{- $class := .Values.className -}}
{{- $servers := dict -}}
{{- $spec := dict -}}
{{- with $class }}{{ $_ := set $spec "className" . }}{{ end -}}

{{- /* sharded selects the kind, and leaves the size of a shard to the class. */ -}}
{{- if and $values.size (not (and $class (eq (include "pipeline.kind" .) "ShardedPipeline"))) -}}
{{- $isSingle := eq $values.size "single" -}}
{{- $_ := set $servers "replicas" ($isSingle | ternary 1 3) -}}
{{- $_ := set $spec "duke" (dict "replicas" ($isSingle | ternary 0 3)) -}}
{{- end -}}

{{- $memory := "" -}}
{{- $mebibytes := 0 -}}
{{- if hasKey $values "memory" -}}
{{- /* The operator sets no limit if the spec has only a request. */ -}}
{{- $isUnlimited := eq $values.memory "unlimited" -}}
{{- $memory = $isUnlimited | ternary "256Mi" $values.memory -}}
{{- $mebibytes = include "pipeline.mebibytes" (list "memory" $memory) | int64 -}}
{{- $resources := dict "requests" (dict "memory" $memory) "limits" (dict "memory" $memory) -}}
{{- if $isUnlimited }}{{ $_ := unset $resources "limits" }}{{ end -}}
{{- if not $class }}{{ $_ := set $resources.requests "cpu" "50m" }}{{ end -}}
{{- $_ := set $servers "resources" $resources -}}
{{- end -}}

{{- $storage := dig "pipeline" "storage" dict $own -}}
{{- $hasVolume := or $storage.size $storage.persistentVolumeClaim -}}
{{- $allowsVolume := dig "volume" "enabled" true $values -}}
{{- if and $allowsVolume (not (kindIs "map" $storage.emptyDir)) (not (kindIs "map" $storage.persistentVolumeClaim)) -}}
{{- $volume := dict -}}
{{- if or $values.volume.enabled (hasKey $values.volume "size") -}}
{{- $size := dig "volume" "size" "auto" $values -}}
{{- /* The operator resolves auto, because only it sees the existing PVCs when Argo CD renders the chart. */ -}}
{{- if and (ne $size "auto") (not $storage.size) -}}
{{- if lt (include "pipeline.mebibytes" (list "volume.size" $size) | int64) $mebibytes -}}
{{- fail (printf "volume.size (%s) is smaller than memory (%s), so the volume could fill up. Raise it, preferably to four times the memory" $size $memory) -}}
{{- end -}}
{{- end -}}
{{- $_ := set $volume "size" $size -}}
{{- $hasVolume = true -}}
{{- end -}}
{{- with $values.volume.storageClassName }}{{ $_ := set $volume "storageClassName" . }}{{ end -}}
{{- with $volume }}{{ $_ := set $servers "storage" . }}{{ end -}}
{{- end -}}
{{- /* The operator gives a new group a volume and a password unless its spec opts out. */ -}}
{{- if not (or $allowsVolume $hasVolume (kindIs "map" $storage.emptyDir)) }}{{ $_ := set $servers "storage" (dict "emptyDir" dict) }}{{ end -}}

{{- with $values.mode -}}
{{- $isCache := eq . "cache" -}}
{{- $config := dict "maxmemory-policy" ($isCache | ternary "allkeys-lru" "noeviction") -}}
{{- if and $hasVolume (not $isCache) }}{{ $_ := set $config "appendonly" "yes" }}{{ end -}}
{{- /* The operator refuses a directive that config and customConfig set differently. */ -}}
{{- range dig "pipeline" "customConfig" list $own }}{{ $_ := unset $config (regexFind "\\S+" . | lower) }}{{ end -}}
{{- with $config }}{{ $_ := set $servers "config" . }}{{ end -}}
{{- end -}}
{{- with $servers }}{{ $_ := set $spec "pipeline" . }}{{ end -}}

{{- with $values.password -}}
{{- if or (hasKey . "enabled") .existingSecret -}}
{{- $isEnabled := dig "enabled" true . -}}
{{- if and $isEnabled $own.noPassword -}}
{{- fail "spec.noPassword is set, but password.enabled is true; set password.enabled to false instead" -}}
{{- else if $isEnabled -}}
{{- $_ := set $spec "auth" (empty .existingSecret | ternary dict (dict "secret" (dict "name" .existingSecret "keys" (list .key)))) -}}
{{- else if .existingSecret -}}
{{- fail "password.existingSecret is set, but password.enabled is false; remove one of them" -}}
{{- else if not (hasKey $own "auth") -}}
{{- $_ := set $spec "noPassword" true -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- if (.Values.tls).enabled }}{{ $_ := set $spec "tls" dict }}{{ end -}}

{{- mergeOverwrite $spec $own | toYaml -}}
{{- end -}}
