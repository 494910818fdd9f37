apiVersion: v2
name: pipelineoperator
description: Runs highly available Redis and Valkey replication groups on Kubernetes
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.30.0-0"
keywords:
  - redis
  - valkey
  - sentinel
# What Artifact Hub shows.
annotations:
  artifacthub.io/category: database
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Seamless Upgrades
  artifacthub.io/images: |
    - name: pipelineoperator
      image: docker.io/pipelineoperator/pipelineoperator:0.1.0
  artifacthub.io/crds: |
    - kind: Pipeline
      version: v1
      name: pipeline.kubernetes.lol
      displayName: Pipeline
      description: A group of Redis or Valkey servers with a failover sentinel
    - kind: ShardedPipeline
      version: v1
      name: shardedpipeline.kubernetes.lol
      displayName: ShardedPipeline
      description: A Valkey or Redis cluster in which each shard is a Pipeline
    - kind: PipelineClass
      version: v1
      name: pipelineclass.kubernetes.lol
      displayName: PipelineClass
      description: Defaults and limits that the groups of all namespaces can share
  artifacthub.io/crdsExamples: |
    - apiVersion: kubernetes.lol/v1
      kind: Pipeline
      metadata:
        name: example
      spec: {}
