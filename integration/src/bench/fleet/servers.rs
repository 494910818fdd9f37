//! Modelled Redis servers and Dukes, which answer the operator's queries as a bootstrapped, healthy group does.
//!
//! One listener per port serves all groups. The address that a client connects to selects the pod.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use anyhow::{Context, Result, bail, ensure};
use duke_resp::{Bytes, BytesMut, Frame, Protocol, RequestDecoder, RequestLimit, encode};
use pipeline_model::api::{
    AGENT_PORT, CLUSTER_BUS_PORT, DUKE_PORT, MASTER_NAME, REDIS_PORT, ShardSpec, names::Names,
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpSocket, TcpStream},
    sync::mpsc::{UnboundedSender, unbounded_channel},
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

/// All groups, by index.
#[derive(Clone, Default)]
pub(super) struct Servers(Arc<Mutex<BTreeMap<u16, Arc<Group>>>>);

pub(super) struct Group {
    pub(super) names: Names,
    index: u16,
    acl: Frame,
    /// Present if the groups are the shards of one cluster.
    shard: Option<Box<ShardSpec>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    epoch: u16,
    is_unreachable: bool,
    polls: u32,
    /// The reply to `INFO` or `DUKE STATUS`, by pod. Prepared once per epoch to leave the CPU to the operator.
    reports: Vec<Frame>,
    config: [BTreeMap<Bytes, Bytes>; DATA.len()],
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

impl Servers {
    /// Starts the listeners, which run until the process exits.
    pub(super) fn listen() -> Result<Self> {
        let servers = Self::default();
        for port in [REDIS_PORT, DUKE_PORT, AGENT_PORT] {
            let socket = TcpSocket::new_v4()?;
            socket.bind((Ipv4Addr::UNSPECIFIED, port).into())?;
            tokio::spawn(servers.clone().accept(socket.listen(4096)?));
        }
        Ok(servers)
    }

    /// Adds a group whose servers started with this `redis.conf` and ACL file.
    pub(super) fn add(
        &self,
        index: u16,
        names: Names,
        shard: Option<Box<ShardSpec>>,
        config: &str,
        acl: &str,
    ) -> Arc<Group> {
        let directives = config.lines().filter_map(|line| line.split_once(' '));
        let config =
            directives.map(|(key, value)| (key.to_owned().into(), value.to_owned().into()));
        let state = State {
            config: DATA.map(|_| config.clone().collect()),
            ..State::default()
        };
        let group = Arc::new(Group {
            names,
            index,
            acl: Frame::command(acl.lines().map(str::to_owned)),
            shard,
            state: Mutex::new(state),
        });
        group.elect_next();
        lock(&self.0).insert(index, Arc::clone(&group));
        group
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
        let pod = usize::try_from(number % PODS)?;
        let (subscriber, mut events) = unbounded_channel();
        let mut decoder = RequestDecoder::new(RequestLimit::default());
        let (mut input, mut output) = (BytesMut::with_capacity(1024), BytesMut::new());
        loop {
            tokio::select! {
                read = stream.read_buf(&mut input) => if read? == 0 { return Ok(()) },
                Some(event) = events.recv() => encode(&event, Protocol::Resp2, &mut output),
            }
            if lock(&group.state).is_unreachable {
                continue;
            }
            ensure!(local.port() != AGENT_PORT, "agents are not modelled");
            while let Some(words) = decoder.decode(&mut input)? {
                if words == ["CLUSTER", "NODES"] {
                    let nodes = self.cluster_nodes(ip);
                    encode(&nodes, Protocol::Resp2, &mut output);
                } else {
                    group.answer(pod, &words, &subscriber, &mut output);
                }
            }
            stream.write_all_buf(&mut output).await?;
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

    /// An unreachable group answers nothing, so the operator's queries time out.
    pub(super) fn set_unreachable(&self, is_unreachable: bool) {
        lock(&self.state).is_unreachable = is_unreachable;
    }

    /// Promotes the next server and publishes `+switch-master`. The previous master rejoins as a replica at once.
    pub(super) fn elect_next(&self) {
        let mut state = lock(&self.state);
        let epoch = state.epoch + 1;
        let [from, to] = [state.epoch, epoch].map(|it| self.address(master_in(it)));
        let servers = DATA.map(|pod| self.info(pod, epoch));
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
        pod: usize,
        words: &[Bytes],
        subscriber: &UnboundedSender<Frame>,
        output: &mut BytesMut,
    ) {
        let mut state = lock(&self.state);
        let mut reply = |frame: &Frame| encode(frame, Protocol::Resp2, output);
        let word = |at: usize| words.get(at).map_or(&[][..], |word| word);
        match (word(0), word(1), words) {
            (b"AUTH", ..) => reply(&Frame::ok()),
            (b"PING", ..) => reply(&row("pong,")),
            (b"INFO", ..) | (b"DUKE", b"STATUS", _) => {
                state.polls += u32::from(pod == 0);
                reply(&state.reports[pod]);
            }
            (b"CLUSTER", b"INFO", _) => reply(&Frame::bulk("cluster_state:ok\r\n")),
            (b"ACL", b"LIST", _) => reply(&self.acl),
            (b"CONFIG", b"GET", [_, _, keys @ ..]) => {
                let pair = |key: &Bytes| Some([key.clone(), state.config[pod].get(key)?.clone()]);
                reply(&Frame::command(keys.iter().filter_map(pair).flatten()));
            }
            (b"CONFIG", b"SET", [_, _, key, value]) => {
                state.config[pod].insert(key.clone(), value.clone());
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

    fn info(&self, pod: u16, epoch: u16) -> Frame {
        let master = master_in(epoch);
        let version = match self.shard {
            Some(_) => "8.8.0 cluster_enabled:1",
            None => "7.0.15",
        };
        let mut fields = vec![format!(
            "redis_version:{version} run_id:{} loading:0 connected_clients:5 maxclients:10000 used_memory:1048576 \
             master_replid:{epoch:040x} master_replid2:{:040x} master_repl_offset:{OFFSET} second_repl_offset:{} \
             db0:keys=10,expires=0,avg_ttl=0",
            self.run_id(pod),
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
                "role:slave master_host:{} master_port:{REDIS_PORT} master_link_status:up slave_repl_offset:{OFFSET}",
                self.address(master)
            ));
        }
        // A real reply has about this many more fields, which the operator has to parse.
        fields.extend((0..160).map(|at| format!("unused_statistic_{at}:0")));
        Frame::bulk(fields.join(" ").replace(' ', "\r\n"))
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
             roster 1.1.0 roster-in-force yes nodes-version 1 quorum 2",
            self.run_id(pod)
        );
        if let Some(shard) = &self.shard {
            scalars = format!(
                "{scalars} slots-version {} slots {}",
                shard.version, shard.slots
            );
        }
        let scalars = scalars.split(' ').map(|it| Frame::bulk(it.to_owned()));
        let tables = [("members", members), ("nodes", nodes)].into_iter();
        let tables = tables.flat_map(|(key, rows)| [Frame::bulk(key), Frame::Array(rows.into())]);
        Frame::Array(scalars.chain(tables).collect())
    }
}
