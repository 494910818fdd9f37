//! A modelled agent's HTTP port, which the operator reads directly and the plugin through the API server.

use std::sync::LazyLock;

use anyhow::{Result, ensure};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{Group, OFFSET, lock, tls::Stream};

const STATUS: &str = r#"{"disk":{"availableBytes":4100000000,"totalBytes":4143677440},"incidents":[],
"pacing":{"delayedSeconds":0.0,"lastHourMinutes":0,"lastHourSeconds":0.0,"possible":true}}"#;

/// The real agent's page, with the sizes of a small group.
static METRICS: LazyLock<String> = LazyLock::new(|| {
    let sizes = [
        ("memory_used", 20),
        ("memory_peak", 20),
        ("maxmemory", 358),
        ("memory_limit", 512),
        ("disk_used", 18),
    ];
    let page = include_str!("../../../../../sentinel/agent/surface/metrics.txt");
    sizes
        .into_iter()
        .fold(page.to_owned(), |page, (name, mib): (&str, u64)| {
            let metric = format!("\nduke_agent_{name}_bytes");
            page.replace(
                &format!("{metric} 0\n"),
                &format!("{metric} {}\n", mib << 20),
            )
        })
});

/// Answers one request.
pub(super) async fn serve(mut stream: Box<dyn Stream>, group: &Group, pod: u16) -> Result<()> {
    let mut request = Vec::with_capacity(1024);
    while !request.ends_with(b"\r\n\r\n") {
        let read = stream.read_buf(&mut request).await?;
        ensure!(read > 0, "the request is incomplete");
    }
    let request = String::from_utf8(request)?;
    let path = request.split([' ', '?']).nth(1).unwrap_or_default();
    let (status, body) = page(path, group, pod).map_or_else(
        || {
            (
                "404 Not Found",
                "the fleet benchmark does not model this page".to_owned(),
            )
        },
        |body| ("200 OK", body),
    );
    let response = format!(
        "HTTP/1.1 {status}\r\ncontent-type: text/plain\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(response.as_bytes()).await?;
    Ok(stream.shutdown().await?)
}

fn page(path: &str, group: &Group, pod: u16) -> Option<String> {
    match path {
        "/status" => Some(STATUS.to_owned()),
        "/metrics" => Some(METRICS.clone()),
        "/runs" => Some(group.run_id(pod)),
        "/lineage" => {
            let role = if pod == group.master() {
                "master"
            } else {
                "replica"
            };
            let epoch = lock(&group.state).epoch;
            Some(format!("{role} log {epoch:040x}:{OFFSET}"))
        }
        _ => None,
    }
}
