//! The engine of Duke, a failover sentinel for Redis and Valkey: a state machine that decides which server is the
//! master.
//!
//! The engine does no I/O. It opens no socket, reads no clock, environment or file, and starts no thread. Every event
//! is an [`Input`], and every action is an [`Output`]. The caller passes in the time and seeds the randomness, so the
//! same inputs always give the same outputs. That lets a simulator test the code that runs in production.
//!
//! In *managed mode* an operator supplies the membership of one group. In *standalone mode* Duke reads a
//! `sentinel.conf` and replaces Redis Sentinel. The failover rules that both share are in the module `group`, which is
//! the place to start an audit.
//!
//! # The driver's duties
//!
//! [`driver::Driver`] implements steps 2 to 5. Code that has sockets, a clock and a disk should use it.
//!
//! 1. Create the engine with [`Engine::new`] for managed mode, or with [`Engine::standalone`].
//! 2. Report each event with [`Engine::handle`], and call [`Engine::tick`] no later than [`Engine::deadline`].
//! 3. After each of these calls, carry out all outputs from [`Engine::poll`] in order, before the next input.
//! 4. Make each [`Output::Persist`] as durable as [`Engine::needs_sync`] requires, and then report
//!    [`DiskInput::Persisted`]. Until then, `poll` withholds the outputs that depend on it. A vote is thus sent only
//!    once it is stored, while monitoring continues. A newer state replaces an older one.
//! 5. A trusted client ([`Output::Trust`]) that has sent no other request since may be answered from the cache
//!    ([`Output::Directory`]). Report that with [`ClientInput::Served`] before the next input about any client.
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
