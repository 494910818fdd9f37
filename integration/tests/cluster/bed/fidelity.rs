//! Checks the cluster's own mechanisms and faults with a plain pod. If one had no effect, other tests would pass and prove less.

use anyhow::{Context as _, Result, ensure};
use integration::{
    cluster::Profile,
    scene::{Scene, patiently},
};
use serde_json::Value;

use super::{Bed, SETTLE};

const POD: &str = "plain";
const NODE: &str = "node-2";
/// The container outlives its server, unless all its processes are killed.
const MANIFEST: &str = r#"
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: plain }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
---
apiVersion: v1
kind: Service
metadata: { name: plain }
spec: { selector: { app: plain }, ports: [{ port: 6379 }], publishNotReadyAddresses: true }
---
apiVersion: v1
kind: Pod
metadata: { name: plain, labels: { app: plain } }
spec:
  nodeSelector: { topology.kubernetes.io/zone: zone-2 }
  securityContext: { runAsNonRoot: true, runAsUser: 999, seccompProfile: { type: RuntimeDefault } }
  volumes: [{ name: data, persistentVolumeClaim: { claimName: plain } }]
  containers:
    - name: server
      image: docker.io/library/redis:7.0
      command: [sh, -c, "redis-server --save '' --protected-mode no; sleep 3600"]
      ports: [{ name: redis, containerPort: 6379 }]
      readinessProbe: { tcpSocket: { port: redis }, periodSeconds: 1, failureThreshold: 1 }
      resources: { limits: { memory: 64Mi } }
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
"#;
const ALLOCATE: &str =
    "local all, mb = {}, string.rep('v', 2^20) for i = 1, 200 do all[i] = mb .. i end";
/// Spins for one to two seconds.
const SPIN: &str =
    "local from = redis.call('TIME')[1] repeat until redis.call('TIME')[1] - from > 1 return 1";

#[tokio::test]
async fn the_profile_and_the_faults_take_effect() -> Result<()> {
    let bed = Bed::alone().await?;
    has_profile(&bed).await?;
    let scene = bed.scene("fidelity").await?;
    // A new namespace has no ServiceAccount at first.
    patiently("the pod is created", SETTLE, async || {
        scene.apply(MANIFEST).await
    })
    .await?;
    becomes(&scene, true, 0).await?;
    let get = async |object: &str, path: &str| {
        let output = format!("--output=jsonpath={{{path}}}");
        bed.kubectl(&["get", object, "-n", &scene.namespace, &output])
            .await
    };
    let volume = format!("pv/{}", get("pvc/plain", ".spec.volumeName").await?);
    let nodes = get(&volume, ".spec.nodeAffinity..values[*]").await?;
    ensure!(nodes == NODE, "the volume is bound to {nodes}");

    let service = get("service/plain", ".spec.clusterIP").await?;
    bed.with_late_probes(&scene, &[POD], async || {
        becomes(&scene, false, 0).await?;
        let ping = ["timeout", "3", "redis-cli", "-e", "-h", &service, "PING"];
        let ping = async || bed.cluster.run_in_node(NODE, &ping).await.map(drop);
        patiently("the Service still reaches the pod", SETTLE, ping).await
    })
    .await?;
    becomes(&scene, true, 0).await?;

    bed.with_starved_node(NODE, 10, async || {
        let before = cpu_seconds(&scene).await?;
        scene.redis(POD, &["EVAL", SPIN, "0"]).await?;
        let used = cpu_seconds(&scene).await? - before;
        ensure!(used < 0.4, "a starved server used {used} s of CPU");
        Ok(())
    })
    .await?;

    let reply = scene.redis(POD, &["EVAL", ALLOCATE, "0"]).await;
    ensure!(reply.is_err(), "the server outgrew its limit: {reply:?}");
    becomes(&scene, true, 1).await?;
    let reason = get("pod/plain", "..lastState.terminated.reason").await?;
    ensure!(reason == "OOMKilled", "the container ended with {reason}");

    bed.kill_container(&scene, POD).await?;
    becomes(&scene, true, 2).await?;
    scene.close().await
}

/// The kubelet runs with the profile's settings, and a request for the other profile is refused.
async fn has_profile(bed: &Bed) -> Result<()> {
    let (other, expected) = if Profile::from_environment()? == Profile::Stock {
        (Profile::Fast, ("5m0s", "1m0s", 40))
    } else {
        (Profile::Stock, ("2s", "-1s", 8))
    };
    ensure!(other.check(bed.cluster.name()).is_err());
    let path = format!("/api/v1/nodes/{NODE}/proxy/configz");
    let config: Value = serde_json::from_str(&bed.kubectl(&["get", "--raw", &path]).await?)?;
    let config = &config["kubeletconfig"];
    let found = (
        // Kubernetes 1.34 omits the default.
        config["crashLoopBackOff"]["maxContainerRestartPeriod"]
            .as_str()
            .unwrap_or("5m0s"),
        config["volumeStatsAggPeriod"].as_str().unwrap_or_default(),
        config["nodeLeaseDurationSeconds"]
            .as_u64()
            .unwrap_or_default(),
    );
    ensure!(found == expected, "{config}");
    Ok(())
}

async fn becomes(scene: &Scene, ready: bool, restarts: i32) -> Result<()> {
    let what = format!("ready is {ready} after {restarts} restarts");
    patiently(&what, SETTLE, async || {
        let pod = scene.pod(POD).await?;
        ensure!((pod.ready, pod.restarts) == (ready, restarts), "{pod:?}");
        Ok(())
    })
    .await
}

async fn cpu_seconds(scene: &Scene) -> Result<f64> {
    let info = scene.redis(POD, &["INFO", "cpu"]).await?;
    let used = info
        .lines()
        .find_map(|line| line.strip_prefix("used_cpu_user:"));
    Ok(used.context("INFO has no CPU time")?.parse()?)
}
