# A server with a PVC, a ConfigMap, and a password file that ends in a newline. Its Service has another port.
apiVersion: v1
kind: Secret
metadata: { name: shop-auth }
stringData: { redis.pw: "tea & biscuits\n" }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: shop }
data:
  redis.conf: |
    dir /data
    appendonly yes
    notify-keyspace-events Ex
    rename-command FLUSHALL ""
    enable-debug-command local
---
apiVersion: v1
kind: Service
metadata: { name: shop }
spec:
  selector: { app: shop }
  ports: [{ port: 7000, targetPort: redis }]
---
apiVersion: v1
kind: Service
metadata: { name: shop-headless }
spec:
  clusterIP: None
  selector: { app: shop }
  ports: [{ port: 6379 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: shop }
spec:
  serviceName: shop-headless
  selector: { matchLabels: { app: shop } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 2Gi } } }
  template:
    metadata: { labels: { app: shop } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 999, fsGroup: 999, seccompProfile: { type: RuntimeDefault } }
      volumes: [{ name: secret, secret: { secretName: shop-auth } }, { name: config, configMap: { name: shop } }]
      containers:
        - name: redis
          image: docker.io/library/redis:7.2.17
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          command: [bash, -c, 'exec redis-server /config/redis.conf --requirepass "`cat /secret/redis.pw`"']
          ports: [{ name: redis, containerPort: 6379 }]
          resources: { limits: { memory: 384Mi } }
          volumeMounts: [{ name: data, mountPath: /data }, { name: secret, mountPath: /secret }, { name: config, mountPath: /config }]
          readinessProbe: { tcpSocket: { port: redis }, periodSeconds: 1 }
          livenessProbe: { tcpSocket: { port: redis }, periodSeconds: 1, initialDelaySeconds: 20 }
