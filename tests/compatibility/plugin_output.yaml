# What the stub API server returns, by the last segment of the path. No real group is in this state: it sets every field that
# the plugin prints. Add fields, and remove none.
demo:
  apiVersion: kubernetes.lol/v1
  kind: Pipeline
  metadata: { name: demo, namespace: shop, uid: "1", generation: 1 }
  spec:
    backup: { store: { claimName: backups } }
  status:
    observedGeneration: 1
    phase: Degraded
    phaseReason: a replica is not in sync
    master: pipeline-demo-0
    masterAddress: 10.0.0.1:6379
    epoch: 2
    lastMaster: { pod: pipeline-demo-0, address: "10.0.0.1:6379" }
    pendingRestart: [pipeline-demo-0]
    waitingFor: [a replica]
    conditions:
      - &condition
        type: ReplicasInSync
        status: "False"
        reason: PodsStuck
        message: no replica is in sync
        observedGeneration: 1
        lastTransitionTime: &time "2027-01-01T00:00:00Z"
      - { <<: *condition, type: BackedUp, reason: BackupOverdue }
    failovers:
      - epoch: 2
        from: pipeline-demo-1
        to: pipeline-demo-0
        kind: Outage
        cause: the master exited
        evidence: its agent reported it
        time: *time
        timings: { detection: 1, agreement: 2, election: 3, selection: 4, promotion: 5 }
        discardedBytes: 6
    nodes:
      - { pod: pipeline-demo-0, revision: "1", sync: { stage: Loading, percent: 40 } }
    external:
      - { service: pipeline-demo-0, target: Pod, pod: pipeline-demo-0, host: shop.example.com, port: 6379, tlsPort: 6380 }
    standby:
      stage: Following
      source: old:6379
      lagSeconds: 1
      lastContact: *time
      history: a1
      fenced: true
      findings: ["Modules: search"]
      position: a1:7
    backup:
      store: backups
      backups: [{ id: 20270101-000000-5f3a, time: *time, sizeBytes: 8 }]
      recoverable: [{ from: *time, to: *time }]
      flushes: [{ command: FLUSHALL, time: *time, position: "a1:9" }]
pipeline:
  metadata: {}
  items:
    - apiVersion: kubernetes.lol/v1
      kind: Pipeline
      metadata: { name: demo, namespace: shop }
      spec:
        maintenance: { autoUpdate: true, window: { schedule: 0 2 * * 6 }, growTo: { memory: 8Gi, storage: 9Gi } }
      status:
        image: redis:7.2.16
        serverVersion: 7.2.16
        conditions: [{ <<: *condition, type: Maintained, reason: UpdateBlocked }]
        maintenance:
          update: { stage: Pending, since: *time, operator: "2", image: "redis:7.2.17" }
          memory: 3Gi
          storage: 4Gi
pods:
  metadata: {}
  items:
    - metadata:
        name: pipeline-demo-0
        uid: "2"
        creationTimestamp: *time
        labels: { kubernetes.lol/component: pipeline, kubernetes.lol/role: master }
      spec: { nodeName: node-1, containers: [{ name: pipeline }] }
      status: { phase: Running }
metrics: |
  duke_agent_memory_used_bytes 85
  duke_agent_maxmemory_bytes 100
  duke_agent_writes_delayed_seconds_total 1.25
events:
  metadata: {}
  items:
    - metadata: { name: demo.1 }
      involvedObject: { uid: "1" }
      type: Normal
      reason: ReplacedPod
      message: pipeline-demo-1 was outdated
      lastTimestamp: *time
