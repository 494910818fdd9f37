# The layout of Bitnami's chart: Sentinel sidecars, which require the password and know the servers by host name.
apiVersion: v1
kind: Secret
metadata: { name: redis-auth }
stringData: { redis-password: "tea & biscuits" }
---
apiVersion: v1
kind: Service
metadata: { name: shop-redis-headless }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/instance: shop, app.kubernetes.io/name: redis }
  ports: [{ name: tcp-redis, port: 6379 }]
---
apiVersion: v1
kind: Service
metadata:
  name: shop-redis
  labels: { app.kubernetes.io/managed-by: Helm }
spec:
  selector: { app.kubernetes.io/instance: shop, app.kubernetes.io/name: redis }
  ports: [{ name: tcp-redis, port: 6379 }, { name: tcp-sentinel, port: 26379 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop-redis-node
  labels: &labels { app.kubernetes.io/instance: shop, app.kubernetes.io/name: redis, app.kubernetes.io/component: node }
spec:
  replicas: 2
  selector: { matchLabels: *labels }
  serviceName: shop-redis-headless
  template:
    metadata: { labels: *labels }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 999, seccompProfile: { type: RuntimeDefault } }
      volumes: [{ name: secret, secret: { secretName: redis-auth } }, { name: tmp, emptyDir: {} }]
      containers:
        - name: redis
          image: docker.io/library/redis:7.0
          securityContext: &restricted { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: &mounts [{ name: secret, mountPath: /secret }, { name: tmp, mountPath: /tmp }]
          env: &env
            - { name: REDIS_PASSWORD_FILE, value: /secret/redis-password }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: DOMAIN, value: shop-redis-headless.$(NAMESPACE).svc.cluster.local }
          command: [bash, -c]
          args:
            # Without compression, the whole gigabyte passes through the link.
            - >
              p=`cat $REDIS_PASSWORD_FILE`;
              exec redis-server --dir /tmp --save "" --rdbcompression no --repl-diskless-load on-empty-db --enable-debug-command local
              --requirepass "$p" --masterauth "$p" --replica-announce-ip $HOSTNAME.$DOMAIN
          readinessProbe: { tcpSocket: { port: 6379 }, periodSeconds: 1 }
        - name: sentinel
          image: docker.io/library/redis:7.0
          securityContext: *restricted
          volumeMounts: *mounts
          env: *env
          command: [bash, -c]
          args:
            - |
              p=`cat $REDIS_PASSWORD_FILE`
              until redis-cli -h shop-redis-node-0.$DOMAIN PING; do sleep 1; done
              cat > /tmp/sentinel.conf << END
              requirepass '$p'
              sentinel resolve-hostnames yes
              sentinel announce-hostnames yes
              sentinel announce-ip $HOSTNAME.$DOMAIN
              sentinel monitor mymaster shop-redis-node-0.$DOMAIN 6379 2
              sentinel auth-pass mymaster '$p'
              sentinel down-after-milliseconds mymaster 60000
              END
              exec redis-server /tmp/sentinel.conf --sentinel
          readinessProbe: { tcpSocket: { port: 26379 }, periodSeconds: 1 }
