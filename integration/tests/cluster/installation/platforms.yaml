# Assigns IDs to pods that set none, as OpenShift does, and injects a first container, as a service mesh does.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: { name: platform-pods, labels: { test: platform } }
spec:
  reinvocationPolicy: Never
  matchConstraints:
    namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: platform } }
    resourceRules:
      - { apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods] }
  matchConditions:
    - { name: no-uid, expression: "!has(object.spec.securityContext.runAsUser)" }
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >
          [JSONPatch{op: "add", path: "/spec/securityContext/runAsUser", value: 1000680000},
           JSONPatch{op: "add", path: "/spec/securityContext/fsGroup", value: 1000680000},
           JSONPatch{op: "add", path: "/spec/containers/0", value: {"name": "proxy", "image": "registry.k8s.io/pause:3.10"}},
           JSONPatch{op: "copy", from: "/spec/containers/1/securityContext", path: "/spec/containers/0/securityContext"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: { name: platform-pods, labels: { test: platform } }
spec: { policyName: platform-pods }
---
# Rewrites resource requests in a workload's template, as GKE Autopilot does.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: { name: platform-resources, labels: { test: platform } }
spec:
  reinvocationPolicy: Never
  matchConstraints:
    namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: platform } }
    resourceRules:
      - { apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments] }
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >
          [JSONPatch{op: "add", path: "/spec/template/spec/containers/0/resources/requests", value: {"cpu": "50m", "memory": "52Mi"}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: { name: platform-resources, labels: { test: platform } }
spec: { policyName: platform-resources }
