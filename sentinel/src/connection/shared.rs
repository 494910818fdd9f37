//! The state that all connection tasks share with the driver's task: the driver itself and the clients' sockets.
//!
//! Replies are written in batches after all ready input has been read, which saves wake-ups on both sides. A batch has a size
//! limit, so that it cannot starve other tasks. All tasks run on one thread and none holds the lock across an `await`, so the lock
//! is never contended.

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

/// The number of sockets that are written in one batch, which takes about two milliseconds.
const TURNS_MAX: usize = 256;

/// The state that all client connections share, whichever listener accepted them.
#[derive(Debug)]
pub(crate) struct Shared {
    state: Mutex<State>,
    /// Signals that a client's socket has output or other work pending.
    ready: Notify,
    /// The queues of client events for the driver's task.
    pub(crate) lanes: Lanes,
    /// The clients' idle timeout.
    pub(crate) idle_max: Option<Duration>,
    /// The instant that the engine's clock counts from.
    begin: Instant,
}

#[derive(Debug)]
struct State {
    driver: Driver,
    sockets: HashMap<ClientId, Arc<Socket>>,
}

/// The parts of a client's socket that other tasks may use.
#[derive(Debug, Default)]
pub(crate) struct Socket {
    /// The socket for direct writes, once a plaintext TCP client has joined.
    plain: OnceLock<Arc<TcpStream>>,
    /// There is work for the connection's task.
    pub(crate) woken: Notify,
    /// Signals that the connection must be dropped, whatever its task is doing.
    pub(crate) aborted: Notify,
}

impl Shared {
    /// Starts the task that flushes sockets. Client events go to `lanes`, including one for each client that is idle for
    /// `idle_max`.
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

    /// Flushes sockets until the runtime ends, or until this task holds the only reference.
    async fn transmit(self: Arc<Self>) {
        while Arc::strong_count(&self) > 1 {
            self.ready.notified().await;
            while self.flush() {
                yield_now().await;
            }
        }
    }

    /// Writes one batch of pending output without blocking. Returns whether more sockets are ready.
    pub(crate) fn flush(&self) -> bool {
        let mut state = self.lock();
        let State { driver, sockets } = &mut *state;
        for _ in 0..TURNS_MAX {
            let turn = driver.transmit(|client, bytes| {
                let socket = sockets.get(&client);
                let plain = socket.and_then(|socket| socket.plain.get());
                // If this fails, the connection's task gets the error again.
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

    /// Runs `act` on the driver, and schedules a flush if that produced output.
    pub(crate) fn with<T>(&self, act: impl FnOnce(&mut Driver) -> T) -> T {
        let mut state = self.lock();
        let was_ready = state.driver.is_any_ready();
        let done = act(&mut state.driver);
        if !was_ready && state.driver.is_any_ready() {
            self.ready.notify_one();
        }
        done
    }

    /// Reserves a connection slot for a new client, if one is free.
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

    /// Converts a time of the engine's clock to an `Instant`.
    pub(crate) fn instant(&self, time: Time) -> Instant {
        self.begin + Duration::from_millis(time.as_millis())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // A panic ends the process, so the lock is never poisoned.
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

/// A client's connection slot, which is released when this is dropped.
#[derive(Debug)]
pub(crate) struct Place {
    pub(crate) client: ClientId,
    pub(crate) shared: Arc<Shared>,
    pub(crate) socket: Arc<Socket>,
    /// Its slot, if it connected to the external port.
    pub(crate) external: Option<OwnedSemaphorePermit>,
}

impl Place {
    /// Allows direct writes to the client's plaintext socket.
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
