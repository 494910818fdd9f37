#!/usr/bin/env bash
# Checks that the reconnector frees a client without timeouts when the master's node is lost. Needs the installed operator,
# the kubectl plugin on PATH, and three nodes for pods.
#
# The arguments are a command that disconnects the node whose name is appended. The node stays disconnected.
set -euxo pipefail
: "${1:?usage: lost-node.sh COMMAND...}"

kubectl apply -f example/reconnector.yaml
kubectl rollout status --namespace default daemonset/pipelineoperator-reconnector --timeout=5m
kubectl apply -f - << END
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata: { name: lost }
spec: { hardAntiAffinity: true, noPassword: true }
END
kubectl wait pipeline/lost --for=condition=Ready --timeout=5m

# Prints a field of the first data pod with the given role.
pod_field() {
  kubectl get pods --selector "kubernetes.lol/pipeline=lost,kubernetes.lol/role=$1" --output "jsonpath={.items[0].spec.$2}"
}
lost_node=$(pod_field master nodeName)
client_node=$(pod_field replica nodeName)
image=$(kubectl get pipeline lost --output 'jsonpath={.status.image}')
# Cluster DNS may run on the lost node.
address=$(kubectl get service pipeline-lost --output 'jsonpath={.spec.clusterIP}')

# Unlike redis-cli, Bash enables no TCP keepalive, so only an abort ends the read.
client="exec 3<> /dev/tcp/$address/6379 && printf 'BLPOP never 0\r\n' >&3 && ! read -r <&3 &&
  until timeout 2 redis-cli -h $address SET greeting hello | grep -x OK; do sleep 1; done"
kubectl run client --image "$image" --restart Never --overrides "{\"spec\":{\"nodeName\":\"$client_node\"}}" \
  --command -- bash -c "$client"
timeout 120 bash -c 'until kubectl pipeline cli lost -- INFO clients | grep "^blocked_clients:1"; do sleep 1; done'

"$@" "$lost_node"
kubectl wait pod/client --for='jsonpath={.status.phase}=Succeeded' --timeout=3m
