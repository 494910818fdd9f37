//! A group of another operator or chart is moved, with its application, by the commands of the guide, as they stand there.

use std::fs;

use anyhow::{Context, Result, ensure};
use integration::{build, image, place, scene::patiently};
use tempfile::TempDir;

use crate::{
    bed::{Bed, SETTLE},
    stories::Group,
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

/// What it leaves: the resource and the password.
const OLD: &str = r#"
apiVersion: v1
kind: Secret
metadata: { name: redis-auth }
stringData: { password: "tea & biscuits" }
---
apiVersion: databases.spotahome.com/v1
kind: RedisFailover
metadata: { name: shop }
spec:
  auth: { secretPath: redis-auth }
  redis: { replicas: 2, image: "docker.io/library/redis:7.0", resources: { requests: { cpu: 10m } } }
  sentinel: { replicas: 3 }
"#;

/// What Bitnami's chart leaves, as far as it is asked for: the password, and a release with values.
const RELEASE: &str = r"
kubectl create secret generic redis-auth --from-literal='password=tea & biscuits'
mkdir redis; echo '{ apiVersion: v2, name: redis, version: 20.0.0 }' > redis/Chart.yaml
helm install shop ./redis --values - << END
architecture: replication
image: { repository: bitnami/redis, tag: '7.0' }
auth: { existingSecret: redis-auth, existingSecretPasswordKey: password }
sentinel: { enabled: true }
commonConfiguration: appendonly yes
replica: { replicaCount: 2, disableCommands: [], persistence: { size: 64Mi } }
END
";

/// Where a group comes from.
struct Origin {
    /// The StatefulSet of its servers, and the Service of its sentinels.
    servers: &'static str,
    sentinels: &'static str,
    /// The variable by which its pods know the password.
    variable: &'static str,
    /// How its applications log in at sentinels.
    login: &'static str,
    /// The guide's command that translates it.
    import: &'static str,
}

const SPOTAHOME: Origin = Origin {
    servers: "rfr-shop",
    sentinels: "rfs-shop",
    variable: "{ name: REDIS_PASSWORD, valueFrom: { secretKeyRef: { name: redis-auth, key: password } } }",
    login: "",
    import: "kubectl get redisfailover shop -o yaml | kubectl pipeline import",
};

const BITNAMI: Origin = Origin {
    servers: "shop-redis-node",
    sentinels: "shop-redis",
    variable: "{ name: REDIS_PASSWORD_FILE, value: /secret/password }",
    login: r#"-a "$p""#,
    import: "helm get values shop --all | kubectl pipeline import --name shop",
};

/// Two servers, a sentinel, and an application that counts visits at whichever master its sentinels name.
const RUNNING: &str = include_str!("migration.yaml");

/// A replica, keys in two databases, one of which runs out some day, and some visits; then the application is stopped.
const FILL: &str = r#"
kubectl rollout status statefulset/SERVERS --timeout=2m
ask() { kubectl exec $1 -c redis -- sh -c 'export REDISCLI_AUTH="$(cat /secret/password)"; '"$2"; }
ask SERVERS-1 "redis-cli REPLICAOF $(kubectl get pod SERVERS-0 -o jsonpath='{.status.podIP}') 6379"
ask SERVERS-0 'for key in $(seq 299); do echo SET key:$key $key; done | redis-cli > /dev/null
    redis-cli SET "with a space" x EX 86400; redis-cli -n 3 SADD leaves green black'
kubectl rollout status deployment/application --timeout=2m
kubectl scale deployment/application --replicas=0
"#;

/// A client that nobody has told, whoever looks for what was copied, and the application at its new address. Ends with the
/// visits that the old master has, and the first one that the application counts then.
const LATE: &str = r#"
old() { kubectl exec SERVERS-0 -c redis -- sh -c 'redis-cli -a "$(cat /secret/password)" '"$1"; }
old 'SET late x'
kubectl pipeline cli shop -- -n 3 SMEMBERS leaves
kubectl set env deployment/application SENTINEL=duke-shop
kubectl scale deployment/application --replicas=1
kubectl rollout status deployment/application --timeout=2m
old 'GET visits'
kubectl exec deployment/application -- head -n 1 /tmp/visits
"#;

impl Origin {
    /// A manifest or a script for a group of this kind.
    fn fill_in(&self, text: &str) -> String {
        let words = [
            ("SERVERS", self.servers),
            ("SENTINELS", self.sentinels),
            ("VARIABLE", self.variable),
            ("LOGIN", self.login),
        ];
        words
            .iter()
            .fold(text.to_owned(), |text, (word, own)| text.replace(word, own))
    }

    /// Starts such a group with its application, and moves both.
    async fn is_moved(&self, group: &Group<'_>) -> Result<()> {
        group.scene.apply(&self.fill_in(RUNNING)).await?;
        typed(group, &self.fill_in(FILL)).await?;
        let page = fs::read_to_string(place::workspace().join(GUIDE))?;
        ensure!(page.contains(self.import) && page.contains(self.servers));
        let steps = commands(&page).replace(SPOTAHOME.import, self.import);
        let printed = typed(group, &steps.replace(SPOTAHOME.servers, self.servers)).await?;
        ensure!(
            printed.contains(&self.fill_in("SERVERS-0 master")),
            "{printed}"
        );
        let copied = printed.lines().filter(|line| line.ends_with(" OK"));
        ensure!(copied.count() == 1, "{printed}");
        for database in ["db0:keys=301,expires=1", "db3:keys=1,expires=0"] {
            ensure!(printed.matches(database).count() == 2, "{printed}");
        }
        let late = typed(group, &self.fill_in(LATE)).await?;
        ensure!(late.contains("NOPERM") && late.contains("green"), "{late}");
        let visits: Vec<u64> = late.lines().filter_map(|line| line.parse().ok()).collect();
        ensure!(
            matches!(visits[..], [before, next] if next == before + 1),
            "{late}"
        );
        Ok(())
    }
}

/// The commands of the guide, one after the other, as one would type them into one shell.
fn commands(page: &str) -> String {
    let blocks = page.split("```console\n").skip(1);
    let blocks = blocks.filter_map(|rest| Some(rest.split_once("```")?.0));
    let lines = blocks.flat_map(str::lines).map(|line| {
        let line = line.strip_prefix("   ").unwrap_or(line);
        line.strip_prefix("$ ").unwrap_or(line)
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Types lines in the group's namespace, where `kubectl pipeline` is installed.
async fn typed(group: &Group<'_>, lines: &str) -> Result<String> {
    let programs = image::operator().await?;
    let (helm, folder) = (build::ensure_helm().await?, TempDir::new()?);
    let script = format!(
        "set -e; export PATH={}:$(dirname {}):$PATH; cd {}; cp $KUBECONFIG config; export KUBECONFIG=$PWD/config\n\
         kubectl config set-context --current --namespace={} > /dev/null\n{lines}",
        programs.display(),
        helm.display(),
        folder.path().display(),
        group.scene.namespace,
    );
    group.bed.shell(&script).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_of_another_operator_is_moved_as_the_guide_says() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("migration").await?);
    group.scene.apply(KIND).await?;
    patiently("the kind is known", SETTLE, async || {
        group.scene.apply(OLD).await
    })
    .await?;
    SPOTAHOME.is_moved(&group).await?;
    bed.kubectl(&["delete", "crd", "redisfailovers.databases.spotahome.com"])
        .await
        .context("the kind is taken away again")?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_of_bitnamis_chart_is_moved_as_the_guide_says() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("migration-chart").await?);
    typed(&group, RELEASE).await?;
    BITNAMI.is_moved(&group).await?;
    group.end().await
}
