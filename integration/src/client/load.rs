//! A load generator that overwrites the keys of [`bulk::fill`] at a fixed rate, so the data size stays constant.
//!
//! Writes are pipelined in batches. Each batch ends by marking its own byte of a string. Replication preserves order, so a
//! master that has the mark also received the batch. Losses are therefore counted in whole batches.

use std::{fmt::Write as _, time::Duration};

use anyhow::{Context, Result, ensure};
use clap::Args;
use futures::FutureExt as _;
use pipeline_model::api::MASTER_NAME;
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpStream, lookup_host},
    signal::unix::{SignalKind, signal},
    sync::mpsc,
    time::{Instant, MissedTickBehavior, interval, sleep, timeout},
};

use super::{
    bulk::{self, Shape},
    clock::now_us,
    message::{self, Message},
    run::Running,
    wire::{Wire, encode},
};
use crate::scene::patiently;

/// The interval between batches, and so the resolution of the measured gaps.
const PERIOD: Duration = Duration::from_millis(5);
/// How much of a delay is made up for by a larger batch.
const CATCH_UP: Duration = Duration::from_millis(50);
/// The size of a batch when there is no rate.
const FLOOD: u32 = 100;
const CONNECT_TIMEOUT: Duration = Duration::from_millis(250);
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the first write and the final count wait for a master.
const MASTER_TIMEOUT: Duration = Duration::from_mins(1);
/// A prime step through the keys. It spreads writes over memory pages, which makes a fork copy them.
const STRIDE: usize = 7919;

/// Where to write, and how fast.
#[derive(Debug, Args)]
pub struct Options {
    /// The master, or with --sentinel a Sentinel, as host:port.
    address: String,
    /// Look the master up at this address before every connection.
    #[arg(long)]
    sentinel: bool,
    /// Also reconnect when the Sentinel publishes +switch-master.
    #[arg(long, requires = "sentinel")]
    subscribe: bool,
    /// The number of keys to overwrite.
    #[arg(long, default_value_t = 1000)]
    keys: usize,
    #[command(flatten)]
    shape: Shape,
    /// Writes per second. With 0, each batch follows the reply to the previous one.
    #[arg(long, default_value_t = 200)]
    rate: u32,
    /// Do not make up for a delay with a larger batch, which would itself take longer.
    #[arg(long)]
    steady: bool,
    /// Stop after this many seconds, if no SIGTERM arrives first.
    #[arg(long, default_value_t = 1800)]
    seconds: u64,
}

/// What the generator observed.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// The number of acknowledged writes.
    pub acknowledged: u32,
    /// How many of them the final master did not receive.
    pub lost: u32,
    /// The longest time without an acknowledgement during which the client had to reconnect.
    pub gap: Duration,
    /// The longest time without an acknowledgement for any reason, such as a fork.
    pub longest_pause: Duration,
    /// How long it wrote.
    pub elapsed: Duration,
}

/// A running generator process.
pub type Load = Running<Report>;

/// Writes until SIGTERM, then prints a [`Report`].
pub(super) async fn run(mut options: Options) -> Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    // Resolving once keeps DNS out of the measured gaps.
    let resolved = lookup_host(&options.address).await?.next();
    options.address = resolved.context("the host has no address")?.to_string();
    let (sender, mut switches) = mpsc::unbounded_channel();
    if options.subscribe {
        tokio::spawn(subscribe(options.address.clone(), sender));
    }
    let (rate, limit) = (options.rate, Duration::from_secs(options.seconds));
    let catch_up = if options.steady { PERIOD } else { CATCH_UP };
    let mut generator = Generator::new(options);
    let first = async || generator.write(0).await;
    patiently("a master accepts writes", MASTER_TIMEOUT, first).await?;
    message::print(&Message::<Report>::Started);

    let mut ticks = interval(PERIOD);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let started = Instant::now();
    let (mut sent_at, mut acknowledged_at) = (started, started);
    let (mut report, mut reconnecting) = (Report::default(), false);
    while started.elapsed() < limit && terminate.recv().now_or_never().is_none() {
        if rate > 0 || reconnecting {
            ticks.tick().await;
        }
        let due = sent_at.elapsed().min(catch_up) * rate + Duration::from_millis(500);
        let count = if rate > 0 {
            u32::try_from(due.as_secs())?
        } else {
            FLOOD
        };
        sent_at = Instant::now();
        let succeeded = tokio::select! {
            result = generator.write(count) => result.is_ok(),
            Some(master) = switches.recv() => {
                generator.connection = None;
                generator.announced = Some(master);
                false
            }
        };
        let pause = acknowledged_at.elapsed();
        report.longest_pause = report.longest_pause.max(pause);
        if reconnecting || !succeeded {
            report.gap = report.gap.max(pause);
        }
        reconnecting = !succeeded;
        if succeeded {
            report.acknowledged += count;
            acknowledged_at = Instant::now();
        }
    }
    report.elapsed = started.elapsed();
    let count = async || timeout(REPLY_TIMEOUT, generator.lost()).await?;
    report.lost = patiently("a master lists its batches", MASTER_TIMEOUT, count).await?;
    message::print(&Message::Ended(report));
    Ok(())
}

/// Forwards the address of every new master that a Sentinel publishes.
async fn subscribe(sentinel: String, switches: mpsc::UnboundedSender<String>) {
    while !switches.is_closed() {
        if let Ok(mut wire) = Wire::open(&sentinel).await
            && wire.ask(&["SUBSCRIBE", "+switch-master"]).await.is_ok()
        {
            while let Ok(event) = wire.next().await {
                if let [.., host, port] = event.concat().split(' ').collect::<Vec<_>>()[..] {
                    switches.send(format!("{host}:{port}")).ok();
                }
            }
        }
        sleep(CONNECT_TIMEOUT).await;
    }
}

struct Generator {
    options: Options,
    /// The values, encoded.
    values: Vec<String>,
    connection: Option<TcpStream>,
    /// The master from the last `+switch-master`, used for the next connection.
    announced: Option<String>,
    key: usize,
    /// The key of the string of marks. One byte for each batch fits into a store that is nearly full.
    ledger: String,
    /// The acknowledged writes of each batch that was sent, by batch number.
    batches: Vec<u32>,
}

impl Generator {
    fn new(options: Options) -> Self {
        let encoded = |&size: &usize| format!("${size}\r\n{}\r\n", bulk::noise(size));
        Self {
            values: options.shape.sizes.iter().map(encoded).collect(),
            ledger: format!("{}:batches:{}", options.shape.prefix, now_us()),
            options,
            connection: None,
            announced: None,
            key: 0,
            batches: Vec::new(),
        }
    }

    async fn master(&mut self) -> Result<String> {
        if !self.options.sentinel {
            return Ok(self.options.address.clone());
        }
        if let Some(master) = self.announced.take() {
            return Ok(master);
        }
        let mut wire = Wire::open(&self.options.address).await?;
        let command = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME];
        Ok(wire.ask(&command).await?.join(":"))
    }

    /// Writes one batch. An error or a cancellation closes the connection.
    async fn write(&mut self, count: u32) -> Result<()> {
        let mut stream = if let Some(stream) = self.connection.take() {
            stream
        } else {
            let connect = TcpStream::connect(self.master().await?);
            let stream = timeout(CONNECT_TIMEOUT, connect).await??;
            stream.set_nodelay(true)?;
            stream
        };
        let (mut request, mut expected) = (String::new(), String::new());
        for (_, value) in (0..count).zip(self.values.iter().cycle()) {
            self.key = (self.key + STRIDE) % self.options.keys.max(1);
            let key = format!("{}:{}", self.options.shape.prefix, self.key);
            write!(request, "*3\r\n$3\r\nSET\r\n${}\r\n{key}\r\n", key.len())?;
            request += value;
            expected += "+OK\r\n";
        }
        let number = self.batches.len();
        request += &encode(&["SETRANGE", &self.ledger, &number.to_string(), "x"])?;
        write!(expected, ":{}\r\n", number + 1)?;
        self.batches.push(0);
        // Comparing bytes is much cheaper than parsing. Any error reply is longer than the reply it replaces.
        let mut reply = vec![0; expected.len()];
        let exchange = async {
            stream.write_all(request.as_bytes()).await?;
            stream.read_exact(&mut reply).await
        };
        timeout(REPLY_TIMEOUT, exchange).await??;
        ensure!(reply == expected.as_bytes(), "a write was refused");
        self.batches[number] = count;
        self.connection = Some(stream);
        Ok(())
    }

    /// Counts the acknowledged writes of the batches that the master does not have.
    async fn lost(&mut self) -> Result<u32> {
        let mut wire = Wire::open(&self.master().await?).await?;
        wire.send(&encode(&["GET", &self.ledger])?).await?;
        let marks = wire.next().await?.concat().into_bytes();
        let batches = self.batches.iter().enumerate();
        let lost = batches.filter(|(number, _)| marks.get(*number) != Some(&b'x'));
        Ok(lost.map(|(_, count)| count).sum())
    }
}
