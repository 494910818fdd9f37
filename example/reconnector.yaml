# The reconnector, for all Pipelines. When a node is lost, it aborts the connections that lead to that
# node's data pods and Dukes, so that clients without timeouts reconnect. See docs/lost-node.md.
#
# Its namespace must admit privileged pods. docs/security.md lists what it can do.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: pipelineoperator-reconnector
  namespace: default
  labels:
    app.kubernetes.io/name: pipelineoperator-reconnector
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: pipelineoperator-reconnector
  labels:
    app.kubernetes.io/name: pipelineoperator-reconnector
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: pipelineoperator-reconnector
  labels:
    app.kubernetes.io/name: pipelineoperator-reconnector
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: pipelineoperator-reconnector
subjects:
  - kind: ServiceAccount
    name: pipelineoperator-reconnector
    namespace: default
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: pipelineoperator-reconnector
  namespace: default
  labels:
    app.kubernetes.io/name: pipelineoperator-reconnector
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: pipelineoperator-reconnector
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 25%
  template:
    metadata:
      labels:
        app.kubernetes.io/name: pipelineoperator-reconnector
    spec:
      serviceAccountName: pipelineoperator-reconnector
      enableServiceLinks: false
      # The node's connection tracking table names the pod behind a Service.
      hostNetwork: true
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      containers:
        - name: reconnector
          image: docker.io/pipelineoperator/pipelineoperator:0.1.0
          imagePullPolicy: IfNotPresent
          command: [/pipeline-reconnector]
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: PORT
              value: "26390"
          ports:
            - name: http
              containerPort: 26390
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
          securityContext:
            # Kubernetes grants capabilities only to root.
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            seccompProfile:
              type: RuntimeDefault
            capabilities:
              drop: [ALL]
              # SYS_ADMIN enters the pods' network namespaces, and NET_ADMIN aborts connections.
              add: [NET_ADMIN, SYS_ADMIN]
          volumeMounts:
            - name: netns
              mountPath: /netns
              readOnly: true
              mountPropagation: HostToContainer
      volumes:
        # Where containerd and CRI-O mount the network namespaces of pods. Docker uses /run/docker/netns.
        - name: netns
          hostPath:
            path: /var/run/netns
            type: DirectoryOrCreate
