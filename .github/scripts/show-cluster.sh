#!/usr/bin/env bash
# Prints what explains a failed test. It continues after errors, because the CRDs or a node may be gone.
set -x
kubectl get nodes,pods,events --all-namespaces --output wide
kubectl describe pipelines,shardedpipelines --all-namespaces
for selector in app.kubernetes.io/name=pipelineoperator{,-reconnector} kubernetes.lol/component=pipeline; do
  kubectl logs --selector "$selector" --all-containers --prefix --ignore-errors --tail 200
done
