//! The engine of Duke: a state machine that decides who is master, without doing any I/O.
//!
//! It opens no socket, reads no clock, no environment and no file, and starts no thread. Whatever
//! happens to a Duke is an [`Input`]; whatever it wants done is an [`Output`]. Time is an argument,
//! randomness is seeded by the caller, so the same inputs always give the same outputs.
//!
//! # The driver's duties
//!
//! [`driver::Driver`] fulfils them all; whoever has sockets, a clock and a disk runs that.
//!
//! 1. Create the engine with [`Engine::new`].
//! 2. Tell it each thing that happens with [`Engine::handle`], and call [`Engine::tick`] no later
//!    than [`Engine::deadline`].
//! 3. After each of these take outputs with [`Engine::poll`] until there are none, in order, before
//!    the next input.
//! 4. Make a [`Output::Persist`] durable, then say so with [`DiskInput::Persisted`]. A newer one replaces
//!    an older one. Until it is durable `poll` gives nothing that depends on it: a vote leaves only
//!    when it is on disk, while watching goes on.
//! 5. A client that is trusted ([`Output::Trust`]) and has asked nothing else since may be answered from
//!    the directory ([`Output::Directory`]) without the engine. Report that with [`ClientInput::Served`] before the
//!    next input that is about any client.
//!
//! ```
//! use duke_core::{DiskInput, Durable, Engine, Input, Output, Secrets, Time, settings};
//!
//! let settings = settings::parse("duke group mymaster\nduke state /data/duke.state\n").unwrap();
//! let mut engine = Engine::new(settings, Secrets::default(), None::<Durable>, 42, Time::default());
//! while let Some(output) = engine.poll() {
//!     if let Output::Persist { sequence, text: _ } = output {
//!         engine.handle(Time::default(), Input::Disk(DiskInput::Persisted(sequence)));
//!     }
//! }
//! assert!(engine.deadline().is_none(), "a Duke that was told nothing has nothing to wait for");
//! ```

#![cfg_attr(
    not(test),
    deny(
        clippy::arithmetic_side_effects,
        clippy::as_conversions,
        clippy::indexing_slicing
    )
)]

mod acl;
mod boundary;
pub mod driver;
mod engine;
mod group;
mod info;
mod link;
mod managed;
mod mutation;
mod outbox;
pub mod sentinel_conf;
mod session;
mod standalone;
mod words;

use boundary::{id, input, output, secret, time};
use session::{question, subscription};

pub use engine::Engine;
pub use group::{
    history::Record,
    roster::{Members, Roster, Version},
};
pub use id::{ClientId, LinkId, RequestId, ScriptId};
pub use input::{ClientInput, DiskInput, ErrandInput, Input, LinkError, LinkInput, ScriptEnd};
pub use managed::{
    address::{ExternalAddress, ExternalAddressError},
    durable::{Durable, DurableError},
    settings,
    view::View,
};
pub use mutation::{DriverMutant, Mutant};
pub use output::{Control, Errand, LogLevel, Output};
pub use secret::Secrets;
pub use standalone::StandaloneView;
pub use time::Time;
