# A server without a volume, whose password is an argument from the environment.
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
apiVersion: v1
kind: Service
metadata: { name: other-port }
spec:
  selector: { app: shop }
  ports: [{ port: 80 }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: shop }
spec:
  selector: { matchLabels: { app: shop } }
  template:
    metadata: { labels: { app: shop } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 999, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: redis
          image: docker.io/library/redis:7.2.17
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          command: [redis-server, --requirepass, $(PASSWORD), --enable-debug-command, local]
          env: [{ name: PASSWORD, valueFrom: { secretKeyRef: { name: shop-auth, key: password } } }]
          readinessProbe: { tcpSocket: { port: 6379 }, periodSeconds: 1 }
