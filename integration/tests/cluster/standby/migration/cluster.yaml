# Three masters in Cluster mode, which serve only TLS on port 6379. The test creates the Secret shop-crt.
apiVersion: v1
kind: Secret
metadata: { name: shop-auth }
stringData: { password: "tea & biscuits" }
---
apiVersion: v1
kind: Service
metadata: { name: shop }
spec:
  selector: { app: shop }
  ports: [{ port: 6379 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: shop }
spec:
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: shop } }
  template:
    metadata: { labels: { app: shop } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 999, seccompProfile: { type: RuntimeDefault } }
      volumes: [{ name: tls, secret: { secretName: shop-crt } }, { name: tmp, emptyDir: {} }]
      containers:
        - name: redis
          image: docker.io/library/redis:7.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: tls, mountPath: /tls }, { name: tmp, mountPath: /tmp }]
          envFrom: [{ secretRef: { name: shop-auth } }]
          command: [bash, -c]
          args:
            - >
              exec redis-server --dir /tmp --cluster-enabled yes --requirepass "$password" --masterauth "$password"
              --port 0 --tls-port 6379 --tls-cluster yes --tls-replication yes --tls-auth-clients no
              --tls-cert-file /tls/tls.crt --tls-key-file /tls/tls.key --tls-ca-cert-file /tls/ca.crt
          readinessProbe: { tcpSocket: { port: 6379 }, periodSeconds: 1 }
