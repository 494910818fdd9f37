apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  selector:
    matchLabels: { app: {{ .Release.Name | quote }} }
  template:
    metadata:
      labels: { app: {{ .Release.Name | quote }} }
    spec:
      terminationGracePeriodSeconds: 1
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: application
          image: {{ .Values.image }}
          command: [sleep, infinity]
          env:
            - name: REDIS_HOST
              value: {{ include "pipeline.host" .Subcharts.redis }}
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef:
                  name: {{ include "pipeline.secretName" .Subcharts.redis }}
                  key: password
          # The pod is ready once it has logged in. Naming the user also works with the empty password of a group that has none.
          startupProbe:
            exec:
              command: [sh, -c, 'redis-cli -e -h "$REDIS_HOST" --user default PING']
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 300
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
