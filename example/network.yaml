# NetworkPolicies that admit only pods labeled `app: shop` in this namespace, the group's own pods
# and the operator. The network plugin must enforce them. The Dukes also require the password.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: secluded
spec:
  auth:
    discovery: Password
  networking:
    networkPolicy:
      enabled: true
      clients:
        - podSelector:
            matchLabels:
              app: shop
