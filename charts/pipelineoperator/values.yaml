# How many replicas of the operator run. One works, the others stand by.
replicas: 2

image:
  repository: docker.io/pipelineoperator/pipelineoperator
  # The chart's appVersion unless given.
  tag: ""
  pullPolicy: IfNotPresent

# Names of Secrets with registry credentials, as [{name: …}]. For the operator's own pods.
imagePullSecrets: []

# The image of the Dukes of Pipelines that name none; the operator's own unless given.
dukeImage: ""

# Look after the Pipelines of the release's own namespace only. Needs no ClusterRole then.
namespaced: false

log:
  # trace, debug, info, warn, error, or target=level,…
  level: info
  # json or text.
  format: json

traces:
  # The OpenTelemetry collector that gets them by OTLP over HTTP, as http://collector.monitoring:4318. None unless given.
  endpoint: ""

# Overrides the name of all objects.
fullnameOverride: ""

serviceAccount:
  # Make one. Otherwise name one that has the permissions.
  create: true
  name: ""
  annotations: {}

rbac:
  # Make the roles and their bindings.
  create: true

metrics:
  # Make a Service that leads to /metrics of all replicas.
  service: true

# Objects for Prometheus' operator and for Grafana. Each needs what it is made for in the cluster.
monitoring:
  podMonitors:
    # Have the operator, all Dukes and all exporters scraped.
    enabled: false
    # As 30s; Prometheus' own unless given.
    interval: ""
    # Further labels, by which Prometheus finds them.
    labels: {}
  alerts:
    # Make a PrometheusRule with the alerts of files/alerts.yaml.
    enabled: false
    labels: {}
    # Where your people read the folder docs/runbooks: each alert links to its page there.
    runbooks: docs/runbooks
  dashboards:
    # Make a ConfigMap with dashboards.
    enabled: false
    # By which Grafana's sidecar finds it.
    labels:
      grafana_dashboard: "1"
    annotations: {}

disruptionBudget:
  # Keep evictions from taking all replicas at once. Made from two replicas on only.
  create: true

networkPolicy:
  # Let nobody connect to the operator's pods, but to read their metrics.
  create: false
  # Who may do that, as the list `from` of a NetworkPolicy; everybody unless given.
  metricsFrom: []

resources:
  requests:
    cpu: 50m
    memory: 64Mi

podLabels: {}
podAnnotations: {}
nodeSelector: {}
# Made elsewhere half a minute after its node was lost, and not after five minutes.
tolerations:
  - key: node.kubernetes.io/not-ready
    operator: Exists
    effect: NoExecute
    tolerationSeconds: 30
  - key: node.kubernetes.io/unreachable
    operator: Exists
    effect: NoExecute
    tolerationSeconds: 30
# Spread over nodes unless given.
affinity: {}
priorityClassName: ""
