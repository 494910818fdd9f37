//! Requests a snapshot as a replica does, and reads it without its framing.

use std::mem;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use jiff::Timestamp;
use pipeline_mover_api::{Cause, Failure, Group, Position, Service, backup::Config};
use tokio::io::AsyncReadExt as _;
use tokio::time::{sleep, timeout};
use tracing::warn;

use crate::client::{Client, Info, Psync, REPLICATION_TIMEOUT};
use crate::group::{self, broken};

/// Enough to outlast a failover, and the delay before a network policy admits a new pod.
const RETRIES: u32 = 6;
const RETRY_PAUSE: Duration = Duration::from_millis(500);
const CHUNK_BYTES: usize = 1 << 20;
const MARKER_BYTES: usize = 40;

pub(crate) struct Snapshot {
    pub(crate) body: Body,
    pub(super) info: Info,
    pub(super) position: Position,
    pub(crate) time: Timestamp,
}

impl Snapshot {
    pub(crate) async fn request(mut client: Client, info: Info) -> Result<Self, Failure> {
        client
            .call(&["REPLCONF", "capa", "eof", "rdb-only", "1"])
            .await
            .map_err(broken)?;
        if let Some(version) = info.get("valkey_version") {
            // Otherwise Valkey 9 chooses an older format, which cannot hold hash fields that expire. Valkey 7 lacks the option.
            if !version.starts_with("7.") {
                client
                    .call(&["REPLCONF", "version", version])
                    .await
                    .map_err(broken)?;
            }
        }
        let Psync::Full { history, offset } = client.psync("?", -1).await.map_err(broken)? else {
            return Err(broken("it sent no snapshot"));
        };
        let time = Timestamp::now();
        Ok(Self {
            body: Body::open(client).await?,
            info,
            position: Position { history, offset },
            time,
        })
    }
}

pub(super) async fn source(config: &Config) -> Result<(Client, Info), Failure> {
    let found = patiently(async || replica(&config.replicas, &config.group).await).await;
    match (found, &config.master) {
        (Err(failure), Some(master)) => {
            warn!("using the master: {}", failure.message);
            group::connect(master, &config.group).await
        }
        (result, _) => result,
    }
}

/// Retries a failed connection attempt for a few seconds.
pub(crate) async fn patiently<T, E>(connect: impl AsyncFn() -> Result<T, E>) -> Result<T, E> {
    for _ in 0..RETRIES {
        if let Ok(found) = connect().await {
            return Ok(found);
        }
        sleep(RETRY_PAUSE).await;
    }
    connect().await
}

pub(crate) async fn replica(replicas: &Service, group: &Group) -> Result<(Client, Info), Failure> {
    let (client, info) = group::connect(replicas, group).await?;
    if !info.is_synced_replica() {
        return Err(Failure::new(
            Cause::ServerUnavailable,
            "No replica is in sync",
        ));
    }
    Ok((client, info))
}

pub(crate) struct Body {
    client: Client,
    end: End,
}

enum End {
    /// The number of bytes that remain.
    After(usize),
    /// A diskless transfer ends with a random marker.
    Marker(Vec<u8>),
}

impl Body {
    async fn open(mut client: Client) -> Result<Self, Failure> {
        let line = client.line().await.map_err(broken)?;
        let end = match (
            line.strip_prefix("$EOF:"),
            line.strip_prefix('$').map(str::parse),
        ) {
            (Some(marker), _) if marker.len() == MARKER_BYTES => End::Marker(marker.into()),
            (_, Some(Ok(length))) => End::After(length),
            _ => return Err(broken(line)),
        };
        Ok(Self { client, end })
    }

    /// The next chunk. Chunks fill their allocations, so an upload can hold them without copying.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        let Client { stream, buffer } = &mut self.client;
        let mut has_failed = false;
        let length = loop {
            let is_full = buffer.len() >= CHUNK_BYTES;
            match &mut self.end {
                End::After(0) => return Ok(None),
                End::After(left) if is_full || buffer.len() >= *left => {
                    let length = buffer.len().min(*left);
                    *left -= length;
                    break length;
                }
                End::Marker(marker) if buffer.ends_with(marker) => {
                    self.end = End::After(buffer.len() - MARKER_BYTES);
                }
                End::Marker(_) if is_full => break buffer.len() - MARKER_BYTES,
                End::After(_) | End::Marker(_) => {
                    let read = timeout(REPLICATION_TIMEOUT, stream.read_buf(buffer)).await;
                    match read.map_err(|_| broken("timed out"))? {
                        Ok(0) => {
                            return Err(broken("the connection was closed during the snapshot"));
                        }
                        Ok(_) => has_failed = false,
                        // Redis 8 ends a TLS transfer with a record that cannot be decrypted. rustls reports that before
                        // the plaintext that arrived with it, and returns the plaintext on the next read.
                        Err(_) if !has_failed => has_failed = true,
                        Err(error) => return Err(broken(error)),
                    }
                }
            }
        };
        let mut chunk = mem::replace(buffer, BytesMut::with_capacity(CHUNK_BYTES));
        buffer.extend_from_slice(&chunk[length..]);
        chunk.truncate(length);
        Ok(Some(chunk.freeze()))
    }
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;
    use std::sync::Arc;

    use rustls::{ClientConfig, RootCertStore, ServerConfig};
    use tokio::io::AsyncWriteExt as _;
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;
    use crate::tls::Stream;

    async fn read(wire: &[u8]) -> Result<Vec<u8>, Failure> {
        read_from(Box::new(Cursor::new(wire.to_vec()))).await
    }

    async fn read_from(stream: Stream) -> Result<Vec<u8>, Failure> {
        let client = Client {
            stream,
            buffer: BytesMut::new(),
        };
        let (mut body, mut file) = (Body::open(client).await?, Vec::new());
        while let Some(chunk) = body.next().await? {
            file.extend_from_slice(&chunk);
        }
        Ok(file)
    }

    /// A TLS connection on which `wire` and then a record with a wrong MAC are waiting.
    async fn with_bad_record(wire: &str) -> Stream {
        let issued = rcgen::generate_simple_self_signed(["shop".to_owned()]).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(issued.cert.der().clone()).unwrap();
        let client = ClientConfig::builder()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let server = ServerConfig::builder()
            .with_no_client_auth()
            .with_single_cert(vec![issued.cert.der().clone()], issued.signing_key.into());
        let (near, far) = tokio::io::duplex(1 << 20);
        let (client, mut server) = tokio::try_join!(
            TlsConnector::from(Arc::new(client)).connect("shop".try_into().unwrap(), near),
            TlsAcceptor::from(Arc::new(server.unwrap())).accept(far),
        )
        .unwrap();
        server.write_all(wire.as_bytes()).await.unwrap();
        server.flush().await.unwrap();
        let record = [&[0x17, 3, 3, 0, 19][..], &[0; 19]].concat();
        server.get_mut().0.write_all(&record).await.unwrap();
        Box::new(client)
    }

    #[tokio::test]
    async fn a_bad_tls_record_is_an_error_only_before_the_end() {
        let (marker, file) = ("m".repeat(MARKER_BYTES), "x".repeat(50_000));
        let wire = format!("$EOF:{marker}\r\n{file}{marker}");
        let complete = read_from(Box::pin(with_bad_record(&wire)).await).await;
        assert!(complete.unwrap() == file.as_bytes());
        let cut = read_from(Box::pin(with_bad_record(&wire[..wire.len() - 1])).await).await;
        assert_eq!(cut.unwrap_err().cause, Cause::ServerUnavailable);
    }

    #[tokio::test]
    async fn both_framings_end_exactly_even_across_a_chunk_boundary() {
        let marker = "m".repeat(MARKER_BYTES);
        for length in (3 * CHUNK_BYTES - 200..3 * CHUNK_BYTES)
            .step_by(19)
            .chain([1])
        {
            let file = "x".repeat(length);
            for wire in [
                format!("\n${length}\r\n{file}"),
                format!("$EOF:{marker}\r\n{file}{marker}"),
            ] {
                let wire = wire.as_bytes();
                assert!(read(wire).await.unwrap() == file.as_bytes(), "{length}");
                assert_eq!(
                    read(&wire[..wire.len() - 1]).await.unwrap_err().cause,
                    Cause::ServerUnavailable
                );
            }
        }
    }
}
