//! A connection without timeouts or limits, as careless applications have.

use anyhow::Result;

use super::DATABASE;
use crate::client::wire::{Wire, encode};

/// A connection to the applications' database.
#[derive(Debug)]
pub(super) struct Connection {
    pub(super) wire: Wire,
}

impl Connection {
    pub(super) async fn open(address: &str) -> Result<Self> {
        let wire = Wire::open(address).await?;
        let mut connection = Self { wire };
        connection.call(&["SELECT", DATABASE]).await?;
        Ok(connection)
    }

    /// Opens another connection and sends a command whose replies are never read.
    pub(super) async fn abandon(&self, command: &[&str]) -> Result<Wire> {
        let mut wire = Wire::open(&self.wire.address).await?;
        wire.send(&encode(command)?).await?;
        Ok(wire)
    }

    pub(super) async fn send(&mut self, command: &[&str]) -> Result<()> {
        self.wire.send(&encode(command)?).await
    }

    pub(super) async fn call(&mut self, command: &[&str]) -> Result<()> {
        self.pipeline(command, 1).await
    }

    /// Sends a command `count` times, then reads the replies.
    pub(super) async fn pipeline(&mut self, command: &[&str], count: usize) -> Result<()> {
        self.wire.send(&encode(command)?.repeat(count)).await?;
        for _ in 0..count {
            self.wire.next().await?;
        }
        Ok(())
    }
}
