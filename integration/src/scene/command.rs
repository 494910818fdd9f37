//! Commands in the containers of a scene, and the pod with client programs that asks for it.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, AttachParams};
use tokio::{io::AsyncReadExt, time::timeout};

use super::{Scene, patiently};
use crate::fault::main_container;

const CLIENT_POD: &str = r#"
apiVersion: v1
kind: Pod
metadata: { name: NAME }
spec:
  terminationGracePeriodSeconds: 0
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 999
    seccompProfile: { type: RuntimeDefault }
  containers:
    - name: client
      image: docker.io/library/redis:7.0
      imagePullPolicy: IfNotPresent
      command: ["redis-server", "--port", "7777", "--save", ""]
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: { drop: ["ALL"] }
"#;

/// How often a server is asked that said nothing.
const ATTEMPTS: usize = 5;
/// How long a command may take.
const LONGEST: Duration = Duration::from_secs(30);

impl Scene {
    /// Runs a command in a container as `kubectl exec` does, and returns what it printed.
    ///
    /// # Errors
    /// When it cannot be run, or prints to standard error and nothing else.
    pub async fn exec(&self, pod: &str, container: &str, command: &[&str]) -> Result<String> {
        let [output, errors] = self.outputs(pod, container, command).await?;
        if output.is_empty() && !errors.is_empty() {
            bail!("{command:?} in {pod}: {}", errors.trim());
        }
        Ok(output.trim_end().to_owned())
    }

    /// The standard output and standard error of a command.
    async fn outputs(&self, pod: &str, container: &str, command: &[&str]) -> Result<[String; 2]> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        let parameters = AttachParams::default()
            .container(container)
            .stdin(false)
            .stderr(true);
        let mut attached = pods
            .exec(pod, command.iter().copied(), &parameters)
            .await
            .with_context(|| format!("running {command:?} in {pod}"))?;
        let mut output = String::new();
        let mut errors = String::new();
        let mut stdout = attached.stdout().context("standard output is attached")?;
        let mut stderr = attached.stderr().context("standard error is attached")?;
        let (out, err) = timeout(LONGEST, async {
            tokio::join!(
                stdout.read_to_string(&mut output),
                stderr.read_to_string(&mut errors)
            )
        })
        .await
        .with_context(|| format!("{command:?} in {pod} did not end"))?;
        out?;
        err?;
        Ok([output, errors])
    }

    /// Runs a command in a pod's main container, without that container's variables. Returns both outputs.
    ///
    /// # Errors
    /// When it cannot be run, or does not end.
    pub async fn run_in(&self, pod: &str, command: &[&str]) -> Result<[String; 2]> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        let found = pods.get(pod).await?;
        if self.cluster.is_existing() {
            let command = [&["env", "-i", "PATH=/usr/local/bin:/usr/bin:/bin"], command].concat();
            return self.outputs(pod, &main_container(&found)?, &command).await;
        }
        let container = self.cluster.container_of(found)?;
        let ended = timeout(LONGEST, container.command(command).output()).await;
        let ended = ended.with_context(|| format!("{command:?} in {pod} did not end"))??;
        Ok([&ended.stdout, &ended.stderr].map(|it| String::from_utf8_lossy(it).into_owned()))
    }

    /// What a server answers to `redis-cli` in a pod's main container. That ends even an empty answer with a line: whoever said
    /// less did not reach the server in time, as behind a Service whose proxies are still being told of it, and asks again.
    async fn answer(&self, pod: &str, command: &[&str]) -> Result<String> {
        for _ in 0..ATTEMPTS {
            let [output, errors] = self.run_in(pod, command).await?;
            if !output.is_empty() {
                return Ok(output.trim_end().to_owned());
            }
            ensure!(errors.is_empty(), "{command:?} in {pod}: {}", errors.trim());
        }
        bail!("{command:?} in {pod} had no answer in {ATTEMPTS} attempts")
    }

    /// Asks the server of a data pod, as an ordinary client.
    ///
    /// # Errors
    /// When the server answers with an error or not at all.
    pub async fn redis(&self, pod: &str, words: &[&str]) -> Result<String> {
        let mut command = vec!["redis-cli", "-e", "-p", "6379"];
        command.extend_from_slice(words);
        self.answer(pod, &command).await
    }

    /// Starts a pod with client programs in it, `client`, and waits until it runs.
    ///
    /// # Errors
    /// When it does not come up.
    pub async fn client_pod(&self) -> Result<()> {
        self.client_pod_on(None).await
    }

    /// The same on a node of one's choice.
    ///
    /// # Errors
    /// When it does not come up.
    pub async fn client_pod_on(&self, node: Option<&str>) -> Result<()> {
        self.tool_pod("client", node).await
    }

    /// Starts such a pod under any name. Its container is `client`.
    pub(crate) async fn tool_pod(&self, name: &str, node: Option<&str>) -> Result<()> {
        let manifest = CLIENT_POD.replace("NAME", name);
        let node = node
            .map(|node| format!("  nodeName: {node}\n"))
            .unwrap_or_default();
        patiently("the client pod runs", Duration::from_mins(3), async || {
            // A new namespace may have no account for pods yet.
            if self.pod(name).await.is_err() {
                self.apply(&format!("{manifest}{node}")).await?;
            }
            ensure!(self.pod(name).await?.ready, "not ready");
            Ok(())
        })
        .await
    }

    /// Asks any server from inside the cluster, by its DNS name.
    ///
    /// # Errors
    /// When it answers with an error or not at all.
    pub async fn ask(&self, host: &str, port: u16, words: &[&str]) -> Result<String> {
        let port = port.to_string();
        let mut command = vec!["timeout", "3", "redis-cli", "-e", "-h", host, "-p", &port];
        command.extend_from_slice(words);
        self.answer("client", &command).await
    }

    /// Waits until every server of `demo` has a key. A replica may get nothing for a second after its first copy.
    ///
    /// # Errors
    /// When one does not have it within `patience`.
    pub async fn replicated(&self, key: &str, patience: Duration) -> Result<()> {
        patiently(&format!("every server has {key}"), patience, async || {
            for pod in self.pods("demo", "pipeline").await? {
                let count = self.redis(&pod.name, &["EXISTS", key]).await?;
                ensure!(count == "1", "{} does not", pod.name);
            }
            Ok(())
        })
        .await
    }

    /// Writes a key at the master of `demo`, to whom its Service leads within `patience`: proxies write their rules
    /// once a second.
    ///
    /// # Errors
    /// When no write was taken until then.
    pub async fn write(&self, key: &str, value: &str, patience: Duration) -> Result<()> {
        patiently("the Service leads to the master", patience, async || {
            let answer = self
                .ask("pipeline-demo", 6379, &["SET", key, value])
                .await?;
            ensure!(answer == "OK", "{answer}");
            Ok(())
        })
        .await
    }
}
