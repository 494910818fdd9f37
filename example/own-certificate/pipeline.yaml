# TLS with your own certificate. docs/tls.md lists the DNS names that it needs.
#
#   kubectl create secret generic certificate --from-file=tls.crt --from-file=tls.key --from-file=ca.crt
#
# To renew it or change the CA, update the Secret. No pod restarts.
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: demo
spec:
  tls:
    secretName: certificate
    # Verifies client certificates against the CA if presented. Require makes them mandatory.
    clientAuth: Optional
    # Remove once all clients use TLS.
    plaintext: Allowed
