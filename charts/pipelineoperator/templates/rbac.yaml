{{- if .Values.rbac.create }}
{{- $watched := include "pipelineoperator.namespaces" . }}
{{- $cluster := ternary "Cluster" "" (empty $watched) }}
{{- /* An empty string splits into one item, for the ClusterRole. */}}
{{- range $namespace := splitList "," $watched }}
# files/rules.yaml explains each permission.
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $cluster }}Role
metadata:
  name: {{ include "pipelineoperator.name" $ }}
  {{- if $watched }}
  namespace: {{ $namespace | quote }}
  {{- end }}
  labels:
    {{- include "pipelineoperator.labels" $ | nindent 4 }}
{{ $.Files.Get "files/rules.yaml" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $cluster }}RoleBinding
metadata:
  name: {{ include "pipelineoperator.name" $ }}
  {{- if $watched }}
  namespace: {{ $namespace | quote }}
  {{- end }}
  labels:
    {{- include "pipelineoperator.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $cluster }}Role
  name: {{ include "pipelineoperator.name" $ }}
subjects:
  - kind: ServiceAccount
    name: {{ include "pipelineoperator.account" $ }}
    namespace: {{ $.Release.Namespace | quote }}
---
{{- end }}
# Leader election, in the operator's namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "pipelineoperator.name" . }}-lease
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ include "pipelineoperator.name" . }}]
    verbs: [get, list, watch, update]
  {{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
  # Lets the operator's pod run with a fixed UID on OpenShift.
  - apiGroups: [security.openshift.io]
    resources: [securitycontextconstraints]
    resourceNames: [nonroot-v2]
    verbs: [use]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "pipelineoperator.name" . }}-lease
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "pipelineoperator.name" . }}-lease
subjects:
  - kind: ServiceAccount
    name: {{ include "pipelineoperator.account" . }}
    namespace: {{ .Release.Namespace | quote }}
{{- if not $watched }}
---
# Lets the built-in view, edit and admin roles read Pipelines.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "pipelineoperator.name" . }}-view
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [kubernetes.lol]
    resources: [pipeline, pipeline/scale, pipeline/status, shardedpipeline, shardedpipeline/scale, shardedpipeline/status]
    verbs: [get, list, watch]
  # Classes are cluster-scoped, so only a ClusterRoleBinding grants this.
  - apiGroups: [kubernetes.lol]
    resources: [pipelineclass]
    verbs: [get, list, watch]
---
# Lets the built-in edit and admin roles manage Pipelines.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "pipelineoperator.name" . }}-edit
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [kubernetes.lol]
    resources: [pipeline, pipeline/scale, shardedpipeline, shardedpipeline/scale]
    verbs: [create, update, patch, delete, deletecollection]
---
# Lets Service Binding controllers (https://servicebinding.io) find a Pipeline's Secret.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "pipelineoperator.name" . }}-binding
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
    servicebinding.io/controller: "true"
rules:
  - apiGroups: [kubernetes.lol]
    resources: [pipeline, shardedpipeline]
    verbs: [get, list, watch]
{{- else if .Values.rbac.readNodes }}
---
# A Role cannot grant this rule of files/rules.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "pipelineoperator.name" . }}-{{ .Release.Namespace }}-nodes
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "pipelineoperator.name" . }}-{{ .Release.Namespace }}-nodes
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "pipelineoperator.name" . }}-{{ .Release.Namespace }}-nodes
subjects:
  - kind: ServiceAccount
    name: {{ include "pipelineoperator.account" . }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- if or (not $watched) .Values.rbac.readNodes }}
---
# Read the last kubelet heartbeat of a node whose data pod disappeared.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "pipelineoperator.name" . }}-{{ .Release.Namespace }}
  namespace: kube-node-lease
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "pipelineoperator.name" . }}-{{ .Release.Namespace }}
  namespace: kube-node-lease
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "pipelineoperator.name" . }}-{{ .Release.Namespace }}
subjects:
  - kind: ServiceAccount
    name: {{ include "pipelineoperator.account" . }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- end }}
