{{- if .Values.rbac.create }}
{{- $cluster := ternary "" "Cluster" .Values.namespaced }}
# What the operator may do, verb by verb: files/rules.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $cluster }}Role
metadata:
  name: {{ include "pipelineoperator.name" . }}
  {{- if .Values.namespaced }}
  namespace: {{ .Release.Namespace | quote }}
  {{- end }}
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
{{ .Files.Get "files/rules.yaml" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $cluster }}RoleBinding
metadata:
  name: {{ include "pipelineoperator.name" . }}
  {{- if .Values.namespaced }}
  namespace: {{ .Release.Namespace | quote }}
  {{- end }}
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $cluster }}Role
  name: {{ include "pipelineoperator.name" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "pipelineoperator.account" . }}
    namespace: {{ .Release.Namespace | quote }}
---
# To agree which replica works, and to run at all.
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
  # OpenShift lets a pod choose its user only by this.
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
{{- if not .Values.namespaced }}
---
# For controllers that bind applications to services (https://servicebinding.io): they may read which Secret of a
# Pipeline tells that.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "pipelineoperator.name" . }}-binding
  labels:
    {{- include "pipelineoperator.labels" . | nindent 4 }}
    servicebinding.io/controller: "true"
rules:
  - apiGroups: [kubernetes.lol]
    resources: [pipeline]
    verbs: [get, list, watch]
---
# To see when the kubelet has spoken last of a node from which a data pod vanished.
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
