//! The operator's queries and commands to one Duke, the sentinel that monitors the master and performs failovers.
//!
//! `DUKE STATUS` reads its state. `DUKE ROSTER`, `NODES` and `EXTERNAL` send it the lists of Dukes, data servers and external
//! addresses. `DUKE SEED` bootstraps its election state, `DUKE HANDOVER` requests a switchover, and `SENTINEL SET` changes a
//! setting.
//!
//! The status parser skips unknown keys, because a newer Duke may report more. It is strict where a misreading could change
//! the master: a master, member or server address that does not parse is an error.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use duke_core::{
    ExternalAddress,
    settings::{CLIENT_PORTS, CONFIRMATIONS, Durability, Encryption, HOSTNAMES, WITNESSES},
};
use redis::{Value, cmd, from_redis_value_ref};

pub use self::known_node::KnownNode;
use super::{Connection, Credentials, Error};

mod known_node;
pub mod slots;

/// The name under which clients know the group's master.
pub const MASTER_NAME: &str = "mymaster";

/// The column of a member's row that holds `up` or `down`.
const MEMBER_STATE: usize = 3;
/// The column of a member's row with the error by which that member rejects the Duke's login.
const MEMBER_REFUSAL: usize = 5;

/// A Duke's identity in the roster, the group's membership list.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Member {
    /// Its run ID, 40 hexadecimal digits.
    pub id: String,
    /// Where it listens.
    pub address: SocketAddr,
}

/// The version of the roster that a Duke holds.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub struct Version {
    /// The group's generation when the roster was created.
    pub generation: u64,
    /// The roster's number within that generation, or 0 if the Duke has none.
    pub number: u64,
    /// Distinguishes rosters that have the same number.
    pub names: String,
}

/// A membership list to send to the Dukes.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Roster {
    /// The group's generation.
    pub generation: u64,
    /// The roster's number within that generation, one more than that of the roster it replaces.
    pub number: u64,
    /// How many Dukes must agree that the master is down.
    pub quorum: u32,
    /// All Dukes of the group.
    pub members: Vec<Member>,
}

impl Roster {
    /// Whether the reporting Duke is a member.
    #[must_use]
    pub fn names(&self, report: &DukeReport) -> bool {
        self.members.iter().any(|one| one.id == report.id)
    }

    /// Whether the reporting Duke holds exactly this roster.
    #[must_use]
    pub fn is_held_by(&self, report: &DukeReport) -> bool {
        let Version {
            generation, number, ..
        } = report.version;
        let same = |one: &Member| report.members.contains(one);
        (generation, number, report.quorum) == (self.generation, self.number, self.quorum)
            && report.members.len() == self.members.len()
            && self.members.iter().all(same)
    }
}

/// The parsed reply to `DUKE STATUS`.
#[derive(Clone, Debug, Eq, PartialEq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct DukeReport {
    /// The Duke's run ID.
    pub id: String,
    /// Whether it has election state for the group, and so may vote.
    pub memory: bool,
    /// The group's generation as it knows it, or 0.
    pub generation: u64,
    /// The highest epoch it has seen.
    pub current_epoch: u64,
    /// The epoch in which its master was elected.
    pub config_epoch: u64,
    /// The master it knows.
    pub master: Option<SocketAddr>,
    /// Sentinel's flags of the master (`s_down`, `o_down`, `failover_in_progress`, …).
    pub flags: Vec<String>,
    /// Whether it could replace the failed master, but waits for a request.
    pub awaits_request: bool,
    /// Whether it runs a release that this operator cannot manage.
    pub is_unsupported: bool,
    /// The stage of the current failover, or `none`.
    pub failover_state: String,
    /// The version of the roster by which it votes.
    pub version: Version,
    /// Whether it knows that this roster is active, so that the next one may follow.
    pub in_force: bool,
    /// The IDs of the Dukes among which a majority is needed. They come from the previous roster until the current one is
    /// known to be active. Empty if the Duke has no roster or does not know them.
    pub electors: Vec<String>,
    /// The previous roster's version and members, until the current one is known to be active. `None` if the Duke does not
    /// know them.
    pub former: Option<(Version, Vec<Member>)>,
    /// The version of its list of data servers.
    pub nodes_version: u64,
    /// How many Dukes must agree that the master is down.
    pub quorum: u32,
    /// The members of its roster, including itself.
    pub members: Vec<Member>,
    /// The addresses of the members that it considers down.
    pub lost_members: Vec<SocketAddr>,
    /// The data servers that the operator has listed with it.
    pub nodes: Vec<KnownNode>,
    /// Why there is currently no master or no promotion. Otherwise empty.
    pub reason: String,
    /// The members that reject its login, by run ID, with their error messages.
    pub refused_by: BTreeMap<String, String>,
    /// Its current Sentinel settings, such as `down-after-milliseconds`.
    pub settings: BTreeMap<String, String>,
    /// The certificate file that it has loaded. Empty without TLS.
    pub certificate: String,
    /// A fingerprint of the passwords that it has loaded.
    pub passwords: String,
    /// Details of the last master change, if this Duke led it and has not restarted since.
    pub account: Option<Account>,
    /// The bytes of unreplicated writes that the previous master discarded, if it rejoined with any.
    pub given_up_bytes: Option<u64>,
    /// The data servers' external addresses. `None` if the Duke has no external port.
    pub external: Option<BTreeMap<SocketAddr, ExternalAddress>>,
}

/// The cause and timings of a master change.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Account {
    /// Why the Dukes considered the previous master down. Empty if it was healthy.
    pub evidence: String,
    /// The duration of each stage in milliseconds, by stage name.
    pub stages: BTreeMap<String, u64>,
}

impl DukeReport {
    /// The number of Dukes in its roster, or 0 if it has none yet.
    #[must_use]
    pub fn size(&self) -> u32 {
        u32::try_from(self.members.len()).unwrap_or(u32::MAX)
    }

    /// Whether `duke` is in its roster.
    #[must_use]
    pub fn lists(&self, duke: &Self) -> bool {
        self.members.iter().any(|one| one.id == duke.id)
    }

    /// Whether a failover is under way at this Duke.
    #[must_use]
    pub fn is_failing_over(&self) -> bool {
        self.flags.iter().any(|flag| flag == "failover_in_progress")
            || !matches!(self.failover_state.as_str(), "" | "none" | "no_failover")
    }

    /// Whether it was elected to lead a failover. A mere candidate does not count, because it may never win.
    #[must_use]
    pub fn leads_failover(&self) -> bool {
        self.is_failing_over() && !matches!(&self.failover_state[..], "none" | "wait_start")
    }

    /// Whether this Duke considers the master down, subjectively or objectively.
    #[must_use]
    pub fn holds_master_down(&self) -> bool {
        let is_down = |flag: &String| flag == "s_down" || flag == "o_down";
        self.flags.iter().any(is_down)
    }
}

/// The field of a Duke that waits for a request to fail over. Every supported Duke reports it.
const AWAITS_REQUEST: &str = "awaits-request";

/// The arguments of `DUKE SEED`, from which a Duke builds its election state at a bootstrap.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Seed {
    /// The new generation, one more than any before.
    pub generation: u64,
    /// The group's master.
    pub master: SocketAddr,
    /// The epoch in which that master was selected.
    pub epoch: u64,
}

/// Queries a Duke's status.
///
/// # Errors
/// If the connection breaks, or the reply is late or malformed.
pub async fn fetch_report(connection: &Connection) -> Result<DukeReport, Error> {
    let answer: Value = connection.ask(cmd("DUKE").arg("STATUS")).await?;
    let address = connection.address();
    read_status(&answer).map_err(|message| Error::Garbled { address, message })
}

/// Sends a Duke the complete roster.
///
/// # Errors
/// If the Duke is unreachable, holds a newer roster (`STALE`), or cannot accept this one yet (`EARLY`).
pub async fn tell_roster(
    address: SocketAddr,
    credentials: &Credentials,
    roster: &Roster,
    limit: Duration,
) -> Result<(), Error> {
    let mut command = cmd("DUKE");
    command.arg("ROSTER").arg(roster.generation);
    command.arg(roster.number);
    add_members(&mut command, roster.quorum, &roster.members);
    order(address, credentials, &command, limit).await
}

fn add_members(command: &mut redis::Cmd, quorum: u32, members: &[Member]) {
    command.arg(quorum);
    for member in members {
        command.arg(format!("{}@{}", member.id, member.address));
    }
}

/// Sends a Duke the complete list of the group's data servers.
///
/// # Errors
/// If the Duke is unreachable or holds a newer list (`STALE`).
pub async fn tell_nodes(
    address: SocketAddr,
    credentials: &Credentials,
    version: u64,
    nodes: &[SocketAddr],
    limit: Duration,
) -> Result<(), Error> {
    let mut command = cmd("DUKE");
    command.arg("NODES").arg(version);
    for node in nodes {
        command.arg(node.to_string());
    }
    order(address, credentials, &command, limit).await
}

/// Replaces the addresses that a Duke returns on its external port.
///
/// # Errors
/// When the Duke is unreachable or refuses.
pub async fn tell_external(
    address: SocketAddr,
    credentials: &Credentials,
    addresses: &BTreeMap<SocketAddr, ExternalAddress>,
    limit: Duration,
) -> Result<(), Error> {
    let mut command = cmd("DUKE");
    command.arg("EXTERNAL");
    for (node, external) in addresses {
        command.arg(node.to_string()).arg(external.to_string());
    }
    order(address, credentials, &command, limit).await
}

/// Bootstraps a Duke's election state with this master and these members.
///
/// # Errors
/// If the Duke is unreachable or has newer state (`STALE`).
pub async fn seed(
    address: SocketAddr,
    credentials: &Credentials,
    seed: Seed,
    (quorum, members): (u32, &[Member]),
    limit: Duration,
) -> Result<(), Error> {
    let mut command = cmd("DUKE");
    command
        .arg("SEED")
        .arg(seed.generation)
        .arg(seed.master.ip().to_string())
        .arg(seed.master.port())
        .arg(seed.epoch);
    add_members(&mut command, quorum, members);
    order(address, credentials, &command, limit).await
}

/// Changes one Sentinel setting of a running Duke.
///
/// # Errors
/// If the Duke is unreachable or rejects the value.
pub async fn set(
    address: SocketAddr,
    credentials: &Credentials,
    option: &str,
    value: &str,
    limit: Duration,
) -> Result<(), Error> {
    let mut command = cmd("SENTINEL");
    command.arg("SET").arg(MASTER_NAME).arg(option).arg(value);
    order(address, credentials, &command, limit).await
}

/// Requests a switchover from the server `from` to the server `to`, or to the best replica if `to` is `None`. Succeeds
/// without effect if `from` is no longer the master.
///
/// # Errors
/// If the Duke is unreachable or cannot switch over now (`NOGOODSLAVE`, `INPROG`, `NOMAJORITY`).
pub async fn hand_over(
    address: SocketAddr,
    credentials: &Credentials,
    (from, to): (SocketAddr, Option<SocketAddr>),
    limit: Duration,
) -> Result<(), Error> {
    let mut command = cmd("DUKE");
    command.arg("HANDOVER");
    for node in [Some(from), to].into_iter().flatten() {
        command.arg(node.ip().to_string()).arg(node.port());
    }
    let asked = order(address, credentials, &command, limit).await;
    let refusal = asked.as_ref().err().and_then(Error::answer);
    match refusal {
        Some(text) if text.starts_with("NOTMASTER") => Ok(()),
        Some(_) | None => asked,
    }
}

async fn order(
    address: SocketAddr,
    credentials: &Credentials,
    command: &redis::Cmd,
    limit: Duration,
) -> Result<(), Error> {
    let connection = Connection::open(address, credentials, limit).await?;
    connection.ask::<()>(command).await
}

/// Reads the flat key–value array of `DUKE STATUS`.
fn read_fields(answer: &Value) -> Result<BTreeMap<&str, &Value>, String> {
    let Value::Array(items) = answer else {
        return Err("the status is no array".to_owned());
    };
    let mut fields = BTreeMap::new();
    for pair in items.chunks(2) {
        let [key, value] = pair else {
            return Err("the status has a key without a value".to_owned());
        };
        let key = if let Value::BulkString(key) = key {
            std::str::from_utf8(key).ok()
        } else if let Value::SimpleString(key) = key {
            Some(key.as_str())
        } else {
            None
        };
        fields.insert(key.ok_or("the status has a key that is not text")?, value);
    }
    Ok(fields)
}

fn read_status(answer: &Value) -> Result<DukeReport, String> {
    let fields = read_fields(answer)?;
    let word = |key: &str| {
        fields
            .get(key)
            .map_or(Ok(String::new()), |value| text(value))
    };
    let number = |key: &str| word(key).map(|text| text.parse::<u64>().unwrap_or(0));
    let master = match word("master-ip")?.as_str() {
        "" => None,
        ip => Some(address(ip, &word("master-port")?)?),
    };
    let optional = slots::FIELDS.into_iter().chain([HOSTNAMES]);
    let settings = [
        "down-after-milliseconds",
        "failover-timeout",
        "parallel-syncs",
        "tls-auth-clients",
        Encryption::OPTION,
        Durability::OPTION,
        WITNESSES,
        CONFIRMATIONS,
        CLIENT_PORTS,
    ]
    .into_iter()
    .chain(optional.filter(|it| fields.contains_key(*it)))
    .map(|key| Ok((key.to_owned(), word(key)?)))
    .collect::<Result<_, String>>()?;
    let electors = fields.get("electors").copied();
    let members = rows(fields.get("members").copied())?;
    let former = read_members(&rows(fields.get("former-members").copied())?)?;
    let former_version = version(&word("former-roster")?)?;
    Ok(DukeReport {
        id: word("myid")?,
        memory: word("memory")? == "yes",
        generation: number("generation")?,
        current_epoch: number("current-epoch")?,
        config_epoch: number("config-epoch")?,
        master,
        flags: word("flags")?.split(',').map(str::to_owned).collect(),
        awaits_request: word(AWAITS_REQUEST)? == "1",
        is_unsupported: !fields.contains_key(AWAITS_REQUEST),
        failover_state: word("failover-state")?,
        version: version(&word("roster")?)?,
        in_force: word("roster-in-force")? == "yes",
        nodes_version: number("nodes-version")?,
        electors: electors.map_or(Ok(Vec::new()), |all| {
            from_redis_value_ref(all).map_err(|error| format!("the electors: {error}"))
        })?,
        quorum: number("quorum").map(|quorum| u32::try_from(quorum).unwrap_or(0))?,
        former: (!former.is_empty()).then_some((former_version, former)),
        members: read_members(&members)?,
        lost_members: members.iter().filter_map(|row| lost(row)).collect(),
        reason: word("reason")?,
        refused_by: members.iter().filter_map(|row| refusal(row)).collect(),
        nodes: rows(fields.get("nodes").copied())?
            .iter()
            .map(|row| KnownNode::read(row))
            .collect::<Result<_, _>>()?,
        settings,
        certificate: word("certificate")?,
        passwords: word("passwords")?,
        account: read_account(&word("made-because")?, fields.get("made-within").copied())?,
        given_up_bytes: word("given-up-bytes")?.parse().ok(),
        external: fields.get("external").copied().map(read_external),
    })
}

/// Skips unreadable rows, which the next plan then replaces.
fn read_external(table: &Value) -> BTreeMap<SocketAddr, ExternalAddress> {
    let entry = |row: Vec<String>| Some((row.first()?.parse().ok()?, row.get(1)?.parse().ok()?));
    let rows = rows(Some(table)).unwrap_or_default();
    rows.into_iter().filter_map(entry).collect()
}

/// Parses the details of the last master change. Returns `None` if the status has no stage timings.
fn read_account(evidence: &str, stages: Option<&Value>) -> Result<Option<Account>, String> {
    let Some(stages) = stages else {
        return Ok(None);
    };
    let stage = |row: &Vec<String>| {
        let [name, ms] = row.as_slice() else {
            return None;
        };
        Some((name.clone(), ms.parse().ok()?))
    };
    Ok(Some(Account {
        evidence: evidence.to_owned(),
        stages: rows(Some(stages))?.iter().filter_map(stage).collect(),
    }))
}

/// Reads `generation.number.names`.
fn version(text: &str) -> Result<Version, String> {
    if text.is_empty() {
        return Ok(Version::default());
    }
    let mut fields = text.splitn(3, '.');
    let mut field = || fields.next().unwrap_or_default();
    let (generation, number, names) = (field().parse(), field().parse(), field().to_owned());
    match (generation, number) {
        (Ok(generation), Ok(number)) => Ok(Version {
            generation,
            number,
            names,
        }),
        _ => Err(format!("{text:?} names no list of Dukes")),
    }
}

fn read_members(rows: &[Vec<String>]) -> Result<Vec<Member>, String> {
    rows.iter().map(|row| read_member(row)).collect()
}

fn read_member(row: &[String]) -> Result<Member, String> {
    let [id, ip, port, ..] = row else {
        return Err("a member row is too short".to_owned());
    };
    Ok(Member {
        id: id.clone(),
        address: address(ip, port)?,
    })
}

/// A member's address, if the Duke considers it down.
fn lost(row: &[String]) -> Option<SocketAddr> {
    let member = read_member(row).ok()?;
    (row.get(MEMBER_STATE)? == "down").then_some(member.address)
}

/// A member's ID and the error with which it rejects the Duke's login, if the row has one.
fn refusal(row: &[String]) -> Option<(String, String)> {
    let (id, refusal) = (row.first()?, row.get(MEMBER_REFUSAL)?);
    (!refusal.is_empty()).then(|| (id.clone(), refusal.clone()))
}

fn rows(value: Option<&Value>) -> Result<Vec<Vec<String>>, String> {
    value.map_or(Ok(Vec::new()), |table| {
        from_redis_value_ref(table).map_err(|error| format!("a table of the status: {error}"))
    })
}

fn text(value: &Value) -> Result<String, String> {
    from_redis_value_ref(value).map_err(|error| format!("a cell of the status: {error}"))
}

fn address(ip: &str, port: &str) -> Result<SocketAddr, String> {
    let ip: IpAddr = ip.parse().map_err(|_| format!("{ip:?} is no address"))?;
    let port: u16 = port.parse().map_err(|_| format!("{port:?} is no port"))?;
    Ok(SocketAddr::new(ip, port))
}

#[cfg(test)]
mod tests;
