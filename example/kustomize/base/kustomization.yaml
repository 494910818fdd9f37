# The contents of example/operator.yaml as a base. See ../overlay for an overlay.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - operator.yaml
