# An application of the Pipeline in example/pipeline.yaml. It needs only the key `uri` of the binding Secret.
# redis-cli stands in for the application.
apiVersion: batch/v1
kind: Job
metadata:
  name: client
spec:
  template:
    spec:
      restartPolicy: OnFailure
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: client
          image: docker.io/library/redis:7.2.17
          command: [redis-cli, -e, --no-auth-warning, -u, $(REDIS_URL), SET, greeting, hello]
          env:
            - name: REDIS_URL
              valueFrom:
                secretKeyRef:
                  name: pipeline-example-binding
                  key: uri
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
