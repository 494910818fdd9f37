//! The client programs: each says on standard output which writes were acknowledged, until it is told to end.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{Child, ChildStdout, Command},
    sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
    time::{Instant, timeout_at},
};

use super::{language::Language, library::Library};

/// A write that was acknowledged.
#[derive(Debug, Clone, Copy)]
pub struct Write {
    /// One more than the one before; the numbers of those that failed are missing.
    pub number: u64,
    /// When it was.
    pub at: Instant,
}

/// A library's client program, made and ready to be started.
#[derive(Debug, Clone)]
pub struct Program {
    /// Where it has to be started.
    folder: PathBuf,
    words: Vec<String>,
    /// Which of its ways is meant.
    way: &'static str,
}

/// A client program that runs.
#[derive(Debug)]
pub struct Client {
    /// Begins the names of its keys.
    prefix: String,
    writes: UnboundedReceiver<Write>,
    /// The last one that was looked at: an outage may begin with it.
    last: Option<Write>,
    _child: Child,
}

impl Program {
    /// Makes that of a library, unless that was done before.
    pub(super) async fn ensure(library: Library) -> Result<Self> {
        let program = Self::named(library.language, library.program).await?;
        Ok(program.with_way(library.way))
    }

    /// The same for any program in a language's folder.
    pub(super) async fn named(language: Language, program: &str) -> Result<Self> {
        Ok(Self {
            folder: language.ensure().await?,
            words: language.words(program),
            way: "",
        })
    }

    /// A client of a Service that needs only Bash, for a pod without any library.
    #[must_use]
    pub fn in_bash(password: &str) -> Self {
        let script = include_str!("../../../clients/writer.sh");
        let words = ["bash", "-c", script, "writer", password];
        Self {
            folder: "/".into(),
            words: words.map(str::to_owned).into(),
            way: "",
        }
    }

    /// The same program with another way to connect, such as `service`.
    #[must_use]
    pub fn with_way(&self, way: &'static str) -> Self {
        Self {
            way,
            ..self.clone()
        }
    }

    /// Starts it by the program `env`, wherever that command runs it. It asks at `sentinel` where the master is, and begins
    /// the names of its keys with `prefix`. What it complains of goes to `log`.
    ///
    /// # Errors
    /// When it cannot be started, or the log not be written.
    pub fn start(
        &self,
        env: Command,
        sentinel: &str,
        prefix: String,
        log: &Path,
    ) -> Result<Client> {
        let (child, output) = self.spawn(env, sentinel, &prefix, log)?;
        let (sender, writes) = unbounded_channel();
        tokio::spawn(read(output, sender));
        Ok(Client {
            prefix,
            writes,
            last: None,
            _child: child,
        })
    }

    /// Starts it as [`Self::start`] does, and leaves its output to the caller.
    pub(super) fn spawn(
        &self,
        mut env: Command,
        address: &str,
        prefix: &str,
        log: &Path,
    ) -> Result<(Child, ChildStdout)> {
        let errors = fs::File::options()
            .create(true)
            .append(true)
            .open(log)
            .with_context(|| format!("opening {}", log.display()))?;
        let mut child = env
            .arg("-C")
            .arg(&self.folder)
            .args(&self.words)
            .args([address, prefix, self.way])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(errors)
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("starting {:?}", self.words))?;
        let output = child.stdout.take().context("its output is piped")?;
        Ok((child, output))
    }
}

impl Client {
    /// Its writes from the last one of before up to the `enough`th that was acknowledged after `since`, and whether there
    /// were so many: not if that takes too long, or the program has ended.
    pub async fn writes(
        &mut self,
        since: Instant,
        enough: usize,
        patience: Duration,
    ) -> (Vec<Write>, bool) {
        let deadline = Instant::now().max(since) + patience;
        let mut all: Vec<Write> = self.last.into_iter().collect();
        let mut late = 0;
        while late < enough {
            let Ok(Some(write)) = timeout_at(deadline, self.writes.recv()).await else {
                return (all, false);
            };
            late += usize::from(write.at > since);
            all.push(write);
            self.last = Some(write);
        }
        (all, true)
    }

    /// The key that a write made.
    #[must_use]
    pub fn key(&self, write: Write) -> String {
        format!("{}{}", self.prefix, write.number)
    }
}

/// Notes when each write was acknowledged.
async fn read(output: ChildStdout, writes: UnboundedSender<Write>) {
    let mut lines = BufReader::new(output).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        let at = Instant::now();
        if let Ok(number) = line.parse()
            && writes.send(Write { number, at }).is_err()
        {
            return;
        }
    }
}
