# Made by `UPDATE=1 cargo test --test generated`; do not edit.
rules:
  # To learn of Pipelines and of their changes (get, list, watch), and to take away the annotations
  # by which people give orders when they are answered (patch). It changes nothing else of one, and
  # never makes or deletes one.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline]
    verbs: [get, list, watch, patch]
  # To answer in their status.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline/status]
    verbs: [update]
  # To name them as owners of what it makes, on clusters that ask for this permission.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline/finalizers]
    verbs: [update]
  # To see pods come and go; to label them with their roles (patch); to replace those of an old
  # revision (delete).
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  # Where others could take another pod of the group at the same moment, as whoever drains nodes
  # does, the group's disruption budget decides who is first.
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # To make the configuration, the system users and the Services (create), keep them as they should
  # be (patch), notice when somebody changes them (get, list, watch: those with its own label
  # only, and the Secrets that Pipelines name for clients' passwords), and remove what a Pipeline does
  # not need any more (delete).
  - apiGroups: [""]
    resources: [configmaps, secrets, services]
    verbs: [get, list, watch, create, patch, delete]
  # Likewise for the data pods and the Dukes.
  - apiGroups: [apps]
    resources: [statefulsets, deployments]
    verbs: [get, list, watch, create, patch, delete]
  # Likewise for the endpoints of pipeline-<NAME>.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch, create, patch, delete]
  # To write addresses of pods into them on OpenShift, which asks for this permission.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices/restricted]
    verbs: [create]
  # Likewise for the disruption budgets.
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  # Likewise for the network policies.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # Likewise for what cert-manager is to issue, where a Pipeline names an issuer of it.
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [get, list, watch, create, patch, delete]
  # Likewise for what Prometheus' operator is told of a Pipeline that asks for it.
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, prometheusrules]
    verbs: [get, list, watch, create, patch, delete]
  # To know whose volumes may hold data, before a group is given a master that has less (metadata
  # only). Restored volumes carry labels of any kind, so they are found by name.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list, watch]
  # To learn why a StatefulSet's pods are not admitted or a pod does not start, where nothing but
  # events says so; only while pods are missing.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # To know whether the node lives from which a data pod vanished, when a group has lost its master
  # and most of its Dukes: a pod that was removed by force may run on where nobody stops it. Read one
  # by one and only then. Without this rule such groups wait, and say so.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  # To tell what happened (create), and that it happened again (patch).
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
