//! The group's own users have the rights that they need, and no others.
//!
//! Running servers take all rights from them, and give each back when somebody was refused for want of it. Meanwhile the
//! group goes through everything that these users are there for. In the end they have just what they were rendered with:
//! a right that is taken out of that is asked for in vain, and one that is added is never asked for.

use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard, PoisonError},
};

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use integration::{
    audit::acl_log::{self, Grant},
    scene::{PodView, patiently},
};
use k8s_openapi::api::core::v1::Secret;
use kube::{
    Api,
    api::{Patch, PatchParams},
};
use pipeline_model::{api::access, render::tls::SOCKET};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::Group,
};

/// The Secret with the file of users.
const SECRET: &str = "pipeline-demo-users";
/// How the test's own user logs in.
const AUDITOR: [&str; 5] = ["--user", "auditor", "--pass", "audit", "--no-auth-warning"];

/// Servers whose users have what they were seen to need.
struct Audit<'a> {
    group: &'a Group<'a>,
    pods: Vec<PodView>,
    rendered: BTreeSet<Grant>,
    needed: Mutex<BTreeSet<Grant>>,
}

fn spec(policy: &str, users: &Value) -> Value {
    json!({
        "tls": { "plaintext": "Allowed" },
        "auth": { "users": users },
        "pipeline": { "exporter": { "enabled": true }, "customConfig": [format!("maxmemory-policy {policy}")] },
    })
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn each_right_of_the_groups_own_users_is_needed_and_none_is_lacking() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::begin(&bed, "rights", &spec("noeviction", &json!([]))).await?;
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "app" }, "stringData": { "password": "tea" } });
    group.scene.apply(&secret.to_string()).await?;
    group.scene.ready("demo", SETTLE).await?;
    let audit = Audit::begin(&group).await?;
    tokio::select! {
        failed = audit.keep_giving_back() => failed?,
        lived = audit.live() => lived?,
    }
    audit.give_back().await?;
    let mut needed = audit.needed().clone();
    // Backups and the overload guards use these rights. The operator grants them again before they can be missed.
    let users = ["agent", "duke", "operator", "replica"];
    let restored = [
        ("replica", "info"),
        ("agent", "script|flush"),
        ("agent", "bgsave"),
        ("agent", "bgrewriteaof"),
        ("agent", "memory|purge"),
        ("duke", "bgsave"),
    ];
    let restored = users
        .map(|user| (user, "client|no-evict"))
        .into_iter()
        .chain(restored);
    needed.extend(restored.map(|(user, command)| (user.to_owned(), command.to_owned())));
    let unused: Vec<_> = audit.rendered.difference(&needed).collect();
    ensure!(unused.is_empty(), "nobody needs {unused:?}");
    audit.ask_all(&["ACL", "LOG", "RESET"]).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_story_fails_if_one_of_the_groups_own_users_was_refused_a_command() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::begin(&bed, "refusal", &json!({ "tls": {} })).await?;
    group.scene.ready("demo", SETTLE).await?;
    let scene = group.scene.clone();
    let words = ["-s", SOCKET, "DBSIZE"];
    drop(bed.as_operator(&scene, "pipeline-demo-1", &words).await);
    let failure = group.end().await.err().context("it ended well")?;
    let is_named = format!("{failure:#}").contains(r#"{("operator", "dbsize")}"#);
    ensure!(is_named, "{failure:#}");
    scene.close().await
}

/// The audit sees `SYNC` only because replicas fall back on it. This is what it is granted for.
#[tokio::test(flavor = "multi_thread")]
async fn replicas_of_valkey_may_take_their_copy_by_a_second_connection() -> Result<()> {
    let bed = Bed::get().await?;
    let spec = json!({ "pipeline": {
        "image": "docker.io/valkey/valkey:8.1",
        "customConfig": ["dual-channel-replication-enabled yes"],
    } });
    let group = Group::whole(&bed, "dual-channel", &spec).await?;
    group.end().await
}

impl<'a> Audit<'a> {
    /// Takes all rights away.
    async fn begin(group: &'a Group<'a>) -> Result<Self> {
        let file = users_file(group).await?;
        let own = file.lines().filter_map(access::user);
        let own = own.filter(|(user, _)| *user != access::CLIENT_USER);
        let grants = own.flat_map(|(user, rules)| {
            let commands = rules.split(' ').filter_map(|rule| rule.strip_prefix('+'));
            commands.map(move |command| (user.to_owned(), command.to_owned()))
        });
        let audit = Self {
            group,
            pods: group.data().await?,
            rendered: grants.collect(),
            needed: Mutex::default(),
        };
        let users: BTreeSet<&String> = audit.rendered.iter().map(|(user, _)| user).collect();
        for pod in &audit.pods {
            let auditor = ["ACL", "SETUSER", "auditor", "on", ">audit", "+@all"];
            let (bed, scene) = (group.bed, &group.scene);
            bed.as_operator(scene, &pod.name, &auditor).await?;
        }
        for user in users {
            audit.ask_all(&["ACL", "SETUSER", user, "-@all"]).await?;
        }
        Ok(audit)
    }

    async fn keep_giving_back(&self) -> Result<()> {
        loop {
            self.give_back().await?;
        }
    }

    /// Gives back what somebody was refused. Fails if that is something which the user was not rendered with.
    async fn give_back(&self) -> Result<()> {
        let logs = self.ask_all(&acl_log::READ).await?.join("\n");
        // Sorted, so that `PSYNC` comes before `SYNC`: a replica that follows by that has no offset, and is never promoted.
        for grant in acl_log::refusals(&logs) {
            let (user, command) = &grant;
            if self.needed().contains(&grant) {
                continue;
            }
            ensure!(self.rendered.contains(&grant), "{user} lacks {command}");
            let rule = format!("+{command}");
            self.ask_all(&["ACL", "SETUSER", user, &rule]).await?;
            self.needed().insert(grant);
        }
        Ok(())
    }

    /// Everything that the group's own users are there for. No server is started anew, which would have all rights again.
    async fn live(&self) -> Result<()> {
        let bed = self.group.bed;
        let nothing = async || Ok(());
        let scrape = async || bed.fetch_from(&self.pods[0].ip, 9121, "/metrics").await;
        self.until(("exporter", "slowlog|get"), async || {
            scrape().await.map(drop)
        })
        .await?;
        let reader = json!([{ "name": "reader", "passwordSecret": { "name": "app" }, "permissions": "+get" }]);
        self.group.change(&spec("allkeys-lru", &reader)).await?;
        self.until(("operator", "config|set"), nothing).await?;
        self.until(("operator", "acl|setuser"), nothing).await?;
        // An operator does not ask a server again for what that has refused it.
        bed.kill_operators().await?;
        patiently("the servers know the user", SETTLE, async || {
            let known = self.ask_all(&["ACL", "USERS"]).await?;
            ensure!(known.iter().all(|users| users.contains("reader")));
            Ok(())
        })
        .await?;
        self.group.change(&spec("allkeys-lru", &json!([]))).await?;
        self.until(("operator", "acl|deluser"), nothing).await?;
        let order = async || self.group.order_move().await;
        self.until(("agent", "client|kill"), order).await?;
        bed.operator_stopped(async || self.renew_file().await)
            .await?;
        self.lose_dukes().await?;
        scrape().await.map(drop)
    }

    /// Has agents find a password in their file of which nobody tells the servers.
    async fn renew_file(&self) -> Result<()> {
        let scene = &self.group.scene;
        let another = format!("user exporter on #{}", "a".repeat(64));
        let file = users_file(self.group).await?;
        let patch =
            json!({ "stringData": { "users.acl": file.replace("user exporter on", &another) } });
        let secrets: Api<Secret> = Api::namespaced(scene.client.clone(), &scene.namespace);
        let (parameters, patch) = (PatchParams::default(), Patch::Merge(patch));
        secrets.patch(SECRET, &parameters, &patch).await?;
        // A kubelet renews the files of a pod that has changed.
        let touch = async || {
            let note = format!("touched={}", integration::client::clock::now_us());
            let words = ["annotate", "--overwrite", "pod", &self.pods[0].name, &note];
            let words = [&words[..], &["-n", &scene.namespace]].concat();
            self.group.bed.kubectl(&words).await.map(drop)
        };
        self.until(("agent", "acl|setuser"), touch).await
    }

    /// Has a master without Dukes lose a replica, so that its writes wait; then the Dukes are new ones, and find no master.
    async fn lose_dukes(&self) -> Result<()> {
        let Group { bed, scene, .. } = self.group;
        let mut frozen = Vec::new();
        let (master, dukes) = (scene.view("demo").await?.master, self.group.dukes().await?);
        for duke in &dukes {
            frozen.push(bed.server(scene, &duke.name).await?);
        }
        frozen
            .iter()
            .try_for_each(|duke| duke.signal(Signal::STOP))?;
        let detach = ["REPLICAOF", "127.0.0.1", "1"];
        let replica = self.pods.iter().find(|pod| pod.name != master);
        self.ask(replica.context("there is a replica")?, &detach)
            .await?;
        self.until(("agent", "client|pause"), async || Ok(()))
            .await?;
        self.ask_all(&detach).await?;
        try_join_all(dukes.iter().map(|duke| scene.delete_pod(&duke.name, true))).await?;
        frozen
            .iter()
            .try_for_each(|duke| duke.signal(Signal::KILL))?;
        self.until(("operator", "replicaof"), async || Ok(())).await
    }

    /// Does something until a user has asked for a command.
    async fn until(
        &self,
        (user, command): (&str, &str),
        act: impl AsyncFn() -> Result<()>,
    ) -> Result<()> {
        let grant = (user.to_owned(), command.to_owned());
        patiently(&format!("{user} asks for {command}"), SETTLE, async || {
            if self.needed().contains(&grant) {
                return Ok(());
            }
            act().await?;
            anyhow::bail!("asked for are {:?}", self.needed())
        })
        .await
    }

    async fn ask_all(&self, words: &[&str]) -> Result<Vec<String>> {
        try_join_all(self.pods.iter().map(|pod| self.ask(pod, words))).await
    }

    /// Whoever gives a server a role cuts off its clients, this one included.
    async fn ask(&self, pod: &PodView, words: &[&str]) -> Result<String> {
        let words = [&AUDITOR, words].concat();
        let ask = async || self.group.scene.redis(&pod.name, &words).await;
        patiently("the auditor is answered", SETTLE, ask).await
    }

    fn needed(&self) -> MutexGuard<'_, BTreeSet<Grant>> {
        self.needed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn users_file(group: &Group<'_>) -> Result<String> {
    let secrets: Api<Secret> = Api::namespaced(group.scene.client.clone(), &group.scene.namespace);
    let mut data = secrets.get(SECRET).await?.data.unwrap_or_default();
    let file = data
        .remove("users.acl")
        .context("there is a file of users")?;
    Ok(String::from_utf8(file.0)?)
}
