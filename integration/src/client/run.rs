//! Holds a client program from outside: starts it, waits until it has begun, tells it to end, reads what it
//! saw.

use std::{marker::PhantomData, process::Stdio};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::Signal;
use serde::de::DeserializeOwned;
use tokio::{
    io::{AsyncBufReadExt, BufReader, Lines},
    process::{Child, ChildStdout, Command},
};

use super::{discover, message::Message, probe};
use crate::process::Identity;

/// A client that runs until it is told to end, or ends by itself.
#[derive(Debug)]
pub(super) struct Run {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Run {
    /// Starts a client and waits until its first request was answered.
    pub(super) async fn start<R: DeserializeOwned>(mut command: Command) -> Result<Self> {
        let mut child = command
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .context("starting a client")?;
        let output = child.stdout.take().context("its output is piped")?;
        let lines = BufReader::new(output).lines();
        let mut run = Self { child, lines };
        let first: Message<R> = run.message().await?;
        ensure!(
            matches!(first, Message::Started),
            "the client ended before it began"
        );
        Ok(run)
    }

    async fn message<R: DeserializeOwned>(&mut self) -> Result<Message<R>> {
        let line = self.lines.next_line().await?;
        let line = line.context("the client ended without a word")?;
        serde_json::from_str(&line).with_context(|| format!("the client said {line}"))
    }

    /// What it found, once it has ended.
    pub(super) async fn report<R: DeserializeOwned>(&mut self) -> Result<R> {
        match self.message().await? {
            Message::Ended(report) => Ok(report),
            Message::Started => bail!("the client began twice"),
        }
    }

    pub(super) fn signal(&self, signal: Signal) -> Result<()> {
        let pid = self.child.id().and_then(|pid| i32::try_from(pid).ok());
        let identity = pid.and_then(Identity::of);
        identity.context("the client has ended")?.signal(signal)
    }
}

/// A [`probe`] that runs.
#[derive(Debug)]
pub struct Writer(Run);

impl Writer {
    /// Starts the command of a prober and waits for its first acknowledged write.
    ///
    /// # Errors
    /// When it cannot be started, or does not get to write.
    pub async fn start(command: Command) -> Result<Self> {
        Run::start::<probe::Report>(command).await.map(Self)
    }

    /// Keeps it from writing until it is [resumed](Self::resume). It remembers what was acknowledged so far.
    ///
    /// # Errors
    /// When it ended before.
    pub fn pause(&self) -> Result<()> {
        self.0.signal(Signal::STOP)
    }

    /// Lets it write again, at whoever is master by now.
    ///
    /// # Errors
    /// When it ended before.
    pub fn resume(&self) -> Result<()> {
        self.0.signal(Signal::CONT)
    }

    /// Stops it, lets it account for every acknowledged write, and returns what it found.
    ///
    /// # Errors
    /// When it ended before, or nobody answers it.
    pub async fn stop(self) -> Result<probe::Report> {
        self.0.signal(Signal::TERM)?;
        self.ended().await
    }

    /// Waits until it ends by itself and returns what it found.
    ///
    /// # Errors
    /// When nobody answers it.
    pub async fn ended(mut self) -> Result<probe::Report> {
        self.0.report().await
    }
}

/// A client that runs until it is stopped, and then reports an `R`. Dropping it kills the process.
#[derive(Debug)]
pub struct Running<R>(Run, PhantomData<R>);

impl<R: DeserializeOwned> Running<R> {
    /// Starts the command and waits until it has begun.
    ///
    /// # Errors
    /// When it cannot be started, or ends before it begins.
    pub async fn start(command: Command) -> Result<Self> {
        Ok(Self(Run::start::<R>(command).await?, PhantomData))
    }

    /// Stops it and returns its report.
    ///
    /// # Errors
    /// When it has ended early, or sends no report.
    pub async fn stop(mut self) -> Result<R> {
        self.0.signal(Signal::TERM)?;
        self.0.report().await
    }
}

/// A [`discover`] that runs.
pub type Discoverer = Running<discover::Answers>;
