//! A group of one story's own, and everything that holds it to account: clients on a node, the status in
//! sentences, the keys that must be there in the end.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use integration::{
    client::run::{Discoverer, Writer},
    process,
    scene::{PodView, Scene, patiently},
};
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};

use crate::bed::{Bed, SETTLE};

/// Where clients run.
pub(crate) const CLIENTS: &str = "node-1";
/// The plaintext port of the gate. A synchronous master disconnects applications that use the server's own port.
pub(crate) const GATE_PORT: u16 = 6381;

/// A Pipeline `demo` in a namespace of its own, and what holds it to account.
#[derive(Debug)]
pub(crate) struct Group<'a> {
    pub(crate) bed: &'a Bed,
    pub(crate) scene: Scene,
    /// Whether the story came to its end.
    is_told: bool,
}

impl Drop for Group<'_> {
    fn drop(&mut self) {
        if !self.is_told {
            self.bed.print_diary(&self.scene.namespace);
        }
    }
}

impl<'a> Group<'a> {
    /// The group of a namespace, with or without its Pipeline yet.
    pub(crate) fn of(bed: &'a Bed, scene: Scene) -> Self {
        Self {
            bed,
            scene,
            is_told: false,
        }
    }

    /// Waits until the status names another master than this pod.
    pub(crate) async fn has_another_master(&self, than: &str) -> Result<()> {
        patiently("another pod is master", SETTLE, async || {
            let master = self.scene.view("demo").await?.master;
            ensure!(
                !master.is_empty() && master != than,
                "{master:?}: {}",
                self.said().await?
            );
            Ok(())
        })
        .await
    }

    /// Waits until the status names a master that was made after this epoch.
    pub(crate) async fn has_master_after(&self, epoch: i64) -> Result<()> {
        patiently("a master is made", SETTLE, async || {
            let view = self.scene.view("demo").await?;
            let is_new = !view.master.is_empty() && view.epoch > epoch;
            ensure!(is_new, "{}", self.said().await?);
            Ok(())
        })
        .await
    }

    /// Makes the Pipeline, without waiting for it.
    pub(crate) async fn begin(bed: &'a Bed, namespace: &str, spec: &Value) -> Result<Self> {
        let scene = bed.scene(namespace).await?;
        scene.pipeline("demo", spec.clone()).await?;
        Ok(Self::of(bed, scene))
    }

    /// Makes it and waits until it is whole.
    pub(crate) async fn whole(bed: &'a Bed, namespace: &str, spec: &Value) -> Result<Self> {
        let group = Self::begin(bed, namespace, spec).await?;
        group.settled().await?;
        Ok(group)
    }

    /// Waits until it is as its spec wants it; returns the master's pod.
    pub(crate) async fn settled(&self) -> Result<PodView> {
        let found = self.scene.pipelines().get("demo").await?;
        let wanted = found.data["spec"]["pipeline"]["replicas"].as_u64();
        let wanted = usize::try_from(wanted.unwrap_or(3))?;
        match self.scene.settled("demo", wanted, 2 * SETTLE).await {
            Ok(master) => Ok(master),
            Err(error) => Err(error.context(self.said().await?)),
        }
    }

    /// The data pods.
    pub(crate) async fn data(&self) -> Result<Vec<PodView>> {
        self.scene.pods("demo", "pipeline").await
    }

    /// The Dukes.
    pub(crate) async fn dukes(&self) -> Result<Vec<PodView>> {
        self.scene.pods("demo", "duke").await
    }

    /// Whether the budget of a part, `pipeline` or `duke`, lets one of its ready pods go.
    pub(crate) async fn may_evict(&self, part: &str) -> Result<bool> {
        let (budget, left) = (
            format!("pdb/{part}-demo"),
            "jsonpath={.status.disruptionsAllowed}",
        );
        let words = ["-n", &self.scene.namespace, "get", &budget, "-o", left];
        Ok(self.bed.kubectl(&words).await?.parse::<u32>()? > 0)
    }

    /// What `kubectl pipeline` prints when it is asked about this namespace.
    pub(crate) async fn plugin(&self, words: &[&str]) -> Result<String> {
        let programs = self.bed.plugin_folder().await?;
        let words = [&["-n", &self.scene.namespace], words].concat();
        self.bed.plugin(&programs, &words).await
    }

    /// The host name and port of one of its Services.
    pub(crate) fn host(&self, service: &str, port: u16) -> String {
        format!(
            "{service}-demo.{}.svc.cluster.local:{port}",
            self.scene.namespace
        )
    }

    /// Writes as many keys, and waits until every replica has them. The Service may lead to the master a second after the
    /// group is Ready: proxies write their rules once a second.
    pub(crate) async fn fill(&self, keys: usize) -> Result<()> {
        let witnesses = self.data().await?.len().saturating_sub(1);
        let (keys, witnesses) = (keys.to_string(), witnesses.to_string());
        let address = self.host("pipeline", 6379);
        let words = ["fill", &address, "--keys", &keys, "--witnesses", &witnesses];
        patiently("the Service takes keys", SETTLE, async || {
            let mut command = self.bed.client_program(CLIENTS, &words)?;
            process::run(&mut command).await.map(drop)
        })
        .await
    }

    /// Whether the spec asks for `durability: Synchronous`.
    pub(crate) async fn is_synchronous(&self) -> Result<bool> {
        let found = self.scene.pipelines().get("demo").await?;
        Ok(found.data["spec"]["durability"] == "Synchronous")
    }

    /// How many of the keys that were filled in the server of a pod has.
    pub(crate) async fn count(&self, pod: &PodView, keys: usize) -> Result<usize> {
        let port = if self.is_synchronous().await? {
            GATE_PORT
        } else {
            6379
        };
        let (keys, address) = (keys.to_string(), format!("{}:{port}", pod.ip));
        let words = ["count", &address, "--keys", &keys];
        let mut command = self.bed.client_program(CLIENTS, &words)?;
        let answer = process::run(&mut command).await?;
        answer.trim().parse().context("a number of keys")
    }

    /// The group is whole again, and its master has every key that was filled in.
    pub(crate) async fn has_kept(&self, keys: usize) -> Result<PodView> {
        let master = self.settled().await?;
        let found = self.count(&master, keys).await?;
        ensure!(
            found == keys,
            "{} of {keys} keys that every replica had are lost; {} is master: {}",
            keys.saturating_sub(found),
            master.name,
            self.said().await?
        );
        Ok(master)
    }

    /// A client that asks the Dukes and writes as often as told, until it is stopped.
    pub(crate) async fn writes_by_sentinel(&self, per_second: u64) -> Result<Writer> {
        let address = self.host("duke", 26379);
        self.writer(&["--sentinel", &address], per_second).await
    }

    /// A client that asks the Dukes, and counts a write when so many replicas have confirmed it.
    pub(crate) async fn writes_confirmed(&self, by: usize, per_second: u64) -> Result<Writer> {
        let (address, by) = (self.host("duke", 26379), by.to_string());
        let words = ["--sentinel", &address, "--confirmations", &by];
        self.writer(&words, per_second).await
    }

    /// The same, when they and the master have it on their disks.
    pub(crate) async fn writes_durably(&self, by: usize, per_second: u64) -> Result<Writer> {
        let (address, by) = (self.host("duke", 26379), by.to_string());
        let words = ["--sentinel", &address, "--confirmations", &by, "--durable"];
        self.writer(&words, per_second).await
    }

    /// A client that writes to the Service of the master as often as told, until it is stopped.
    pub(crate) async fn writes_by_service(&self, per_second: u64) -> Result<Writer> {
        let address = self.host("pipeline", 6379);
        self.writer(&["--address", &address], per_second).await
    }

    /// The same, with a connection for each write.
    pub(crate) async fn writes_by_service_anew(&self, per_second: u64) -> Result<Writer> {
        let address = self.host("pipeline", 6379);
        let words = ["--address", &address, "--reconnect"];
        self.writer(&words, per_second).await
    }

    /// A client that asks the Dukes, and logs in anew for each of a hundred writes a second.
    pub(crate) async fn logs_in_with(&self, password: &str) -> Result<Writer> {
        let address = self.host("duke", 26379);
        let words = [
            "--sentinel",
            &address,
            "--password",
            password,
            "--reconnect",
        ];
        self.writer(&words, 100).await
    }

    /// A client on the same node as this pod that writes to it, whoever is master.
    pub(crate) async fn writes_beside(&self, pod: &PodView, per_second: u64) -> Result<Writer> {
        let address = format!("{}:6379", pod.ip);
        let target = ["--address", &address];
        start_writer(self.bed, &pod.node, &target, per_second).await
    }

    async fn writer(&self, target: &[&str], per_second: u64) -> Result<Writer> {
        start_writer(self.bed, CLIENTS, target, per_second).await
    }

    /// A client that asks for the master every 20 ms by the Dukes' Service.
    pub(crate) async fn discoverer(&self) -> Result<Discoverer> {
        let address = self.host("duke", 26379);
        let words = [
            "discover",
            &address,
            "--period-ms",
            "20",
            "--seconds",
            "600",
        ];
        Discoverer::start(self.bed.client_program(CLIENTS, &words)?).await
    }

    /// Waits until clients of the Dukes find a master that takes writes.
    pub(crate) async fn has_master(&self, within: Duration) -> Result<()> {
        let address = self.host("duke", 26379);
        let words = ["probe", "--sentinel", &address, "--seconds", "1"];
        let found = patiently("a master takes writes", within, async || {
            let mut command = self.bed.client_program(CLIENTS, &words)?;
            process::run(&mut command).await.map(drop)
        });
        match found.await {
            Ok(()) => Ok(()),
            Err(error) => bail!("{error:#}: {}", self.said().await?),
        }
    }

    /// Everything the Pipeline's status says in sentences.
    pub(crate) async fn said(&self) -> Result<String> {
        let object = self.scene.pipelines().get("demo").await?;
        let status = &object.data["status"];
        let word = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let conditions = status["conditions"].as_array().into_iter().flatten();
        let conditions = conditions.map(|condition| {
            let [kind, holds, reason] =
                ["type", "status", "reason"].map(|key| word(&condition[key]));
            format!("{kind}={holds} {reason}: {}", word(&condition["message"]))
        });
        let phase = format!(
            "{} {}",
            word(&status["phase"]),
            word(&status["phaseReason"])
        );
        let said: Vec<String> = std::iter::once(phase).chain(conditions).collect();
        Ok(said.join("; "))
    }

    /// Waits until the status says all of these words somewhere.
    pub(crate) async fn says(&self, words: &[&str], within: Duration) -> Result<()> {
        patiently(&format!("the status says {words:?}"), within, async || {
            let said = self.said().await?.to_lowercase();
            let missing = words
                .iter()
                .find(|word| !said.contains(&word.to_lowercase()));
            ensure!(missing.is_none(), "{missing:?} is missing: {said}");
            Ok(())
        })
        .await
    }

    /// Waits until a condition says all of these words, and sees that no other one does, but for the summaries, which quote it.
    pub(crate) async fn says_once(&self, words: &[&str], within: Duration) -> Result<()> {
        let told = patiently(&format!("a condition says {words:?}"), within, async || {
            let mut told = self.scene.view("demo").await?.conditions;
            let has_all = |message: &str| words.iter().all(|word| message.contains(word));
            told.retain(|kind, (.., message)| {
                !["Ready", "Reconciling", "Stalled"].contains(&kind.as_str()) && has_all(message)
            });
            ensure!(!told.is_empty(), "{}", self.said().await?);
            Ok(told)
        })
        .await?;
        ensure!(told.len() == 1, "one condition is to tell of it: {told:?}");
        Ok(())
    }

    /// Changes the Pipeline.
    pub(crate) async fn change(&self, spec: &Value) -> Result<()> {
        self.scene.pipeline("demo", spec.clone()).await
    }

    /// Changes a part of its spec.
    pub(crate) async fn patch(&self, spec: &Value) -> Result<()> {
        let patch = Patch::Merge(json!({ "spec": spec }));
        let pipelines = self.scene.pipelines();
        pipelines
            .patch("demo", &PatchParams::default(), &patch)
            .await?;
        Ok(())
    }

    /// Has all pods of a part, `pipeline` or `duke`, replaced by asking for so much of a processor.
    pub(crate) async fn roll(&self, part: &str, millicores: u32) -> Result<()> {
        let resources = json!({ "requests": { "cpu": format!("{millicores}m") } });
        let mut spec = json!({ "pipeline": { "resizePolicy": "Restart" } });
        spec[part]["resources"] = resources;
        self.patch(&spec).await
    }

    /// Deletes the Pipeline, and waits until its data pods are gone.
    pub(crate) async fn delete(&self) -> Result<()> {
        self.scene.delete_pipeline("demo").await?;
        patiently("all pods are gone", SETTLE, async || {
            let left = self.data().await?.len();
            ensure!(left == 0, "{left} are there");
            Ok(())
        })
        .await
    }

    /// Waits until every server has a setting.
    pub(crate) async fn has_setting(&self, (name, value): (&str, &str)) -> Result<()> {
        patiently(&format!("{name} is {value}"), SETTLE, async || {
            for pod in self.data().await? {
                let found = self.bed.setting(&self.scene, &pod.name, name).await?;
                ensure!(found == value, "{}: {found}", pod.name);
            }
            Ok(())
        })
        .await
    }

    /// Waits until every server has everything it knows in its snapshot.
    pub(crate) async fn has_saved(&self) -> Result<()> {
        for pod in self.data().await? {
            patiently(&format!("{} has saved", pod.name), SETTLE, async || {
                let words = ["INFO", "persistence"];
                let info = self.scene.redis(&pod.name, &words).await?;
                let has = |line: &str| info.lines().any(|found| found == line);
                ensure!(
                    has("rdb_changes_since_last_save:0") && has("rdb_bgsave_in_progress:0"),
                    "{info}"
                );
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    /// Changes a setting of a running server behind the operator's back.
    pub(crate) async fn set(&self, pod: &str, (name, value): (&str, &str)) -> Result<()> {
        let words = ["CONFIG", "SET", name, value];
        let answer = self.bed.as_operator(&self.scene, pod, &words).await?;
        ensure!(answer.trim() == "OK", "{name}: {answer}");
        Ok(())
    }

    /// Tells one of the Dukes to move the master, by a client on a node: the end of one in a pod would keep the machine busy
    /// during the move.
    pub(crate) async fn order_move(&self) -> Result<()> {
        let dukes = format!("redis://{}", self.host("duke", 26379));
        let mut command = self.bed.program_on(CLIENTS, "redis-cli")?;
        command.args(["-e", "-u", &dukes]);
        command.args(self.bed.operator_login(&self.scene).await?);
        process::run(command.args(["DUKE", "SWITCHOVER"]))
            .await
            .map(drop)
    }

    /// Moves the master by order until it is on a node: nobody else may be promoted meanwhile.
    pub(crate) async fn master_on(&self, node: &str) -> Result<()> {
        let login = self.bed.operator_login(&self.scene).await?;
        let others: Vec<String> = self
            .data()
            .await?
            .into_iter()
            .filter(|pod| pod.node != node)
            .map(|pod| pod.name)
            .collect();
        let prefer = async |priority: &str| -> Result<()> {
            for pod in &others {
                self.set(pod, ("replica-priority", priority)).await?;
            }
            Ok(())
        };
        prefer("0").await?;
        patiently(
            &format!("the master is on {node}"),
            2 * SETTLE,
            async || {
                let master = self.settled().await?;
                if master.node == node {
                    return Ok(());
                }
                let duke = self.dukes().await?.into_iter().next().context("a Duke")?;
                let login: Vec<&str> = login.iter().map(String::as_str).collect();
                let order = [&login[..], &["SENTINEL", "FAILOVER", "mymaster"]].concat();
                let said = self.scene.ask(&duke.ip, 26379, &order).await?;
                patiently("the master moves", SETTLE, async || {
                    let now = self.scene.view("demo").await?.master;
                    ensure!(now != master.name, "{now} is, the Duke said {said}");
                    Ok(())
                })
                .await?;
                anyhow::bail!("{} was master, on {}", master.name, master.node)
            },
        )
        .await?;
        prefer("100").await
    }

    /// Lets the namespace go, unless one of the group's own users lacked a right.
    pub(crate) async fn end(mut self) -> Result<()> {
        self.bed.end(&self.scene).await?;
        self.is_told = true;
        Ok(())
    }
}

/// A client on a node that writes to this `target` as often as told, until it is stopped.
pub(crate) async fn start_writer(
    bed: &Bed,
    node: &str,
    target: &[&str],
    per_second: u64,
) -> Result<Writer> {
    let period = 1000_u64.checked_div(per_second).unwrap_or(1).to_string();
    let limits = ["--period-ms", &period, "--seconds", "3600"];
    let words = [&["probe"], target, &limits].concat();
    Writer::start(bed.client_program(node, &words)?).await
}
