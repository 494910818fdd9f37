//! What the tasks of all connections share with the driver's task: the driver itself, and the clients' sockets.
//!
//! Decides nothing but when sockets have their turns: together, once everybody who was ready has been heard, which
//! costs both sides fewer turns than one at a time; and so many in a row that others are not kept waiting.
//! One thread runs all tasks, so nobody ever waits for the lock; it is never held while anything is waited for.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use duke_core::driver::{Driver, Wake};
use duke_core::{ClientId, Time};
use tokio::net::TcpStream;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::task::yield_now;
use tokio::time::Instant;

use crate::connection::lanes::Lanes;

/// Sockets that are written to in a row, some two milliseconds.
const TURNS_MAX: usize = 256;

/// Everything clients' connections have in common, whichever listener they come to.
#[derive(Debug)]
pub(crate) struct Shared {
    state: Mutex<State>,
    /// Somebody's socket is to have a turn.
    ready: Notify,
    /// What clients leave to the engine, for the driver's task.
    pub(crate) lanes: Lanes,
    /// How long a client may say nothing.
    pub(crate) idle_max: Option<Duration>,
    /// The clock's zero.
    begin: Instant,
}

#[derive(Debug)]
struct State {
    driver: Driver,
    sockets: HashMap<ClientId, Arc<Socket>>,
}

/// One client's socket, as far as others than its own task may touch it.
#[derive(Debug, Default)]
pub(crate) struct Socket {
    /// Set once bytes can be written to it as they are, if ever.
    plain: OnceLock<Arc<TcpStream>>,
    /// There is work for the connection's task.
    pub(crate) woken: Notify,
    /// The connection is to be dropped, whatever its task is doing.
    pub(crate) aborted: Notify,
}

impl Shared {
    /// Begins to give sockets their turns. Events of clients go to `lanes`; of each that says nothing for
    /// `idle_max`, too.
    pub(crate) fn start(driver: Driver, idle_max: Option<Duration>, lanes: Lanes) -> Arc<Self> {
        let sockets = HashMap::new();
        let shared = Arc::new(Self {
            state: Mutex::new(State { driver, sockets }),
            ready: Notify::new(),
            lanes,
            idle_max,
            begin: Instant::now(),
        });
        tokio::spawn(Arc::clone(&shared).transmit());
        shared
    }

    /// Ends with the runtime, or at a turn when nobody else has it any more.
    async fn transmit(self: Arc<Self>) {
        while Arc::strong_count(&self) > 1 {
            self.ready.notified().await;
            while self.flush() {
                yield_now().await;
            }
        }
    }

    /// Writes what sockets take just now, for some of those that are ready; true if others are still.
    pub(crate) fn flush(&self) -> bool {
        let mut state = self.lock();
        let State { driver, sockets } = &mut *state;
        for _ in 0..TURNS_MAX {
            let turn = driver.transmit(|client, bytes| {
                let socket = sockets.get(&client);
                let plain = socket.and_then(|socket| socket.plain.get());
                // An error is found again by the connection's task.
                plain.map_or(0, |plain| plain.try_write(bytes).unwrap_or(0))
            });
            let Some((client, wake)) = turn else {
                return false;
            };
            if wake != Wake::Nobody
                && let Some(socket) = sockets.get(&client)
            {
                if wake == Wake::Abort {
                    socket.aborted.notify_one();
                }
                socket.woken.notify_one();
            }
        }
        driver.is_any_ready()
    }

    /// Has the driver do something; sockets that became ready by it have their turns soon.
    pub(crate) fn with<T>(&self, act: impl FnOnce(&mut Driver) -> T) -> T {
        let mut state = self.lock();
        let was_ready = state.driver.is_any_ready();
        let done = act(&mut state.driver);
        if !was_ready && state.driver.is_any_ready() {
            self.ready.notify_one();
        }
        done
    }

    /// A place for somebody who connected, if there is one.
    pub(crate) fn admit(self: &Arc<Self>, address: SocketAddr, port: &Port) -> Option<Place> {
        let external = match port {
            Port::Internal => None,
            Port::External(slots) => Some(Arc::clone(slots).try_acquire_owned().ok()?),
        };
        let client = self.with(|driver| driver.admit(address))?;
        let (shared, socket) = (Arc::clone(self), Arc::<Socket>::default());
        self.lock().sockets.insert(client, Arc::clone(&socket));
        Some(Place {
            client,
            shared,
            socket,
            external,
        })
    }

    pub(crate) fn now(&self) -> Time {
        let elapsed = self.begin.elapsed().as_millis();
        Time::from_millis(u64::try_from(elapsed).unwrap_or(u64::MAX))
    }

    /// The moment at which the clock shows `time`.
    pub(crate) fn instant(&self, time: Time) -> Instant {
        self.begin + Duration::from_millis(time.as_millis())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // A panic ends the process; a poisoned lock is never met.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The kind of port that a client connected to.
#[derive(Clone, Debug)]
pub(crate) enum Port {
    Internal,
    /// The external port, with the slots that its clients may take.
    External(Arc<Semaphore>),
}

impl Port {
    /// External clients get half of `maxclients`, so that they cannot lock out internal ones.
    pub(crate) fn external(clients_max: usize) -> Self {
        Self::External(Arc::new(Semaphore::new(clients_max.div_ceil(2))))
    }
}

/// A client's place, until it is dropped.
#[derive(Debug)]
pub(crate) struct Place {
    pub(crate) client: ClientId,
    pub(crate) shared: Arc<Shared>,
    pub(crate) socket: Arc<Socket>,
    /// Its slot, if it connected to the external port.
    pub(crate) external: Option<OwnedSemaphorePermit>,
}

impl Place {
    /// Bytes may be written to the client's socket as they are.
    pub(crate) fn open(&self, plain: Arc<TcpStream>) {
        self.socket.plain.get_or_init(|| plain);
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut state = self.shared.lock();
        state.sockets.remove(&self.client);
        state.driver.release(self.client);
    }
}
