# Three masters in Cluster mode with PVCs, of a version that shards can run too.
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
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
  template:
    metadata: { labels: { app: shop } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 999, fsGroup: 999, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: redis
          image: docker.io/library/redis:8.8
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: data, mountPath: /data }]
          envFrom: [{ secretRef: { name: shop-auth } }]
          command: [bash, -c]
          args: ['exec redis-server --dir /data --cluster-enabled yes --requirepass "$password" --masterauth "$password"']
          readinessProbe: { tcpSocket: { port: 6379 }, periodSeconds: 1 }
