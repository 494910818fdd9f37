# The layout of spotahome's operator: separate Sentinel pods, which know the servers by IP.
apiVersion: databases.spotahome.com/v1
kind: RedisFailover
metadata: { name: shop }
spec:
  auth: { secretPath: redis-auth }
  redis: { replicas: 3, image: "docker.io/library/redis:7.0", resources: { requests: { cpu: 10m } } }
  sentinel: { replicas: 3 }
---
apiVersion: v1
kind: Secret
metadata: { name: redis-auth }
stringData: { password: "tea & biscuits" }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rfr-shop
  labels: &labels { app.kubernetes.io/name: shop, app.kubernetes.io/part-of: redis-failover, app.kubernetes.io/component: redis }
spec:
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: *labels }
  serviceName: rfr-shop
  template:
    metadata: { labels: *labels }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 999, seccompProfile: { type: RuntimeDefault } }
      volumes: [{ name: tmp, emptyDir: {} }]
      containers:
        - name: redis
          image: docker.io/library/redis:7.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: tmp, mountPath: /tmp }]
          command: [bash, -c]
          args:
            - >
              exec redis-server --dir /tmp --replicaof 127.0.0.1 6379 --repl-diskless-sync no --enable-debug-command local
              --requirepass "$REDIS_PASSWORD" --masterauth "$REDIS_PASSWORD"
          env: [{ name: REDIS_PASSWORD, valueFrom: { secretKeyRef: { name: redis-auth, key: password } } }]
          readinessProbe: { tcpSocket: { port: 6379 }, periodSeconds: 1 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rfs-shop
  labels: &labels { app.kubernetes.io/name: shop, app.kubernetes.io/part-of: redis-failover, app.kubernetes.io/component: sentinel }
spec:
  replicas: 3
  selector: { matchLabels: *labels }
  template:
    metadata: { labels: *labels }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 999, seccompProfile: { type: RuntimeDefault } }
      volumes: [{ name: tmp, emptyDir: {} }]
      containers:
        - name: sentinel
          image: docker.io/library/redis:7.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: tmp, mountPath: /tmp }]
          command: [bash, -c, "echo protected-mode no > /tmp/sentinel.conf; exec redis-server /tmp/sentinel.conf --sentinel"]
          readinessProbe: { tcpSocket: { port: 26379 }, periodSeconds: 1 }
---
apiVersion: v1
kind: Service
metadata: { name: rfs-shop }
spec:
  selector: { app.kubernetes.io/name: shop, app.kubernetes.io/part-of: redis-failover, app.kubernetes.io/component: sentinel }
  ports: [{ name: sentinel, port: 26379 }]
