//! A Redis connection to a pod's port, in plaintext or TLS. The plugin usually runs outside the cluster, and uses
//! `kubectl port-forward`. The Job that `migrate` starts runs inside it, and connects directly.

use std::{net::Ipv4Addr, sync::Arc, time::Duration};

use anyhow::{Context as _, bail};
use duke_certificate::ServerVerifier;
use futures::future::OptionFuture;
use redis::{
    AsyncConnectionConfig, FromRedisValue, RedisConnectionInfo, RedisResult,
    aio::MultiplexedConnection,
};
use rustls::{ClientConfig, crypto::ring, pki_types::ServerName, sign::SingleCertAndKey};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, BufReader},
    net::TcpStream,
    process::Child,
    time::timeout,
};
use tokio_rustls::TlsConnector;

use super::credentials::Certificates;
use crate::{
    certificate::{self, Certificate},
    plugin::{cluster::Cluster, output::error::describe},
};

/// The limit for starting kubectl, and for each reply of a server.
const REPLY_MAX: Duration = Duration::from_secs(30);
/// The limit for the first reply. Other programs may never send one.
const GREETING_MAX: Duration = Duration::from_secs(5);

/// A server's error reply, which begins with its code.
pub(crate) type Refusal = String;

/// A certificate to present, and the CAs to trust.
#[derive(Clone, Deserialize, Serialize)]
pub(crate) struct Tls {
    secret: String,
    chain: String,
    key: String,
    authorities: Vec<String>,
}

impl From<&Certificates> for Tls {
    fn from(found: &Certificates) -> Self {
        Self {
            secret: found.secret.clone(),
            chain: found.certificate.chain.clone(),
            key: found.certificate.key.clone(),
            authorities: found.authorities.clone(),
        }
    }
}

pub(crate) struct Connection {
    pod: String,
    redis: MultiplexedConnection,
    /// Ends when it is dropped.
    _kubectl: Option<Child>,
}

impl Connection {
    /// Connects without a login. `None` if the port does not speak the protocol in this way.
    pub(super) async fn open(
        cluster: &Cluster,
        pod: &str,
        port: u16,
        tls: Option<&Certificates>,
    ) -> anyhow::Result<Option<Self>> {
        let forwarding = timeout(REPLY_MAX, Box::pin(forward(cluster, pod, port))).await;
        let (kubectl, stream) = forwarding.context("kubectl port-forward timed out")??;
        let tls = tls.map(Tls::from);
        let greeting = async {
            let stream = secure(stream, pod, tls.as_ref()).await?;
            anyhow::Ok(OptionFuture::from(stream.map(greet)).await.flatten())
        };
        let redis = timeout(GREETING_MAX, Box::pin(greeting)).await;
        Ok(redis.unwrap_or(Ok(None))?.map(|redis| Self {
            pod: pod.to_owned(),
            redis,
            _kubectl: Some(kubectl),
        }))
    }

    /// Connects from within the cluster.
    pub(crate) async fn direct(
        pod: &str,
        address: &str,
        tls: Option<&Tls>,
    ) -> anyhow::Result<Self> {
        let stream = Box::pin(stream(pod, address, tls)).await?;
        let redis = timeout(GREETING_MAX, Box::pin(greet(stream))).await;
        Ok(Self {
            pod: pod.to_owned(),
            redis: redis.ok().flatten().context("it does not reply to PING")?,
            _kubectl: None,
        })
    }

    /// Runs a command. Only a broken connection is an error.
    pub(crate) async fn call<T: FromRedisValue>(
        &mut self,
        words: &[&str],
    ) -> anyhow::Result<Result<T, Refusal>> {
        let mut command = redis::Cmd::new();
        command.arg(words);
        match command.query_async(&mut self.redis).await {
            Ok(reply) => Ok(Ok(reply)),
            Err(error) => match error.code() {
                Some(code) => Ok(Err(format!(
                    "{code} {}",
                    error.detail().unwrap_or_default()
                ))),
                None => Err(error).with_context(|| format!("asking pod/{}", self.pod)),
            },
        }
    }

    /// Runs a command, and returns whether the server accepted it.
    pub(crate) async fn run(&mut self, words: &[&str]) -> anyhow::Result<bool> {
        Ok(self.call::<redis::Value>(words).await?.is_ok())
    }

    /// Runs a command that must succeed.
    pub(crate) async fn require<T: FromRedisValue>(&mut self, words: &[&str]) -> anyhow::Result<T> {
        match self.call(words).await? {
            Ok(reply) => Ok(reply),
            Err(refusal) => bail!("pod/{} refuses {}: {refusal}", self.pod, words[0]),
        }
    }
}

pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Connects from within the cluster.
pub(crate) async fn stream(
    pod: &str,
    address: &str,
    tls: Option<&Tls>,
) -> anyhow::Result<Box<dyn Stream>> {
    let open = async { secure(TcpStream::connect(address).await?, pod, tls).await };
    let opened = timeout(GREETING_MAX, Box::pin(open)).await;
    opened
        .context("connecting timed out")??
        .context("the TLS handshake failed")
}

/// `None` if the port does not speak TLS although `tls` is set.
async fn secure(
    stream: TcpStream,
    pod: &str,
    tls: Option<&Tls>,
) -> anyhow::Result<Option<Box<dyn Stream>>> {
    stream.set_nodelay(true)?;
    let Some(tls) = tls else {
        return Ok(Some(Box::new(stream)));
    };
    let local = ServerName::from(Ipv4Addr::LOCALHOST);
    match connector(tls)?.connect(local, stream).await {
        Ok(stream) => Ok(Some(Box::new(stream))),
        Err(error) if is_about_certificate(&error) => bail!(
            "the certificate of pod/{pod} does not match Secret {} ({}); name the right Secret with --secret",
            tls.secret,
            describe(error)
        ),
        Err(_) => Ok(None),
    }
}

async fn forward(cluster: &Cluster, pod: &str, port: u16) -> anyhow::Result<(Child, TcpStream)> {
    let words = [
        "port-forward",
        "--address=127.0.0.1",
        pod,
        &format!(":{port}"),
    ];
    let mut kubectl = cluster.kubectl.spawn(&words.map(str::to_owned))?;
    let mut line = String::new();
    if let Some(output) = &mut kubectl.stdout {
        BufReader::new(output).read_line(&mut line).await?;
    }
    // Forwarding from 127.0.0.1:41234 -> 6379
    let Some(address) = line.split(' ').nth(2) else {
        let complaint = kubectl.wait_with_output().await?.stderr;
        bail!(
            "cannot reach pod/{pod}, which requires permission to create pods/portforward: {}",
            String::from_utf8_lossy(&complaint).trim()
        );
    };
    let stream = TcpStream::connect(address).await;
    let stream = stream.context("connecting to kubectl port-forward")?;
    Ok((kubectl, stream))
}

/// No password goes to a port before it has answered `PING` like a server.
async fn greet(stream: Box<dyn Stream>) -> Option<MultiplexedConnection> {
    let settings = RedisConnectionInfo::default().set_skip_set_lib_name();
    let config = AsyncConnectionConfig::new().set_response_timeout(Some(REPLY_MAX));
    let opened = MultiplexedConnection::new_with_config(&settings, stream, config).await;
    let (mut connection, driver) = opened.ok()?;
    tokio::spawn(driver);
    let reply: RedisResult<String> = redis::cmd("PING").query_async(&mut connection).await;
    let is_server = reply.map_or_else(|error| error.code().is_some(), |it| it == "PONG");
    is_server.then_some(connection)
}

/// Verifies the chain, but no name: the API server has chosen the pod.
fn connector(tls: &Tls) -> anyhow::Result<TlsConnector> {
    let context = || format!("reading the certificate in Secret {}", tls.secret);
    let provider = Arc::new(ring::default_provider());
    let trusted = certificate::trust(&tls.authorities).with_context(context)?;
    let (chain, key) = (tls.chain.clone(), tls.key.clone());
    let own =
        certificate::identity(&Certificate { chain, key }, &provider).with_context(context)?;
    let verifier = ServerVerifier::new(Arc::new(trusted), &provider);
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own)));
    Ok(TlsConnector::from(Arc::new(config)))
}

fn is_about_certificate(error: &std::io::Error) -> bool {
    let cause = error.get_ref().and_then(|it| it.downcast_ref());
    matches!(cause, Some(rustls::Error::InvalidCertificate(_)))
}
