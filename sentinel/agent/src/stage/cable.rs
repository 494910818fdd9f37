//! The network between an agent and whom it calls, which delays and loses packets as TCP shows that to a program.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf, split};
use tokio::time::sleep;

use super::{Stream, UNDER_WAY, connect};
use crate::link::Transport;

/// When Linux sends the first packet of a connection again, and when any other one; each time after twice as long.
const CALLS_AGAIN: Duration = Duration::from_secs(1);
const SENDS_AGAIN: Duration = Duration::from_millis(200);

thread_local! {
    /// By the address at the other end. Who has none is reached at once.
    static CABLES: RefCell<BTreeMap<String, Cable>> = RefCell::default();
}

/// What becomes of packets to one address, and from there.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Cable {
    /// They take so long.
    Whole(Duration),
    /// They are lost.
    Cut,
    /// They are answered by a reset.
    Refused,
}

impl Cable {
    /// It is like this from now on. Connections that were made before the first one was laid do not notice.
    pub(crate) fn lay(self, address: &str) {
        CABLES.with_borrow_mut(|cables| cables.insert(address.to_owned(), self));
    }

    /// The address is somebody else's from now on.
    pub(super) fn remove(address: &str) {
        CABLES.with_borrow_mut(|cables| cables.remove(address));
    }

    fn to(address: &str) -> Option<Self> {
        CABLES.with_borrow(|cables| cables.get(address).copied())
    }
}

/// Connects to whoever listens at `address`.
pub(crate) async fn dial(address: &str) -> io::Result<Box<dyn Transport>> {
    if Cable::to(address).is_none() {
        return Ok(Box::new(connect(address)?));
    }
    for _there_and_back in 0..2 {
        pass(address, CALLS_AGAIN).await?;
    }
    let (ours, near) = tokio::io::duplex(UNDER_WAY);
    let ((sent, answered), (answers, heard)) = (split(near), split(connect(address)?));
    let address = address.to_owned();
    tokio::spawn(async move {
        tokio::select! {
            biased;
            _ = carry(&address, sent, heard) => {}
            _ = carry(&address, answers, answered) => {}
        }
    });
    Ok(Box::new(ours))
}

/// Takes bytes from one end to the other until the connection ends.
async fn carry(
    address: &str,
    mut from: ReadHalf<Stream>,
    mut to: WriteHalf<Stream>,
) -> io::Result<()> {
    let mut packet = Vec::with_capacity(1_500);
    while from.read_buf(&mut packet).await? > 0 {
        pass(address, SENDS_AGAIN).await?;
        to.write_all(&packet).await?;
        packet.clear();
    }
    Ok(())
}

/// Waits until one packet has got through, which is sent `again` if it is lost.
async fn pass(address: &str, mut again: Duration) -> io::Result<()> {
    loop {
        match Cable::to(address) {
            Some(Cable::Whole(delay)) => {
                sleep(delay).await;
                return Ok(());
            }
            Some(Cable::Cut) => sleep(again).await,
            Some(Cable::Refused) | None => return Err(io::ErrorKind::ConnectionRefused.into()),
        }
        again *= 2;
    }
}
