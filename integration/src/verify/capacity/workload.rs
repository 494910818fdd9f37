//! The application: writes a schedule's phases to whichever server is the master.
//!
//! It continues after a refusal or a closed connection, and counts them. Values are slices of one random buffer, so that a
//! development build keeps up with the server.

use std::{
    io::Write as _,
    net::SocketAddr,
    ops::Range,
    sync::atomic::{AtomicBool, Ordering},
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use duke_testkit::wire::Wire;
use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

use super::{
    configuration::Sizes,
    info::{Info, PATIENCE},
    schedule::{Phase, Shape},
};

const NOISE: usize = 256 << 10;
/// The most bytes that a fill sends before it reads the replies.
const ROUND: usize = 1 << 20;
/// The elements in one command of a fill.
const COMMAND: usize = 100;
/// The elements in one hash, sorted set or stream. A multiple of [`COMMAND`].
const COLLECTION: usize = 40_000;
/// The time for one round of a refill.
const REFILL_ROUND: Duration = Duration::from_millis(25);
/// A fill ends when the server has had no room for so long, for example because its agent has lowered `maxmemory`.
const NO_ROOM: Duration = Duration::from_secs(4);
/// The errors of a server that is full, or whose last fork was stopped.
const REFUSALS: [&str; 2] = ["OOM", "MISCONF"];
/// The errors of a server that is not the master now.
const DEPOSED: [&str; 4] = ["READONLY", "LOADING", "MASTERDOWN", "UNBLOCKED"];

/// The elements that one fill has written.
#[derive(Debug, Clone, Copy)]
struct Series {
    id: usize,
    shape: Shape,
    elements: usize,
    /// Only the keys whose number is a multiple of this are left.
    stride: usize,
}

impl Series {
    /// The bytes of an element, and the elements of a key.
    const fn sizes(&self) -> (usize, usize) {
        match self.shape {
            Shape::Strings(size) | Shape::Expiring(size) => (size, 1),
            Shape::TinyKeys => (8, 1),
            Shape::Hashes(size) | Shape::SortedSets(size) | Shape::Streams(size) => {
                (size, COLLECTION)
            }
        }
    }

    const fn keys(&self) -> usize {
        self.elements.div_ceil(self.sizes().1)
    }

    fn key(&self, number: usize) -> String {
        format!("{}:{number}", self.id)
    }

    /// The number of a key that has not been deleted.
    fn any_key(&self, rng: &mut ChaCha8Rng) -> usize {
        rng.random_range(0..self.keys().max(1)) / self.stride * self.stride
    }
}

/// Encoded commands.
#[derive(Debug, Default)]
struct Request {
    bytes: Vec<u8>,
    commands: usize,
}

impl Request {
    fn begin(&mut self, verb: &str, arguments: usize) {
        write!(self.bytes, "*{}\r\n", arguments + 1).ok();
        self.word(verb);
        self.commands += 1;
    }

    fn word(&mut self, word: impl AsRef<[u8]>) {
        let word = word.as_ref();
        write!(self.bytes, "${}\r\n", word.len()).ok();
        self.bytes.extend_from_slice(word);
        self.bytes.extend_from_slice(b"\r\n");
    }

    fn command(&mut self, verb: &str, arguments: &[&[u8]]) {
        self.begin(verb, arguments.len());
        for argument in arguments {
            self.word(argument);
        }
    }

    /// Writes consecutive elements, which must belong to one key if the series has collections. Values differ by `salt`.
    fn write(&mut self, series: &Series, elements: Range<usize>, (noise, salt): (&[u8], usize)) {
        let (size, width) = series.sizes();
        let value = |number: usize| &noise[(number * 7919 + salt) % (NOISE - size)..][..size];
        let (first, pairs) = (series.key(elements.start / width), 2 * elements.len());
        match series.shape {
            Shape::Strings(_) | Shape::TinyKeys => self.begin("MSET", pairs),
            Shape::Hashes(_) => self.begin("HSET", pairs + 1),
            Shape::SortedSets(_) => self.begin("ZADD", pairs + 1),
            Shape::Expiring(_) | Shape::Streams(_) => {}
        }
        if matches!(series.shape, Shape::Hashes(_) | Shape::SortedSets(_)) {
            self.word(&first);
        }
        for number in elements {
            match series.shape {
                Shape::Strings(_) | Shape::TinyKeys | Shape::Hashes(_) => {
                    self.word(series.key(number));
                    self.word(value(number));
                }
                Shape::SortedSets(_) => {
                    self.word(((number + salt) % 1009).to_string());
                    self.word(&noise[number * 7919 % (NOISE - size)..][..size]);
                }
                Shape::Expiring(_) => {
                    let ttl = if number % 4 == 1 {
                        200 + number % 1800
                    } else {
                        3_600_000
                    };
                    let (key, ttl) = (series.key(number), ttl.to_string());
                    self.command("PSETEX", &[key.as_bytes(), ttl.as_bytes(), value(number)]);
                }
                Shape::Streams(_) => {
                    let most = series.elements.clamp(1, COLLECTION).to_string();
                    let (key, most) = (first.as_bytes(), most.as_bytes());
                    self.command(
                        "XADD",
                        &[key, b"MAXLEN", b"~", most, b"*", b"v", value(number)],
                    );
                }
            }
        }
    }
}

pub(super) struct Workload {
    servers: Vec<SocketAddr>,
    master: Option<Wire>,
    rng: ChaCha8Rng,
    noise: Vec<u8>,
    series: Vec<Series>,
    /// As configured. An agent may lower the server's `maxmemory`.
    sizes: Sizes,
    /// The most memory that a fill has seen in use.
    peak: u64,
    /// Whether a fill has ended below its target.
    lacked_room: bool,
    refusals: usize,
    disconnects: usize,
}

impl Workload {
    pub(super) fn new(seed: u32, limit_mib: u64, servers: Vec<SocketAddr>) -> Self {
        let (mut rng, mut noise) = (ChaCha8Rng::seed_from_u64(seed.into()), vec![0; NOISE]);
        rng.fill(&mut noise[..]);
        Self {
            servers,
            master: None,
            rng,
            noise,
            series: Vec::new(),
            sizes: Sizes::of(limit_mib),
            peak: 0,
            lacked_room: false,
            refusals: 0,
            disconnects: 0,
        }
    }

    pub(super) fn run(&mut self, phase: Phase) -> Result<()> {
        match phase {
            Phase::Fill(shape, percent) => self.fill(shape, percent, Duration::ZERO),
            Phase::Refill(shape, percent) => self.fill(shape, percent, REFILL_ROUND),
            Phase::Thin => self.thin(),
            Phase::Burst => (0..24).try_for_each(|_| self.overwrite(2000, 1)),
            Phase::Pipe => self.overwrite(4000, 24),
            Phase::LargeValue { percent, is_sparse } => self.write_large(percent, is_sparse),
        }
    }

    /// Overwrites keys as `redis-cli --pipe` does. The server must not disconnect it.
    pub(super) fn bulk_load(&mut self) -> Result<()> {
        let earlier = self.disconnects;
        self.run(Phase::Pipe)?;
        ensure!(
            self.disconnects == earlier,
            "the bulk load was disconnected"
        );
        Ok(())
    }

    /// Overwrites up to 10,000 random elements a second until `is_done`, or for 20 s.
    pub(super) fn overwrite_until(&mut self, is_done: &AtomicBool) -> Result<()> {
        let start = Instant::now();
        while !is_done.load(Ordering::SeqCst) && start.elapsed().as_secs() < 20 {
            self.overwrite(200, 1)?;
            sleep(Duration::from_millis(20));
        }
        Ok(())
    }

    /// Commands whose replies identify a sample of the keys without a TTL.
    pub(super) fn probes(&mut self) -> Vec<Vec<String>> {
        let mut probes = Vec::new();
        for series in &self.series {
            let (verb, rest): (_, &[&str]) = match series.shape {
                Shape::Strings(_) | Shape::TinyKeys => ("GETRANGE", &["0", "31"]),
                Shape::Hashes(_) => ("HLEN", &[]),
                Shape::SortedSets(_) => ("ZCOUNT", &["0", "500"]),
                Shape::Streams(_) => ("XREVRANGE", &["+", "-", "COUNT", "1"]),
                Shape::Expiring(_) => continue,
            };
            for _ in 0..series.keys().min(300) {
                let key = series.key(series.any_key(&mut self.rng));
                let words = [verb, &key].into_iter().chain(rest.iter().copied());
                probes.push(words.map(str::to_owned).collect());
            }
        }
        probes.push(["STRLEN", "large"].map(str::to_owned).into());
        probes
    }

    /// Fails if the group was never nearly full, although it had room.
    pub(super) fn figures(&self) -> Result<String> {
        let peak = self.peak * 100 / self.sizes.max_memory;
        ensure!(
            peak >= 90 || self.lacked_room,
            "the data reached only {peak}% of maxmemory"
        );
        let note = if self.lacked_room {
            " (a fill ran out of room)"
        } else {
            ""
        };
        let (refusals, disconnects) = (self.refusals, self.disconnects);
        Ok(format!(
            "{peak}% full{note}, {refusals} refusals, {disconnects} disconnects"
        ))
    }

    fn fill(&mut self, shape: Shape, percent: u64, round: Duration) -> Result<()> {
        let mut series = Series {
            id: self.series.len(),
            shape,
            elements: 0,
            stride: 1,
        };
        let (target, start) = (
            (self.sizes.max_memory * percent).div_ceil(100),
            Instant::now(),
        );
        let (mut highest, mut progress) = (0, start);
        loop {
            ensure!(start.elapsed() < PATIENCE, "the fill does not end");
            let (info, began) = (self.info()?, Instant::now());
            let used = info.used();
            self.peak = self.peak.max(used);
            if used >= target {
                break;
            }
            if used > highest {
                (highest, progress) = (used, began);
            } else if progress.elapsed() > NO_ROOM {
                self.lacked_room = true;
                break;
            }
            let room = usize::try_from(target - used)?.min(ROUND);
            let (first, mut request) = (series.elements, Request::default());
            // An element takes about a hundred bytes more than its value.
            series.elements += (room / (series.sizes().0 + 100) + 1).next_multiple_of(COMMAND);
            for at in (first..series.elements).step_by(COMMAND) {
                request.write(&series, at..at + COMMAND, (&self.noise, 0));
            }
            if !self.send(&request, 1)? {
                series.elements = first;
                sleep(Duration::from_millis(50));
            }
            sleep(round.saturating_sub(began.elapsed()));
        }
        self.series.extend((series.elements > 0).then_some(series));
        Ok(())
    }

    fn thin(&mut self) -> Result<()> {
        for index in 0..self.series.len() {
            self.series[index].stride *= 8;
            let series = self.series[index];
            let doomed: Vec<usize> = (0..series.keys())
                .filter(|it| it % series.stride != 0)
                .collect();
            for numbers in doomed.chunks(1000) {
                let mut request = Request::default();
                request.begin("DEL", numbers.len());
                for number in numbers {
                    request.word(series.key(*number));
                }
                self.send(&request, 1)?;
            }
        }
        Ok(())
    }

    /// Sends a request with up to `count` overwrites, and a kilobyte for each, so many `times` before it reads a reply.
    fn overwrite(&mut self, count: usize, times: usize) -> Result<()> {
        ensure!(!self.series.is_empty(), "nothing has been written");
        let mut request = Request::default();
        while request.commands < count && request.bytes.len() < count << 10 {
            let series = self.series[self.rng.random_range(0..self.series.len())];
            let (salt, width) = (self.rng.random_range(0..NOISE), series.sizes().1);
            let element = (series.any_key(&mut self.rng) * width + salt % width) % series.elements;
            request.write(&series, element..element + 1, (&self.noise, salt));
        }
        self.send(&request, times).map(drop)
    }

    fn write_large(&mut self, percent: u64, is_sparse: bool) -> Result<()> {
        let size = usize::try_from(self.sizes.value * percent / 100)?;
        let mut request = Request::default();
        if is_sparse {
            request.command(
                "SETRANGE",
                &[b"large", (size - 1).to_string().as_bytes(), b"x"],
            );
        } else {
            let value = self.noise.repeat(size.div_ceil(NOISE));
            request.command("SET", &[b"large", &value[..size]]);
        }
        // Any refusal is acceptable. The server closes the connection after some.
        let replies = exchange(self.master()?, &request, 1);
        self.refusals += usize::from(!replies.is_ok_and(|errors| errors.is_empty()));
        self.master = None;
        Ok(())
    }

    /// Returns whether the master accepted every command.
    fn send(&mut self, request: &Request, times: usize) -> Result<bool> {
        let errors = exchange(self.master()?, request, times);
        let is_among = |error: &str, codes: &[&str]| codes.iter().any(|it| error.starts_with(it));
        match errors {
            Ok(errors) if !errors.iter().any(|it| is_among(it, &DEPOSED)) => {
                if let Some(error) = errors.iter().find(|it| !is_among(it, &REFUSALS)) {
                    bail!("the master replied {error}");
                }
                self.refusals += errors.len();
                Ok(errors.is_empty())
            }
            Ok(_) | Err(_) => {
                self.disconnects += 1;
                self.master = None;
                Ok(false)
            }
        }
    }

    fn info(&mut self) -> Result<Info> {
        Info::read(self.master()?).or_else(|_| {
            self.disconnects += 1;
            self.master = None;
            Info::read(self.master()?)
        })
    }

    fn master(&mut self) -> Result<&mut Wire> {
        let start = Instant::now();
        while self.master.is_none() && start.elapsed() < PATIENCE {
            self.master = self.servers.iter().find_map(|server| {
                let mut wire = Wire::connect(*server, PATIENCE).ok()?;
                Info::read(&mut wire).ok()?.is_master().then_some(wire)
            });
            sleep(Duration::from_millis(20));
        }
        self.master.as_mut().context("no server is the master")
    }
}

/// Returns the errors among the replies.
fn exchange(wire: &mut Wire, request: &Request, times: usize) -> Result<Vec<String>> {
    for _ in 0..times {
        wire.send(&request.bytes)?;
    }
    let mut errors = Vec::new();
    for _ in 0..request.commands * times {
        let reply = wire.receive()?;
        errors.extend(
            reply
                .as_error()
                .map(|it| String::from_utf8_lossy(it).into_owned()),
        );
    }
    Ok(errors)
}
