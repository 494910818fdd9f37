//! Stock Redis with stock Sentinel in pods: what one gets by hand, with care and the same settings.
//!
//! The same image, the same server settings and the same three nodes as a Pipeline's; Sentinel with
//! down-after 1 s, as Duke's default is. Each process keeps its rewritten configuration on the pod's
//! own volume, so that a restart in place keeps its role. A new pod asks the Sentinels for the master.

use serde_json::{Value, json};

/// Sets `$master` to the address of whom the Sentinels name, once that takes writes; without Sentinels to the first server's.
/// A name would lead to the next pod that has it, while the master still runs. That pod waits for the failover: behind its own
/// predecessor, whom it knows by the `pidfile`, the Sentinels would never find it.
const FIND_MASTER: &str = r#"
ask_sentinels() {
  for attempt in 1 2 3; do
    timeout 1 redis-cli -h sentinel -p 26379 sentinel get-master-addr-by-name mymaster && return
  done
}
find_master() {
  master=stock-0.stock
  while
    set -- $(ask_sentinels)
    master=${1:-$master}
    [ "$master" != "$HOSTNAME.stock" ]
  do
    said=$(printf 'role\nconfig get pidfile\nclient info\n' | timeout 1 redis-cli -h "$master")
    case $said in
      *"/$HOSTNAME.pid"*) ;;
      master*laddr=*)
        master=${said#*laddr=}
        master=${master%%:*}
        return
    esac
    sleep 0.1
  done
}
"#;
/// What a stock server runs.
const SERVER: &str = r#"
if [ ! -f /data/redis.conf ]; then
  find_master
  printf '%s\n' 'port 6379' 'protected-mode no' 'dir /data' "pidfile /data/$HOSTNAME.pid" 'repl-diskless-sync yes' \
    'repl-diskless-sync-delay 0' 'repl-ping-replica-period 1' 'save 900 1 300 10' > /data/redis.conf
  if [ "$master" != "$HOSTNAME.stock" ]; then
    echo "replicaof $master 6379" >> /data/redis.conf
  fi
fi
exec redis-server /data/redis.conf
"#;
/// What a stock Sentinel runs.
const SENTINEL: &str = r#"
if [ ! -f /data/sentinel.conf ]; then
  find_master
  printf '%s\n' 'port 26379' 'protected-mode no' 'dir /data' \
    "sentinel monitor mymaster $master 6379 2" \
    'sentinel down-after-milliseconds mymaster 1000' \
    'sentinel failover-timeout mymaster 10000' \
    'sentinel parallel-syncs mymaster 1' > /data/sentinel.conf
fi
exec redis-server /data/sentinel.conf --sentinel
"#;

/// Servers and Sentinels.
pub(super) fn group() -> String {
    let sentinels = json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": { "name": "sentinel" },
        "spec": {
            "selector": { "app": "sentinel" },
            "ports": [{ "name": "sentinel", "port": 26379 }],
        },
    });
    let [server, sentinel] = [SERVER, SENTINEL].map(|script| [FIND_MASTER, script].concat());
    let pods = stateful_set("sentinel", ("sentinel", 26379), &sentinel);
    [servers(&server), sentinels.to_string(), pods.to_string()].join("\n---\n")
}

/// Three servers `stock-0` to `stock-2` that run a script.
fn servers(script: &str) -> String {
    let names = json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": { "name": "stock" },
        "spec": {
            "clusterIP": "None",
            "publishNotReadyAddresses": true,
            "selector": { "app": "stock" },
            "ports": [{ "name": "redis", "port": 6379 }],
        },
    });
    let pods = stateful_set("stock", ("redis", 6379), script);
    format!("{names}\n---\n{pods}")
}

/// A StatefulSet of one server with an AOF, and its Service. The data is on a PVC of the class `shared`, or in an `emptyDir`.
#[must_use]
pub fn plain_pod(name: &str, has_volume: bool) -> [Value; 2] {
    let script = "exec redis-server --dir /data --appendonly yes --protected-mode no";
    let mut set = stateful_set(name, ("redis", 6379), script);
    set["spec"]["replicas"] = json!(1);
    if has_volume {
        let claim = json!({
            "accessModes": ["ReadWriteOnce"], "storageClassName": "shared", "resources": { "requests": { "storage": "64Mi" } },
        });
        set["spec"]["volumeClaimTemplates"] =
            json!([{ "metadata": { "name": "data" }, "spec": claim }]);
    }
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": { "name": name },
        "spec": { "selector": { "app": name }, "ports": [{ "port": 6379 }] },
    });
    [set, service]
}

/// Three pods that run a script, and are Ready when they listen.
pub(super) fn stateful_set(name: &str, (container, port): (&str, u16), script: &str) -> Value {
    let labels = json!({ "app": name });
    json!({
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": { "name": name },
        "spec": {
            "serviceName": name,
            "replicas": 3,
            "podManagementPolicy": "Parallel",
            "selector": { "matchLabels": labels },
            "template": { "metadata": { "labels": labels }, "spec": {
                "automountServiceAccountToken": false,
                "topologySpreadConstraints": [{
                    "maxSkew": 1,
                    "topologyKey": "kubernetes.io/hostname",
                    "whenUnsatisfiable": "ScheduleAnyway",
                    "labelSelector": { "matchLabels": labels },
                }],
                "securityContext": {
                    "runAsNonRoot": true,
                    "runAsUser": 999,
                    "fsGroup": 999,
                    "seccompProfile": { "type": "RuntimeDefault" },
                },
                "containers": [{
                    "name": container,
                    "image": pipeline_model::api::image::REDIS,
                    "imagePullPolicy": "IfNotPresent",
                    "command": ["sh", "-c"],
                    "args": [script.trim_start()],
                    "readinessProbe": { "tcpSocket": { "port": port }, "periodSeconds": 1 },
                    "securityContext": {
                        "allowPrivilegeEscalation": false,
                        "capabilities": { "drop": ["ALL"] },
                    },
                    "volumeMounts": [{ "name": "data", "mountPath": "/data" }],
                }],
                "volumes": [{ "name": "data", "emptyDir": {} }],
            } },
        },
    })
}
