//! Starts Redis with Redis Sentinel, and waits until the group is healthy.

use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::stock;
use crate::scene::{Scene, patiently};

/// How many data pods it has.
const DATA_PODS: usize = 3;

/// A group in a namespace of its own.
#[derive(Debug)]
pub struct Group {
    /// That namespace.
    pub scene: Scene,
    /// Where clients ask for the master.
    pub sentinel: String,
}

impl Group {
    /// Stock servers and Sentinels of the same image.
    ///
    /// # Errors
    /// When the API server refuses them.
    pub async fn stock(scene: Scene) -> Result<Self> {
        scene.apply(&stock::group()).await?;
        let sentinel = format!("sentinel.{}.svc.cluster.local:26379", scene.namespace);
        Ok(Self { scene, sentinel })
    }

    /// Waits until there is one master that all others follow, and returns its pod's name.
    ///
    /// # Errors
    /// When that does not come about in time.
    pub async fn settled(&self, within: Duration) -> Result<String> {
        patiently("stock's group is whole", within, async || {
            self.whole().await
        })
        .await
    }

    /// The master of stock's group, when every Sentinel names it and every other server follows it.
    async fn whole(&self) -> Result<String> {
        let mut named = Vec::new();
        for number in 0..DATA_PODS {
            let pod = format!("sentinel-{number}");
            let question = ["SENTINEL", "MASTER", "mymaster"];
            let answer = self.ask(&pod, "sentinel", "26379", &question).await?;
            let field = |name: &str| {
                let mut lines = answer.lines().skip_while(|line| *line != name);
                lines.nth(1).unwrap_or_default().to_owned()
            };
            ensure!(field("flags") == "master", "{pod}: {}", field("flags"));
            // Pods that were replaced stay on its lists.
            for list in ["num-other-sentinels", "num-slaves"] {
                ensure!(field(list).parse::<usize>()? >= 2, "{pod}: too low {list}");
            }
            named.push(field("ip"));
        }
        named.dedup();
        let [ip] = named.as_slice() else {
            anyhow::bail!("several masters: {named:?}");
        };
        let mut pods = Vec::new();
        for number in 0..DATA_PODS {
            pods.push(self.scene.pod(&format!("stock-{number}")).await?);
        }
        let master = pods.iter().find(|pod| pod.ip == *ip);
        let master = master.with_context(|| format!("no pod has the master's address {ip}"))?;
        for pod in &pods {
            let role = self.ask(&pod.name, "redis", "6379", &["ROLE"]).await?;
            let words: Vec<&str> = role.lines().collect();
            let is_right = match words.as_slice() {
                ["master", ..] => pod.name == master.name,
                ["slave", host, _, "connected", ..] => *host == master.ip,
                _ => false,
            };
            ensure!(is_right, "{}: {words:?}", pod.name);
        }
        Ok(master.name.clone())
    }

    async fn ask(&self, pod: &str, container: &str, port: &str, words: &[&str]) -> Result<String> {
        let command = [&["redis-cli", "-e", "-p", port][..], words].concat();
        self.scene.exec(pod, container, &command).await
    }
}
