# Made by `UPDATE=1 cargo test --test generated`; do not edit.
rules:
  # Watch Pipelines, and remove request annotations once they are handled (patch).
  - apiGroups: [kubernetes.lol]
    resources: [pipeline]
    verbs: [get, list, watch, patch]
  # Create and delete the shards of ShardedPipelines.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline]
    verbs: [create, delete]
  # Watch ShardedPipelines, and remove their request annotations (patch).
  - apiGroups: [kubernetes.lol]
    resources: [shardedpipeline]
    verbs: [get, list, watch, patch]
  # Watch PipelineClasses. An operator that watches only some namespaces does not use them.
  - apiGroups: [kubernetes.lol]
    resources: [pipelineclass]
    verbs: [get, list, watch]
  # Report status.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline/status, pipelineclass/status, shardedpipeline/status]
    verbs: [update]
  # Set owner references on clusters that enforce this permission.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline/finalizers, shardedpipeline/finalizers]
    verbs: [update]
  # Watch pods, label their roles (patch) and replace them in rolling updates (delete).
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  # Evict pods, so that the disruption budget arbitrates between rolling updates and node drains.
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # Check in a dry run that a pod's successor would be admitted. The operator creates no pod or PVC itself,
  # and its StatefulSets can create both anyway. Without these two rules, updates proceed unchecked.
  - apiGroups: [""]
    resources: [pods, persistentvolumeclaims]
    verbs: [create]
  - apiGroups: [""]
    resources: [resourcequotas]
    verbs: [list]
  # Change the CPU and memory of running pods.
  - apiGroups: [""]
    resources: [pods/resize]
    verbs: [patch]
  # Manage each group's configuration, credentials and Services. The operator watches only objects
  # with its own label and the Secrets that Pipelines refer to.
  - apiGroups: [""]
    resources: [configmaps, secrets, services]
    verbs: [get, list, watch, create, patch, delete]
  # Manage the data pods and the Dukes.
  - apiGroups: [apps]
    resources: [statefulsets, deployments]
    verbs: [get, list, watch, create, patch, delete]
  # Manage the endpoints of pipeline-<NAME>.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch, create, patch, delete]
  # OpenShift requires this to write pod addresses into EndpointSlices.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices/restricted]
    verbs: [create]
  # Manage disruption budgets.
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  # For spec.backup.
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [get, list, watch, create, patch, delete]
  # For spec.networking.networkPolicy.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # For spec.tls.issuerRef.
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [get, list, watch, create, patch, delete]
  # For spec.monitoring.
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, prometheusrules]
    verbs: [get, list, watch, create, patch, delete]
  # Find volumes that may hold newer data before choosing a master, expand them (patch) and move them
  # to another class (delete). PVCs are matched by name, because restored ones can have any labels.
  # A shard's PVCs also store the slot map (patch), and are deleted once a scale-in has drained it.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list, watch, patch, delete]
  # Explain why pods are not admitted or do not start. Read only while pods are missing.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # After the loss of the master and most Dukes, check whether a force-deleted pod may still be
  # running on its node. Without this rule, such groups wait and report why.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  # Record events.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
