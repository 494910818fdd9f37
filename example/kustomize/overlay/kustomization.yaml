# Installs three operator replicas in their own namespace, from your registry:
#
#   kubectl apply --server-side -k example/kustomize/overlay
#
# Set `newName` to your registry first, or remove `images`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
  - ../base
replicas:
  - name: pipelineoperator
    count: 3
images:
  - name: docker.io/pipelineoperator/pipelineoperator
    newName: registry.example.com/pipelineoperator
replacements:
  # Kustomize's own field `namespace` would move everything, also the role that has to stay in kube-node-lease.
  - source: { kind: Namespace, fieldPath: metadata.name }
    targets:
      - select: { kind: ServiceAccount }
        fieldPaths: [metadata.namespace]
      - select: { kind: Deployment }
        fieldPaths: [metadata.namespace]
      - select: { kind: PodDisruptionBudget }
        fieldPaths: [metadata.namespace]
      - select: { kind: Role, namespace: default }
        fieldPaths: [metadata.namespace]
      - select: { kind: RoleBinding, namespace: default }
        fieldPaths: [metadata.namespace]
      - select: { kind: RoleBinding }
        fieldPaths: [subjects.0.namespace]
      - select: { kind: ClusterRoleBinding }
        fieldPaths: [subjects.0.namespace]
  # Dukes and agents take the operator's image.
  - source: { kind: Deployment, fieldPath: "spec.template.spec.containers.[name=operator].image" }
    targets:
      - select: { kind: Deployment }
        fieldPaths: ["spec.template.spec.containers.[name=operator].env.[name=DUKE_IMAGE].value"]
