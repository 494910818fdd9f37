//! The last step of `migrate --undo`: gives the old deployment its own addresses, settings and proxies again.
//!
//! Clients already write to it, and its Sentinels may fail over at any time. Until a proxy has found the master, its Service bypasses
//! it and selects the master's pod. Every wait here therefore watches the master, and moves those Services to its successor.

use std::{net::SocketAddr, time::Duration};

use k8s_openapi::api::core::v1::Service;
use tokio::time::{Instant, sleep};

use super::{
    MINUTE, POLL, SECOND,
    script::{Script, Server, Step},
    side::{self, Side},
    switch, tolerate, within,
};
use crate::{
    kubernetes::decode::Decode as _,
    plugin::{
        cluster::Cluster,
        output::{
            error::describe,
            progress::{START_MAX, note},
        },
        source::survey::member::Role,
    },
    render::service::POD_NAME,
};

/// For how long the cluster's DNS lets a cache keep a pod's name.
const DNS_TTL: Duration = Duration::from_secs(30);

/// `switched` is when the Services returned.
pub(super) async fn run(cluster: &Cluster, script: &Script, old: &mut Side<'_>, switched: Instant) {
    let Some(first) = script.to.iter().find(|it| it.role == Role::Master) else {
        return;
    };
    let mut watch = Watch {
        cluster,
        script,
        master: first,
    };
    if let Some(name) = &script.master_name {
        // A Sentinel that asked another cache than this pod would find no master under the name, and fail over.
        if name.parse::<SocketAddr>().is_err() {
            watch
                .sleep(DNS_TTL.saturating_sub(switched.elapsed()))
                .await;
        }
        // The name is that of the first master, so after a failover it would undo the Sentinels' decision.
        if watch.reaches(old, name, Some(first), MINUTE * 2).await {
            tolerate(old.run(Step::Rename, None).await);
        }
    }
    if old.has(Step::Settle)
        && let Ok(marks) = old.marks().await
    {
        // Replicas reconnect and acknowledge once a second.
        watch.sleep(SECOND * 2).await;
        let marks = old.marks().await.unwrap_or(marks);
        let is_over = async || {
            watch.follow().await.is_some_and(|it| it.pod != first.pod)
                || old.have_replicas_reached(&marks).await
        };
        within(START_MAX, is_over).await;
        watch.sleep(SECOND).await;
        tolerate(old.run(Step::Settle, None).await);
    }
    let deadline = Instant::now() + MINUTE;
    for proxy in script.bypasses.iter().flat_map(|it| &it.proxies) {
        let limit = deadline.saturating_duration_since(Instant::now());
        watch.reaches(old, &proxy.to_string(), None, limit).await;
    }
}

/// Keeps the Services that bypass a proxy on the master.
struct Watch<'a> {
    cluster: &'a Cluster,
    script: &'a Script,
    /// The server that they select.
    master: &'a Server,
}

impl<'a> Watch<'a> {
    /// Finds the master after a short pause, and moves the Services if it has changed. The next call repeats a failed write.
    async fn follow(&mut self) -> Option<&'a Server> {
        sleep(POLL * 10).await;
        let master = side::master(&self.script.to).await?;
        if master.pod != self.master.pod {
            match Box::pin(self.select(master)).await {
                Ok(()) => self.master = master,
                Err(error) => note(&describe(error)),
            }
        }
        Some(master)
    }

    async fn select(&self, master: &Server) -> anyhow::Result<()> {
        let Script {
            services, bypasses, ..
        } = self.script;
        let mut moved = Vec::new();
        for direct in services {
            let name = &direct["metadata"]["name"];
            if bypasses
                .iter()
                .any(|it| it.service["metadata"]["name"] == *name)
            {
                let mut service = Service::decode_value(direct)?;
                let selector = [(POD_NAME.to_owned(), master.pod.clone())];
                service.spec.get_or_insert_default().selector = Some(selector.into());
                moved.push(service);
            }
        }
        switch(self.cluster, self.script, &moved).await
    }

    async fn sleep(&mut self, length: Duration) {
        let never = async || {
            self.follow().await;
            false
        };
        within(length, never).await;
    }

    /// Waits until `address` leads to the master. Gives up if there is none, or if another server replaces the `required` one.
    async fn reaches(
        &mut self,
        old: &mut Side<'_>,
        address: &str,
        required: Option<&Server>,
        limit: Duration,
    ) -> bool {
        let mut is_reached = false;
        let is_decided = async || match self.follow().await {
            // A master that is only slow to accept connections still answers on the open one.
            None => old.marks().await.is_err(),
            Some(master) if required.is_some_and(|it| it.pod != master.pod) => true,
            Some(master) => {
                is_reached = Box::pin(side::connect(master, address)).await.is_ok();
                is_reached
            }
        };
        within(limit, is_decided).await;
        is_reached
    }
}

#[cfg(test)]
mod tests {
    use std::{
        collections::BTreeMap,
        sync::{
            Arc,
            atomic::{AtomicBool, Ordering},
        },
    };

    use hyper::{Request, Response};
    use kube::{Client, client::Body};
    use serde_json::{Value, json};
    use tokio::{
        io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
        net::{TcpListener, TcpStream},
    };

    use super::{
        super::script::{Bypass, Transfer},
        *,
    };
    use crate::plugin::cluster::kubectl::Kubectl;

    /// Answers `INFO` with the role. Like a server that a Sentinel reconfigures, it closes its connections when that changes.
    async fn serve(stream: TcpStream, is_master: Arc<AtomicBool>) -> Option<()> {
        let (reader, mut writer) = stream.into_split();
        let mut lines = BufReader::new(reader).lines();
        let was_master = is_master.load(Ordering::SeqCst);
        loop {
            let count: usize = lines.next_line().await.ok()??[1..].parse().ok()?;
            let mut words = Vec::new();
            for _ in 0..count * 2 {
                words.push(lines.next_line().await.ok()??);
            }
            let reply = match words[1].as_str() {
                _ if is_master.load(Ordering::SeqCst) != was_master => return None,
                "INFO" if was_master => "+role:master\r\n",
                "INFO" => "+role:slave\r\n",
                _ => "+PONG\r\n",
            };
            writer.write_all(reply.as_bytes()).await.ok()?;
        }
    }

    async fn server(pod: &str, role: Role) -> (Server, Arc<AtomicBool>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Server {
            pod: pod.to_owned(),
            address: listener.local_addr().unwrap(),
            tls: None,
            login: Vec::new(),
            role,
            run_id: None,
            drifts: false,
            announces: None,
            commands: BTreeMap::new(),
        };
        let is_master = Arc::new(AtomicBool::new(role == Role::Master));
        let shared = Arc::clone(&is_master);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, Arc::clone(&shared)));
            }
        });
        (server, is_master)
    }

    #[tokio::test]
    async fn a_bypass_follows_a_failover_during_the_wait_for_dns() {
        let (master, _) = server("old-0", Role::Master).await;
        let (replica, is_promoted) = server("old-1", Role::Replica).await;
        let service = |name| json!({ "metadata": { "name": name }, "spec": { "selector": { POD_NAME: "old-0" } } });
        let script = Script {
            is_return: true,
            master_name: Some(format!("localhost:{}", master.address.port())),
            to: vec![master, replica],
            services: vec![service("direct"), service("proxy")],
            bypasses: vec![Bypass {
                service: service("proxy"),
                proxies: Vec::new(),
            }],
            ..Script::new("shop".to_owned(), Transfer::Replication)
        };
        let (mock, mut requests) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let kubectl = Kubectl {
            context: None,
            namespace: "tea".to_owned(),
        };
        let cluster = Cluster::new(Client::new(mock, "tea"), kubectl);
        let mut old = Side::connect(&script.to).await;
        let failover = async {
            sleep(POLL * 30).await;
            is_promoted.store(true, Ordering::SeqCst);
            requests.next_request().await.unwrap().0
        };
        let request = tokio::select! {
            request = failover => request,
            () = Box::pin(run(&cluster, &script, &mut old, Instant::now())) => panic!("no Service was moved"),
        };
        assert!(request.uri().path().ends_with("/services/proxy"));
        let body = request.into_body().collect_bytes().await.unwrap();
        let written: Value = serde_json::from_slice(&body).unwrap();
        assert_eq!(written["spec"]["selector"], json!({ POD_NAME: "old-1" }));
    }
}
