//! The migration guide's commands move a Sentinel group while unchanged client libraries write to it.

use std::{collections::HashSet, fs, path::Path, time::Duration};

use anyhow::{Context, Result, ensure};
use integration::{
    build, image, place,
    scene::patiently,
    verify::clients::{self, Client, Write, longest},
};
use tempfile::TempDir;
use tokio::time::Instant;

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, figure, group::CLIENTS},
};

const GUIDE: &str = "docs/migration.md";

/// The kind of spotahome's operator, as far as it is asked for.
const KIND: &str = r"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: redisfailovers.databases.spotahome.com }
spec:
  group: databases.spotahome.com
  names: { kind: RedisFailover, plural: redisfailovers, singular: redisfailover }
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
";

const HANG: Duration = Duration::from_mins(12);
const PASSWORD: &str = "tea & biscuits";

/// Shell functions for the scripts below.
const HELPERS: &str = r#"
ask() { kubectl exec $1 -c redis -- env REDISCLI_AUTH='tea & biscuits' redis-cli "${@:2}"; }
ip() { kubectl get pod $1 -o jsonpath='{.status.podIP}'; }
retry() { for _ in $(seq 300); do eval "$1" > /dev/null && return; sleep 1; done; echo "timed out: $1" >&2; return 1; }
in_sync() { for pod; do retry "ask $pod ROLE | grep -x connected"; done; }
fill() { ask $1 DEBUG POPULATE $2 key $3; ask $1 SET 'with a space' x EX 86400; ask $1 -n 3 SADD leaves green black; }
"#;

/// Does the work of spotahome's operator: it owns the Service, and configures replication and the Sentinels.
const START_SPOTAHOME: &str = r#"
uid=$(kubectl get redisfailover shop -o jsonpath='{.metadata.uid}')
kubectl patch service rfs-shop -p "metadata:
  ownerReferences: [{ apiVersion: databases.spotahome.com/v1, kind: RedisFailover, name: shop, uid: $uid, controller: true }]"
kubectl rollout status statefulset/rfr-shop deployment/rfs-shop --timeout=5m
master=$(ip rfr-shop-0)
ask rfr-shop-0 REPLICAOF NO ONE
fill rfr-shop-0 1000 100
for pod in rfr-shop-{1,2}; do ask $pod REPLICAOF $master 6379; done
in_sync rfr-shop-{1,2}
for pod in $(kubectl get pods -l app.kubernetes.io/component=sentinel -o name); do
  kubectl exec -i $pod -- redis-cli -p 26379 << END
SENTINEL MONITOR mymaster $master 6379 2
SENTINEL SET mymaster auth-pass 'tea & biscuits' down-after-milliseconds 5000 failover-timeout 10000
END
done
"#;

/// Kills the master. Its replicas catch up first, since Sentinel itself would otherwise lose acknowledged writes.
const FAIL_OVER: &str = r#"
offset() { ask $1 INFO replication | sed -n 's/^master_repl_offset:\([0-9]*\).*/\1/p'; }
ask rfr-shop-0 CLIENT PAUSE 600000 WRITE
end=$(offset rfr-shop-0)
retry '[ $(offset rfr-shop-1) -ge $end -a $(offset rfr-shop-2) -ge $end ]'
kubectl delete pod rfr-shop-0 --now
retry '{ master=rfr-shop-1; ask $master ROLE | grep -x master; } || { master=rfr-shop-2; ask $master ROLE | grep -x master; }'
retry "ask rfr-shop-0 REPLICAOF $(ip $master) 6379"
history=$(ask $master INFO replication | sed -n 's/^master_replid:\([0-9a-f]*\).*/\1/p')
kubectl wait pipeline/shop --for=jsonpath={.status.standby.history}=$history --timeout=5m
kubectl wait pipeline/shop --for=jsonpath='{.status.conditions[?(@.type=="Following")].reason}'=AsWanted --timeout=5m
"#;

/// Records a release with the chart's values, and loads 1 GB.
const START_BITNAMI: &str = r"
mkdir redis; echo '{ apiVersion: v2, name: redis, version: 20.0.0 }' > redis/Chart.yaml
helm install shop ./redis --values - << END
architecture: replication
image: { repository: bitnami/redis, tag: '7.0' }
auth: { existingSecret: redis-auth }
sentinel: { enabled: true }
commonConfiguration: appendonly yes
replica: { replicaCount: 2, disableCommands: [], persistence: { size: 4Gi } }
END
kubectl rollout status statefulset/shop-redis-node --timeout=5m
fill shop-redis-node-0 1000000 1000
ask shop-redis-node-1 REPLICAOF $(ask shop-redis-node-0 CONFIG GET replica-announce-ip | tail -n 1) 6379
in_sync shop-redis-node-1
";

/// A kind of deployment to migrate from.
struct Origin {
    /// The Service of its Sentinels.
    service: &'static str,
    sentinel_password: &'static str,
    /// The client libraries that write to it.
    libraries: &'static [&'static str],
    /// The number of keys that its start script creates.
    keys: usize,
    /// What the guide says to type instead of its commands for spotahome's operator.
    changes: &'static [(&'static str, &'static str)],
    /// Runs while the standby follows.
    disturbance: &'static str,
}

const SPOTAHOME: Origin = Origin {
    service: "rfs-shop",
    sentinel_password: "",
    libraries: &["redis-py"],
    keys: 1000,
    changes: &[],
    disturbance: FAIL_OVER,
};

const BITNAMI: Origin = Origin {
    service: "shop-redis",
    sentinel_password: PASSWORD,
    libraries: &["redis-py", "go-redis"],
    keys: 1_000_000,
    changes: &[
        (
            "kubectl get redisfailover shop -o yaml | kubectl pipeline import",
            "helm get values shop --all | kubectl pipeline import --name shop",
        ),
        ("kubectl delete redisfailover shop --cascade=orphan", ""),
        (
            "app.kubernetes.io/name=shop,app.kubernetes.io/part-of=redis-failover",
            "app.kubernetes.io/instance=shop,app.kubernetes.io/name=redis",
        ),
        ("rfs-shop", "shop-redis"),
    ],
    disturbance: "",
};

/// A client library that knows only the old Service.
struct Application {
    library: &'static str,
    client: Client,
    acknowledged: Vec<Write>,
}

impl Origin {
    /// The guide's command blocks.
    fn steps(&self) -> Result<Vec<String>> {
        let mut page = fs::read_to_string(place::workspace().join(GUIDE))?;
        for (old, new) in self.changes {
            ensure!(page.contains(old) && page.contains(new), "{old}: {new}");
            page = page.replace(old, new);
        }
        let blocks = page.split("```console").skip(1);
        let blocks = blocks.filter_map(|rest| Some(rest.split_once("```")?.0));
        Ok(blocks.map(|block| block.replace("\n   $ ", "\n")).collect())
    }

    async fn start_applications(&self, group: &Group<'_>, log: &Path) -> Result<Vec<Application>> {
        let address = format!(
            "{}.{}.svc.cluster.local:26379",
            self.service, group.scene.namespace
        );
        let mut applications = Vec::new();
        for &library in self.libraries {
            let mut env = group.bed.program_on(CLIENTS, "env")?;
            env.env("REDIS_PASSWORD", PASSWORD)
                .env("SENTINEL_PASSWORD", self.sentinel_password);
            let program = clients::program(library).await?;
            let client = program.start(env, &address, format!("write:{library}:"), log)?;
            applications.push(Application {
                library,
                client,
                acknowledged: Vec::new(),
            });
        }
        Ok(applications)
    }

    async fn migrate(&self, group: &Group<'_>) -> Result<()> {
        let (steps, folder) = (self.steps()?, TempDir::new()?);
        let log = folder.path().join("log");
        let mut applications = self.start_applications(group, &log).await?;
        await_writes(&mut applications, &log).await?;
        typed(group, &steps[0].replace("=30m", "=10m")).await?;
        typed(group, self.disturbance).await?;
        await_writes(&mut applications, &log).await?;

        let cut_over = Instant::now();
        let printed = typed(group, &steps[1..].concat()).await?;
        for words in [
            "Checks passed",
            "Ready for the cut-over",
            "Promoted: ",
            "Took over",
        ] {
            ensure!(printed.contains(words), "{printed}");
        }
        await_writes(&mut applications, &log).await?;

        let keys = typed(group, "kubectl pipeline cli shop -- KEYS 'write:*'").await?;
        let keys: HashSet<&str> = keys.lines().collect();
        for Application {
            library,
            acknowledged,
            ..
        } in applications
        {
            let is_lost = |write: &&Write| {
                !keys.contains(format!("write:{library}:{}", write.number).as_str())
            };
            let (lost, total) = (
                acknowledged.iter().filter(is_lost).count(),
                acknowledged.len(),
            );
            let pause = longest(&acknowledged, cut_over)
                .unwrap_or_default()
                .as_millis();
            figure(
                &format!("migration from {}, {library}", self.service),
                format!("write pause {pause} ms, {lost} of {total} acknowledged writes lost"),
            );
            ensure!(lost == 0, "{library} lost {lost} writes");
        }
        self.check_result(group).await
    }

    /// The old data is there, `promote` can be repeated, and the Pipeline owns the Service without `spec.standby`.
    async fn check_result(&self, group: &Group<'_>) -> Result<()> {
        let Self { service, keys, .. } = self;
        let script = format!(
            r#"set -x
            [ $(kubectl pipeline cli shop -- KEYS 'key:*' | wc -l) = {keys} ]
            [ $(kubectl pipeline cli shop -- TTL 'with a space') -gt 0 ]
            [ $(kubectl pipeline cli shop -- -n 3 SCARD leaves) = 2 ]
            kubectl wait service/{service} --for=jsonpath='{{.metadata.ownerReferences[0].kind}}'=Pipeline --timeout=2m
            kubectl pipeline promote shop --service {service}=Discovery
            kubectl patch pipeline shop --type=merge -p '{{"spec":{{"standby":null}}}}'
            kubectl wait pipeline/shop --for=condition=Ready --timeout=5m"#
        );
        typed(group, &script).await.map(drop)
    }
}

/// Waits until every application writes, and collects what was acknowledged.
async fn await_writes(applications: &mut [Application], log: &Path) -> Result<()> {
    for application in applications {
        let (writes, is_writing) = application.client.writes(Instant::now(), 20, SETTLE).await;
        ensure!(
            is_writing,
            "{} cannot write: {:?}",
            application.library,
            fs::read_to_string(log)?.lines().next_back()
        );
        // Each batch starts with the last write of the one before.
        application.acknowledged.pop();
        application.acknowledged.extend(writes);
    }
    Ok(())
}

/// Types lines in the group's namespace, where `kubectl pipeline` is installed.
async fn typed(group: &Group<'_>, lines: &str) -> Result<String> {
    let programs = image::operator().await?;
    let (helm, folder) = (build::ensure_helm().await?, TempDir::new()?);
    let script = format!(
        "set -e; export PATH={}:$(dirname {}):$PATH; cd {}; cp $KUBECONFIG config; export KUBECONFIG=$PWD/config\n\
         kubectl config set-context --current --namespace={} > /dev/null{HELPERS}{lines}",
        programs.display(),
        helm.display(),
        folder.path().display(),
        group.scene.namespace,
    );
    let output = tokio::time::timeout(HANG, group.bed.shell(&script)).await;
    output.with_context(|| format!("timed out: {lines}"))?
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_of_another_operator_is_moved_as_the_guide_says() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("migration").await?);
    group.scene.apply(KIND).await?;
    patiently("the kind is known", SETTLE, async || {
        group
            .scene
            .apply(include_str!("migration/spotahome.yaml"))
            .await
    })
    .await?;
    typed(&group, START_SPOTAHOME).await?;
    SPOTAHOME.migrate(&group).await?;
    bed.kubectl(&["delete", "crd", "redisfailovers.databases.spotahome.com"])
        .await
        .context("the kind is taken away again")?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_of_bitnamis_chart_is_moved_as_the_guide_says() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("migration-chart").await?);
    group
        .scene
        .apply(include_str!("migration/bitnami.yaml"))
        .await?;
    typed(&group, START_BITNAMI).await?;
    BITNAMI.migrate(&group).await?;
    group.end().await
}
