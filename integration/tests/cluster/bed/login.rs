//! What only a group's own users may know: their passwords, the servers' settings, and what these refused.

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use integration::{
    audit::acl_log,
    scene::{PodView, Scene, patiently},
};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use pipeline_model::render::tls::SOCKET;

use super::{Bed, SETTLE};

impl Bed {
    /// A system user's password, the one to log in with if there are two.
    pub(crate) async fn password(&self, scene: &Scene, name: &str, user: &str) -> Result<String> {
        let secrets: Api<Secret> = Api::namespaced(scene.client.clone(), &scene.namespace);
        let data = secrets
            .get(&format!("pipeline-{name}-users"))
            .await?
            .data
            .unwrap_or_default();
        let value = data
            .get(user)
            .with_context(|| format!("no password of {user}"))?;
        let text = String::from_utf8(value.0.clone())?;
        Ok(text.lines().next().unwrap_or_default().to_owned())
    }

    /// What redis-cli needs to speak as the operator of the Pipeline `demo`.
    pub(crate) async fn operator_login(&self, scene: &Scene) -> Result<[String; 5]> {
        let password = self.password(scene, "demo", "operator").await?;
        let words = [
            "--user",
            "operator",
            "--pass",
            &password,
            "--no-auth-warning",
        ];
        Ok(words.map(str::to_owned))
    }

    /// Asks the server in a pod of the Pipeline `demo` as the operator.
    pub(crate) async fn as_operator(
        &self,
        scene: &Scene,
        pod: &str,
        words: &[&str],
    ) -> Result<String> {
        let login = self.operator_login(scene).await?;
        let login = login.each_ref().map(String::as_str);
        scene.redis(pod, &[&login, words].concat()).await
    }

    /// Closes a scene, unless a server of its Pipeline `demo` has refused one of the group's own users anything.
    pub(crate) async fn end(&self, scene: &Scene) -> Result<()> {
        let read = async |pod: &PodView| match self.acl_log(scene, &pod.name).await {
            // Stories may leave pods whose servers do not run.
            Err(_) if !pod.ready => Ok(String::new()),
            log => log,
        };
        let logs = patiently("servers tell what they refused", SETTLE, async || {
            try_join_all(scene.pods("demo", "pipeline").await?.iter().map(read)).await
        });
        acl_log::check(&logs.await?.join("\n"))?;
        scene.close().await
    }

    /// What a server has refused since it was started. One that denies plaintext is asked at its socket.
    async fn acl_log(&self, scene: &Scene, pod: &str) -> Result<String> {
        let read = async |at: &[&str]| {
            let ask =
                async |words: &[&str]| self.as_operator(scene, pod, &[at, words].concat()).await;
            let allowed = ask(&acl_log::ALLOW).await?;
            ensure!(allowed == "OK", "{allowed}");
            ask(&acl_log::READ).await
        };
        match read(&[]).await {
            Ok(log) => Ok(log),
            Err(_) => read(&["-s", SOCKET]).await,
        }
    }

    /// The value of one of a server's settings.
    pub(crate) async fn setting(&self, scene: &Scene, pod: &str, name: &str) -> Result<String> {
        let answer = self
            .as_operator(scene, pod, &["CONFIG", "GET", name])
            .await?;
        Ok(answer.lines().nth(1).unwrap_or_default().to_owned())
    }
}
