# Three Valkey pods with Sentinel sidecars. The user default is off, and the pods know only the hash of one password.
apiVersion: v1
kind: Secret
metadata: { name: shop-users }
stringData: { admin: of-admins, app: of-the-app }
---
apiVersion: v1
kind: Secret
metadata: { name: reports }
stringData: { password: of-reports }
---
apiVersion: v1
kind: Service
metadata: { name: shop }
spec:
  selector: { app: shop }
  ports: [{ name: sentinel, port: 26379 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: shop-node }
spec:
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: shop } }
  template:
    metadata: { labels: { app: shop } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 999, seccompProfile: { type: RuntimeDefault } }
      volumes: [{ name: users, secret: { secretName: shop-users } }, { name: tmp, emptyDir: {} }]
      containers:
        - name: valkey
          image: docker.io/valkey/valkey:8.1
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: users, mountPath: /users }, { name: tmp, mountPath: /tmp }]
          command: [bash, -c]
          args:
            - |
              cat > /tmp/users.acl << END
              user default off
              user admin on >`cat /users/admin` ~* &* +@all
              user app on >`cat /users/app` ~write:* +@all -@dangerous
              user reports on #41571883870bdf3e1a20a900f74d259edca0ccc44f8fb6f8069f9908c6626e21 %R~* +@read
              END
              exec valkey-server --dir /tmp --aclfile /tmp/users.acl --enable-debug-command local \
                --primaryuser admin --primaryauth `cat /users/admin`
          readinessProbe: { tcpSocket: { port: 6379 }, periodSeconds: 1 }
        - name: sentinel
          image: docker.io/valkey/valkey:8.1
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: tmp, mountPath: /tmp }]
          command: [bash, -c, "echo protected-mode no > /tmp/sentinel.conf; exec valkey-server /tmp/sentinel.conf --sentinel"]
          readinessProbe: { tcpSocket: { port: 26379 }, periodSeconds: 1 }
