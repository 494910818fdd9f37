# TLS with a certificate that the operator issues and renews.
#
# Clients use port 6380 for servers and 26379 for Dukes. They must trust the CA in the key `ca.crt`
# of the Secret pipeline-sealed-ca. See docs/tls.md to migrate plaintext clients.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: sealed
spec:
  tls: {}
