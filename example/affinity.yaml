# Scheduling: separate nodes for pods of the same kind, Linux nodes only, and a preference for nodes
# that run a labeled pod. Needs one node per data pod.
#
# Fields directly under spec apply to all pods; `pipeline` and `duke` can override them.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: placed
spec:
  hardAntiAffinity: true
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - key: kubernetes.io/os
              operator: In
              values: [linux]
  tolerations:
    - key: example.com/database
      operator: Exists
      effect: NoSchedule
  pipeline:
    affinity:
      podAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 10
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  example.com/near: "yes"
