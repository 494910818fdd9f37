# Number of operator replicas. One is the leader; the others are standbys.
replicas: 2

image:
  repository: docker.io/pipelineoperator/pipelineoperator
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent

# Pull secrets of the operator's pods, as [{name: …}]. Pipelines set their own.
imagePullSecrets: []

# Image of the agents, and the default image of the Dukes. Defaults to the operator's image.
dukeImage: ""

# Default server image of new Pipelines, for registry mirrors. Existing Pipelines keep theirs.
# Defaults to docker.io/library/redis:7.2.17.
redisImage: ""

# Default exporter image. Defaults to docker.io/oliver006/redis_exporter:v1.86.0.
exporterImage: ""

# Automatic updates of the Pipelines that set spec.maintenance.autoUpdate.
updates:
  # How many groups may update at once. 0 starts no more updates.
  maxConcurrent: 1
  # How long an updated group must stay Ready before the next starts, and how long a new pod may fail to start.
  settleSeconds: 300
  # Server patch releases to apply besides the default images, such as docker.io/library/redis:7.4.9.
  patchImages: []

# A DaemonSet that aborts the connections to a lost pod, so that clients without timeouts reconnect.
# It runs as root in the host's network, with CAP_SYS_ADMIN and CAP_NET_ADMIN. See docs/lost-node.md.
reconnector:
  enabled: false
  # A namespace that admits privileged pods, such as kube-system. Defaults to the release's namespace.
  namespace: ""
  # The port on each node that serves /readyz and /metrics.
  port: 26390
  # Where the container runtime mounts the network namespaces of pods. Docker uses /run/docker/netns.
  netnsDirectory: /var/run/netns
  resources:
    requests:
      cpu: 10m
      memory: 16Mi
  # It must run on every node that runs clients.
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
    - operator: Exists
  priorityClassName: ""
  # Merged into the container's securityContext, for example to set seLinuxOptions.
  securityContext: {}

# Watch only the release's namespace. No ClusterRole is created.
namespaced: false

# Watch only these namespaces, which must exist. Each gets a Role instead of the ClusterRole.
watchNamespaces: []

log:
  # trace, debug, info, warn, error, or target=level,…
  level: info
  # json or text.
  format: json

traces:
  # OTLP/HTTP endpoint, such as http://collector.monitoring:4318. Empty disables tracing.
  endpoint: ""

# Overrides the name of all objects.
fullnameOverride: ""

serviceAccount:
  # Create a ServiceAccount. If false, set `name` to an existing one.
  create: true
  name: ""
  annotations: {}

rbac:
  # Create the roles and role bindings.
  create: true
  # With namespaced or watchNamespaces, also let the operator read Nodes and their Leases. It then
  # recovers a group whose master and Dukes were force-deleted without asking you.
  readNodes: false

metrics:
  # Create a Service for /metrics of all replicas.
  service: true

# These need the Prometheus Operator, or Grafana's dashboard sidecar.
monitoring:
  podMonitors:
    # Create PodMonitors for the operator and all groups.
    enabled: false
    # Scrape interval, such as 30s. Defaults to the global Prometheus interval.
    interval: ""
    # Labels that match the podMonitorSelector of your Prometheus.
    labels: {}
  alerts:
    # Create a PrometheusRule from files/alerts.yaml.
    enabled: false
    labels: {}
    # Base URL of your copy of docs/runbooks. Each alert links to its page there.
    runbooks: docs/runbooks
  dashboards:
    # Create a ConfigMap with Grafana dashboards.
    enabled: false
    # Labels that Grafana's sidecar selects.
    labels:
      grafana_dashboard: "1"
    annotations: {}

disruptionBudget:
  # Create a PodDisruptionBudget for the operator, if it has two or more replicas.
  create: true

networkPolicy:
  # Create a NetworkPolicy that admits only metrics scrapes to the operator's pods.
  create: false
  # Peers that may scrape, as a NetworkPolicy `from` list. Empty allows all.
  metricsFrom: []

resources:
  requests:
    cpu: 50m
    memory: 64Mi

podLabels: {}
podAnnotations: {}
nodeSelector: {}
# Reschedule 30 seconds after a node failure instead of five minutes.
tolerations:
  - key: node.kubernetes.io/not-ready
    operator: Exists
    effect: NoExecute
    tolerationSeconds: 30
  - key: node.kubernetes.io/unreachable
    operator: Exists
    effect: NoExecute
    tolerationSeconds: 30
# If empty, replicas are spread across nodes.
affinity: {}
priorityClassName: ""
