apiVersion: v1
kind: Namespace
metadata:
  # kustomization.yaml reads the operator's namespace from here.
  name: pipeline-operator
