//! Optional settings from environment variables. An older agent ignores these, whereas it would reject an unknown option.

use std::path::PathBuf;
use std::{env, io};

#[derive(Debug)]
pub(crate) struct Environment {
    /// A `HOST:PORT` that resolves whenever DNS works.
    pub(crate) control_host: Option<String>,
    /// Whether the data directory is deleted with the pod.
    pub(crate) is_ephemeral: bool,
    /// Whether the group has one pod, and borrows a replica when its master has to stop.
    pub(crate) is_one_pod: bool,
    /// `HOST:PORT` of the Service that routes clients to the master.
    pub(crate) master_service: Option<String>,
    /// Set if the server runs in Cluster mode.
    pub(crate) shard: Option<ShardVariables>,
}

#[derive(Debug)]
pub(crate) struct ShardVariables {
    /// 40 hexadecimal digits.
    pub(crate) id: String,
    /// The file with the shard's slots.
    pub(crate) slots: PathBuf,
    /// The file with the address to replicate from while the shard has no master.
    pub(crate) placeholder: Option<PathBuf>,
}

impl Environment {
    pub(crate) fn read() -> io::Result<Self> {
        let shard = env::var_os("DUKE_AGENT_SHARD_ID");
        let shard = shard.map(|id| ShardVariables::read(&id.to_string_lossy()));
        Ok(Self {
            control_host: env::var("DUKE_AGENT_CONTROL_HOST").ok(),
            is_ephemeral: env::var("DUKE_AGENT_EPHEMERAL").is_ok_and(|value| value == "true"),
            is_one_pod: env::var("DUKE_AGENT_ONE_POD").is_ok_and(|value| value == "true"),
            master_service: env::var("DUKE_AGENT_MASTER_SERVICE").ok(),
            shard: shard.transpose()?,
        })
    }
}

impl ShardVariables {
    fn read(id: &str) -> io::Result<Self> {
        if id.len() != 40 || !id.bytes().all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f')) {
            return Err(io::Error::other(format!(
                "invalid DUKE_AGENT_SHARD_ID {id:?}: expected 40 lower-case hexadecimal digits"
            )));
        }
        let slots = env::var_os("DUKE_AGENT_SLOTS").ok_or_else(|| {
            io::Error::other("DUKE_AGENT_SLOTS must name a file with the shard's slots")
        })?;
        Ok(Self {
            id: id.to_owned(),
            slots: slots.into(),
            placeholder: env::var_os("DUKE_AGENT_PLACEHOLDER").map(PathBuf::from),
        })
    }
}
