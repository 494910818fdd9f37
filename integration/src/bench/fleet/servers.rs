//! Modelled Redis servers, agents and Dukes, which answer the operator's queries as a bootstrapped, healthy group does.
//!
//! One listener per port serves all groups. The address that a client connects to selects the pod.

mod agent;
mod config;
mod tls;

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use anyhow::{Context, Result, bail};
use duke_resp::{Bytes, BytesMut, Frame, Protocol, RequestDecoder, RequestLimit, encode};
use pipeline_model::{
    api::{
        AGENT_PORT, CLUSTER_BUS_PORT, DUKE_PORT, MASTER_NAME, REDIS_PORT, REDIS_TLS_PORT,
        ShardSpec, names::Names,
    },
    render::tls::Bundle,
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpSocket, TcpStream},
    sync::mpsc::{UnboundedSender, unbounded_channel},
};

use self::{
    config::Config,
    tls::{Acceptors, Stream},
};
use crate::progress;

/// The pod numbers of a group's servers, which are also their ordinals.
pub(super) const DATA: [u16; 3] = [0, 1, 2];
/// The pod numbers of its Dukes.
pub(super) const DUKES: [u16; 3] = [3, 4, 5];
const PODS: u32 = 6;
/// The first address of the testbed's pod range.
const FIRST_ADDRESS: u32 = Ipv4Addr::new(100, 64, 128, 1).to_bits();
/// The replication offset of every server: no client writes.
const OFFSET: u32 = 1000;
/// The fields of a Redis 7.2 server's `INFO` that are the same in all modelled servers.
const INFO: &str = include_str!("servers/info.txt");

/// The files that a group's pods start with.
pub(super) struct Startup {
    pub(super) config: String,
    pub(super) acl: String,
    pub(super) duke_config: String,
    pub(super) tls: Option<Bundle>,
}

/// All groups, by index.
#[derive(Clone, Default)]
pub(super) struct Servers(Arc<Mutex<BTreeMap<u16, Arc<Group>>>>);

pub(super) struct Group {
    pub(super) names: Names,
    index: u16,
    acl: Frame,
    /// The names and values of the settings in `DUKE STATUS`, separated by spaces.
    duke_settings: String,
    tls: Option<Acceptors>,
    /// Present if the groups are the shards of one cluster.
    shard: Option<Box<ShardSpec>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    epoch: u16,
    is_unreachable: bool,
    polls: u32,
    /// The reply to `INFO` or `DUKE STATUS`, by pod. Prepared at each change to leave the CPU to the operator.
    reports: Vec<Frame>,
    config: [Config; DATA.len()],
    subscribers: Vec<UnboundedSender<Frame>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An array of the comma-separated cells.
fn row(cells: &str) -> Frame {
    Frame::command(cells.split(',').map(str::to_owned))
}

/// The servers take turns as master.
fn master_in(epoch: u16) -> u16 {
    DATA[usize::from(epoch) % DATA.len()]
}

fn duke_settings(startup: &Startup) -> String {
    let lines = startup.duke_config.lines();
    let options = lines.filter_map(|line| line.strip_prefix("sentinel "));
    let mut settings: Vec<String> = options
        .map(|it| it.replace(&format!(" {MASTER_NAME} "), " "))
        .collect();
    if let Some(bundle) = &startup.tls {
        let [_, (_, certificate), _] = bundle.files();
        settings.push(format!("certificate {certificate} tls-auth-clients no"));
    }
    settings.join(" ")
}

impl Servers {
    /// Starts the listeners, which run until the process exits.
    pub(super) fn listen() -> Result<Self> {
        let servers = Self::default();
        for port in [REDIS_PORT, REDIS_TLS_PORT, DUKE_PORT, AGENT_PORT] {
            let socket = TcpSocket::new_v4()?;
            socket.bind((Ipv4Addr::UNSPECIFIED, port).into())?;
            tokio::spawn(servers.clone().accept(socket.listen(4096)?));
        }
        Ok(servers)
    }

    pub(super) fn add(
        &self,
        index: u16,
        names: Names,
        shard: Option<Box<ShardSpec>>,
        startup: &Startup,
    ) -> Result<Arc<Group>> {
        let (mut config, mut tls) = (Config::parse(&startup.config), None);
        if let Some(bundle) = &startup.tls {
            for (key, value) in bundle.files().into_iter().chain(bundle.switches()) {
                config.set(key, &value);
            }
            tls = Some(Acceptors::new(&bundle.certificate)?);
        }
        let state = State {
            config: DATA.map(|_| config.clone()),
            ..State::default()
        };
        let group = Arc::new(Group {
            names,
            index,
            acl: Frame::command(startup.acl.lines().map(str::to_owned)),
            duke_settings: duke_settings(startup),
            tls,
            shard,
            state: Mutex::new(state),
        });
        group.elect_next();
        lock(&self.0).insert(index, Arc::clone(&group));
        Ok(group)
    }

    pub(super) fn groups(&self) -> Vec<Arc<Group>> {
        lock(&self.0).values().cloned().collect()
    }

    /// The number of groups whose events the operator subscribes to.
    pub(super) fn subscribed(&self) -> usize {
        let is_subscribed = |group: &&Arc<Group>| {
            lock(&group.state)
                .subscribers
                .iter()
                .any(|it| !it.is_closed())
        };
        self.groups().iter().filter(is_subscribed).count()
    }

    /// How often the operator has polled a group, summed over all groups.
    pub(super) fn polls(&self) -> u32 {
        self.groups().iter().map(|it| lock(&it.state).polls).sum()
    }

    /// The view of the server at `own`, in which gossip has already spread every change.
    fn cluster_nodes(&self, own: Ipv4Addr) -> Frame {
        let groups = self.groups();
        let lines = groups
            .iter()
            .flat_map(|group| DATA.map(|pod| group.cluster_node(pod, own)));
        Frame::bulk(lines.collect::<String>())
    }

    async fn accept(self, listener: TcpListener) {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => drop(tokio::spawn(self.clone().serve(stream))),
                Err(error) => {
                    return progress::say(&format!(
                        "the results are invalid: accepting a connection: {error}"
                    ));
                }
            }
        }
    }

    async fn serve(self, mut stream: TcpStream) -> Result<()> {
        stream.set_nodelay(true)?;
        let local = stream.local_addr()?;
        let IpAddr::V4(ip) = local.ip() else {
            bail!("pods have IPv4 addresses")
        };
        let number = ip.to_bits().wrapping_sub(FIRST_ADDRESS);
        let group = lock(&self.0).get(&(number / PODS).try_into()?).cloned();
        let group = group.context("no pod has this address")?;
        let pod = u16::try_from(number % PODS)?;
        let mut first = [0];
        stream.peek(&mut first).await?;
        if group.is_unreachable() {
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await?;
            return Ok(());
        }
        let is_agent = local.port() == AGENT_PORT;
        let stream: Box<dyn Stream> = match &group.tls {
            Some(acceptors) if first == [tls::HANDSHAKE] => {
                acceptors.accept(stream, is_agent).await?
            }
            Some(_) | None => Box::new(stream),
        };
        if is_agent {
            agent::serve(stream, &group, pod).await
        } else {
            self.serve_commands(stream, &group, pod).await
        }
    }

    async fn serve_commands(
        &self,
        mut stream: Box<dyn Stream>,
        group: &Group,
        pod: u16,
    ) -> Result<()> {
        let (subscriber, mut events) = unbounded_channel();
        let mut decoder = RequestDecoder::new(RequestLimit::default());
        let (mut input, mut output) = (BytesMut::with_capacity(1024), BytesMut::new());
        loop {
            tokio::select! {
                read = stream.read_buf(&mut input) => if read? == 0 { return Ok(()) },
                Some(event) = events.recv() => encode(&event, Protocol::Resp2, &mut output),
            }
            if group.is_unreachable() {
                continue;
            }
            while let Some(words) = decoder.decode(&mut input)? {
                if words == ["CLUSTER", "NODES"] {
                    let nodes = self.cluster_nodes(group.address(pod));
                    encode(&nodes, Protocol::Resp2, &mut output);
                } else {
                    group.answer(pod, &words, &subscriber, &mut output);
                }
            }
            stream.write_all_buf(&mut output).await?;
            stream.flush().await?;
        }
    }
}

impl Group {
    pub(super) fn address(&self, pod: u16) -> Ipv4Addr {
        Ipv4Addr::from_bits(FIRST_ADDRESS + u32::from(self.index) * PODS + u32::from(pod))
    }

    pub(super) fn master(&self) -> u16 {
        master_in(lock(&self.state).epoch)
    }

    pub(super) fn next_master(&self) -> u16 {
        master_in(lock(&self.state).epoch + 1)
    }

    fn is_unreachable(&self) -> bool {
        lock(&self.state).is_unreachable
    }

    /// An unreachable group answers nothing, so the operator's queries time out.
    pub(super) fn set_unreachable(&self, is_unreachable: bool) {
        lock(&self.state).is_unreachable = is_unreachable;
    }

    /// Promotes the next server and publishes `+switch-master`. The previous master rejoins as a replica at once.
    pub(super) fn elect_next(&self) {
        let mut state = lock(&self.state);
        let epoch = state.epoch + 1;
        let [from, to] = [state.epoch, epoch].map(|it| self.address(master_in(it)));
        let servers = DATA.map(|pod| self.info(pod, epoch, &state.config[usize::from(pod)]));
        let dukes = DUKES.map(|pod| self.duke_status(pod, epoch));
        state.epoch = epoch;
        state.reports = servers.into_iter().chain(dukes).collect();
        let event = row(&format!(
            "message,+switch-master,{MASTER_NAME} {from} {REDIS_PORT} {to} {REDIS_PORT}"
        ));
        state
            .subscribers
            .retain(|it| it.send(event.clone()).is_ok());
    }

    fn answer(
        &self,
        pod: u16,
        words: &[Bytes],
        subscriber: &UnboundedSender<Frame>,
        output: &mut BytesMut,
    ) {
        let mut state = lock(&self.state);
        let mut reply = |frame: &Frame| encode(frame, Protocol::Resp2, output);
        let word = |at: usize| words.get(at).map_or(&[][..], |word| word);
        let place = usize::from(pod);
        match (word(0), word(1), words) {
            (b"AUTH", ..) | (b"CLIENT", b"NO-EVICT", _) => reply(&Frame::ok()),
            (b"PING", ..) => reply(&row("pong,")),
            (b"INFO", ..) | (b"DUKE", b"STATUS", _) => {
                state.polls += u32::from(pod == 0);
                reply(&state.reports[place]);
            }
            (b"CLUSTER", b"INFO", _) => reply(&Frame::bulk("cluster_state:ok\r\n")),
            (b"ACL", b"LIST", _) => reply(&self.acl),
            (b"CONFIG", b"GET", [_, _, keys @ ..]) => reply(&state.config[place].reply(keys)),
            (b"CONFIG", b"SET", [_, _, key, value]) => {
                let [key, value] = [key, value].map(|it| String::from_utf8_lossy(it).into_owned());
                state.config[place].set(&key, &value);
                let info = self.info(pod, state.epoch, &state.config[place]);
                state.reports[place] = info;
                reply(&Frame::ok());
            }
            (b"SUBSCRIBE", _, [_, channels @ ..]) => {
                state.subscribers.retain(|it| !it.same_channel(subscriber));
                state.subscribers.push(subscriber.clone());
                for (channel, count) in channels.iter().zip(1..) {
                    let cells = [
                        Frame::bulk("subscribe"),
                        Frame::bulk(channel.clone()),
                        Frame::Integer(count),
                    ];
                    reply(&Frame::Array(cells.into()));
                }
            }
            _ => reply(&Frame::error(
                "ERR the fleet benchmark does not model this command",
            )),
        }
    }

    fn run_id(&self, pod: u16) -> String {
        format!("{:040x}", self.address(pod).to_bits())
    }

    /// A server's line in `CLUSTER NODES`.
    fn cluster_node(&self, pod: u16, own: Ipv4Addr) -> String {
        let (id, ip, master) = (self.run_id(pod), self.address(pod), self.master());
        let myself = if ip == own { "myself," } else { "" };
        let (role, slots) = match &self.shard {
            Some(shard) if pod == master => ("master -".to_owned(), format!(" {}", shard.slots)),
            _ => (format!("slave {}", self.run_id(master)), String::new()),
        };
        let epoch = self.index + 1;
        format!(
            "{id} {ip}:{REDIS_PORT}@{CLUSTER_BUS_PORT} {myself}{role} 0 0 {epoch} connected{slots}\n"
        )
    }

    fn info(&self, pod: u16, epoch: u16, config: &Config) -> Frame {
        let master = master_in(epoch);
        let version = match self.shard {
            Some(_) => "8.8.0 cluster_enabled:1",
            None => "7.2.17 cluster_enabled:0",
        };
        let mut fields = vec![format!(
            "redis_version:{version} run_id:{} maxmemory:{} aof_enabled:{} \
             master_replid:{epoch:040x} master_replid2:{:040x} master_repl_offset:{OFFSET} second_repl_offset:{}",
            self.run_id(pod),
            config.get("maxmemory"),
            u8::from(config.get("appendonly") == "yes"),
            epoch - 1,
            OFFSET + 1,
        )];
        if pod == master {
            fields.push("role:master connected_slaves:2".to_owned());
            let replicas = DATA.into_iter().filter(|it| *it != master).enumerate();
            fields.extend(replicas.map(|(at, replica)| {
                let ip = self.address(replica);
                format!("slave{at}:ip={ip},port={REDIS_PORT},state=online,offset={OFFSET},lag=0")
            }));
        } else {
            fields.push(format!(
                "role:slave master_host:{} master_port:{} master_link_status:up master_last_io_seconds_ago:0 \
                 master_sync_in_progress:0 slave_read_repl_offset:{OFFSET} slave_repl_offset:{OFFSET} slave_priority:100 \
                 slave_read_only:1 replica_announced:1 connected_slaves:0",
                self.address(master),
                self.replication_port(),
            ));
        }
        let fields = fields.join(" ").replace(' ', "\n");
        Frame::bulk(format!("{INFO}{fields}\n").replace('\n', "\r\n"))
    }

    fn replication_port(&self) -> u16 {
        if self.tls.is_some() {
            REDIS_TLS_PORT
        } else {
            REDIS_PORT
        }
    }

    fn duke_status(&self, pod: u16, epoch: u16) -> Frame {
        let master = self.address(master_in(epoch));
        let members = DUKES.map(|duke| {
            let (id, ip) = (self.run_id(duke), self.address(duke));
            row(&format!("{id},{ip},{DUKE_PORT},up,yes"))
        });
        let nodes = DATA.map(|server| {
            let (id, ip) = (self.run_id(server), self.address(server));
            let role = if ip == master {
                "master,,0,".to_owned()
            } else {
                format!("replica,{master},{REDIS_PORT},up")
            };
            row(&format!("{ip},{REDIS_PORT},up,{role},{OFFSET},{id},,yes"))
        });
        let mut scalars = format!(
            "myid {} memory yes generation 1 current-epoch {epoch} config-epoch {epoch} master-ip {master} \
             master-port {REDIS_PORT} flags master failover-state none awaits-request 0 \
             roster 1.1.0 roster-in-force yes nodes-version 1 quorum 2 leader-epoch {epoch} \
             passwords 0123456789abcdef witnesses 0 automatic-failover yes {}",
            self.run_id(pod),
            self.duke_settings,
        );
        if let Some(shard) = &self.shard {
            scalars = format!(
                "{scalars} slots-version {} slots {}",
                shard.version, shard.slots
            );
        }
        let scalars = scalars.split(' ').map(|it| Frame::bulk(it.to_owned()));
        let electors = DUKES.map(|duke| Frame::bulk(self.run_id(duke)));
        let tables = [
            ("electors", electors),
            ("members", members),
            ("nodes", nodes),
        ]
        .into_iter();
        let tables = tables.flat_map(|(key, rows)| [Frame::bulk(key), Frame::Array(rows.into())]);
        Frame::Array(scalars.chain(tables).collect())
    }
}
