#!/usr/bin/env bash
# Runs official server images under the installed operator. Needs the kubectl plugin on PATH.
set -euxo pipefail

# Creates the Pipeline NAME with the given spec.pipeline, and checks that a key outlasts a crash of the master.
# Further arguments are the command that writes the key.
fail_over() {
  local name=$1 pipeline=$2
  shift 2
  kubectl apply -f - << END
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata: { name: $name }
spec:
  pipeline: $pipeline
END
  kubectl wait "pipeline/$name" --for=condition=Ready --timeout=5m
  test "$(kubectl pipeline cli "$name" -- "$@")" = OK
  kubectl pipeline drill "$name" --yes
  test "$(kubectl pipeline cli "$name" -- EXISTS greeting)" = 1
  kubectl delete pipeline "$name" --timeout=5m
}

fail_over valkey '{ image: "docker.io/valkey/valkey:9.1.5" }' SET greeting hello
fail_over valkey-alpine '{ image: "docker.io/valkey/valkey:9.1.5-alpine" }' SET greeting hello
fail_over redis-alpine '{ image: "docker.io/library/redis:7.2.17-alpine" }' SET greeting hello
fail_over redis-modules '{ image: "docker.io/library/redis:8.8.3", modules: { bundled: true } }' JSON.SET greeting . '"hello"'

# The default image of shards, in cluster mode.
kubectl apply -f example/sharded/pipeline.yaml
kubectl wait -f example/sharded/pipeline.yaml --for=condition=Ready --timeout=10m
kubectl delete -f example/sharded/pipeline.yaml --timeout=5m
