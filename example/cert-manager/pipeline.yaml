# TLS with a certificate from cert-manager, which must be installed. The first three objects create
# a CA; omit them if you have an Issuer.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: itself
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: corporate
spec:
  isCA: true
  commonName: corporate
  duration: 87600h
  secretName: corporate
  issuerRef:
    name: itself
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: corporate
spec:
  ca:
    secretName: corporate
---
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: demo
spec:
  tls:
    issuerRef:
      name: corporate
