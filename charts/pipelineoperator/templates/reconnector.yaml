{{- if (.Values.reconnector).enabled }}
{{- /* `helm upgrade --reuse-values` from a chart without the reconnector supplies none of its defaults. */}}
{{- $values := .Values.reconnector }}
{{- $port := $values.port | default 26390 | int }}
{{- $name := printf "%s-reconnector" (include "pipelineoperator.name" . | trunc 51 | trimSuffix "-") }}
{{- $home := $values.namespace | default .Release.Namespace | quote }}
{{- $selector := dict "app.kubernetes.io/name" "pipelineoperator-reconnector" "app.kubernetes.io/instance" .Release.Name }}
{{- $labels := merge (dict) $selector (include "pipelineoperator.labels" . | fromYaml) | toYaml }}
{{- $watched := include "pipelineoperator.namespaces" . }}
{{- $cluster := ternary "Cluster" "" (empty $watched) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ $home }}
  labels:
    {{- $labels | nindent 4 }}
{{- if .Values.rbac.create }}
{{- range $namespace := splitList "," $watched }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $cluster }}Role
metadata:
  name: {{ $name }}
  {{- if $watched }}
  namespace: {{ $namespace | quote }}
  {{- end }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $cluster }}RoleBinding
metadata:
  name: {{ $name }}
  {{- if $watched }}
  namespace: {{ $namespace | quote }}
  {{- end }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $cluster }}Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $home }}
{{- end }}
{{- end }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}
  namespace: {{ $home }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- toYaml $selector | nindent 6 }}
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 25%
  template:
    metadata:
      labels:
        {{- toYaml $selector | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      # The node's connection tracking table names the pod behind a Service.
      hostNetwork: true
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      nodeSelector:
        {{- dig "nodeSelector" (dict "kubernetes.io/os" "linux") $values | toYaml | nindent 8 }}
      tolerations:
        {{- dig "tolerations" (list (dict "operator" "Exists")) $values | toYaml | nindent 8 }}
      containers:
        - name: reconnector
          image: {{ include "pipelineoperator.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/pipeline-reconnector]
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: PORT
              value: {{ $port | quote }}
            {{- with $watched }}
            - name: WATCH_NAMESPACE
              value: {{ . | quote }}
            {{- end }}
            - name: LOG_LEVEL
              value: {{ .Values.log.level | quote }}
            - name: LOG_FORMAT
              value: {{ .Values.log.format }}
          ports:
            - name: http
              containerPort: {{ $port }}
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            timeoutSeconds: 5
          {{- with $values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            {{- $security := mergeOverwrite (include "pipelineoperator.reconnectorSecurity" . | fromYaml) ($values.securityContext | default dict) }}
            {{- if $security.privileged }}
            {{- $security = omit $security "allowPrivilegeEscalation" }}
            {{- end }}
            {{- toYaml $security | nindent 12 }}
          volumeMounts:
            - name: netns
              mountPath: /netns
              readOnly: true
              mountPropagation: HostToContainer
      volumes:
        - name: netns
          hostPath:
            path: {{ $values.netnsDirectory | default "/var/run/netns" | quote }}
            type: DirectoryOrCreate
{{- if ((.Values.monitoring).podMonitors).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
    {{- with .Values.monitoring.podMonitors.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  namespaceSelector:
    matchNames: [{{ $home }}]
  selector:
    matchLabels:
      {{- toYaml $selector | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      {{- with .Values.monitoring.podMonitors.interval }}
      interval: {{ . }}
      {{- end }}
{{- end }}
{{- end }}

{{- /* Kubernetes grants capabilities only to root. SYS_ADMIN enters the pods' network namespaces, and NET_ADMIN aborts connections. */}}
{{- define "pipelineoperator.reconnectorSecurity" -}}
runAsUser: 0
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
seccompProfile:
  type: RuntimeDefault
capabilities:
  drop: [ALL]
  add: [NET_ADMIN, SYS_ADMIN]
{{- end }}
