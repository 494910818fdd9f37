//! Shares Duke's single thread between clients, and queues their events for the driver's task.
//!
//! The same thread reads the servers' replies and runs the timers. If busy clients could monopolise it, unauthenticated traffic
//! could delay replies until a healthy master counted as down, and delay votes until elections failed. Therefore:
//!
//! - Authenticated members of a managed group have their own [`Lane`] (queue), which is served first.
//! - All other connections share a time slice per iteration of the runtime, and then yield to links, timers and members.
//! - Among those, clients that send much wait for clients that send little. In standalone mode, other sentinels request votes as
//!   ordinary clients, so only this rule protects votes.

use std::future::poll_fn;
use std::mem;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;
use std::time::Instant;

use duke_core::driver::{Event, Lane};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::yield_now;

/// The number of events that each lane holds before senders must wait.
const EVENTS_MAX: usize = 1024;
/// The [weight](Event::weight) from which an event counts as bulk: more than a client library's handshake and one query.
const BULKY: u32 = 5;
/// The maximum total weight of bulk events that wait for the driver.
const BULK_MAX: usize = 1024;
/// How many bytes are read from a client at once without waiting for a turn.
pub(crate) const FREE_BYTES: usize = 2048;
/// The number of turns for large reads in one iteration of the runtime.
const TURNS: usize = 8;
/// After this many nanoseconds of a slice, one connection yields to the runtime and then starts a new slice.
const RECOUNT_NANOS: u64 = 2_000_000;
/// How many nanoseconds connections may run in one slice before the public ones must yield.
const SLICE_NANOS: u64 = 20_000_000;
/// How many public connections then stay in the runtime's queue. The others wait outside it, in arrival order.
const RUNNERS: usize = 16;

/// The sending ends of the lanes, for clients' connections.
#[derive(Debug)]
pub(crate) struct Lanes {
    members: mpsc::Sender<Event>,
    public: mpsc::Sender<Waiting>,
    bulk: Arc<Semaphore>,
    turns: Semaphore,
    runners: Semaphore,
    /// The nanoseconds used of the current slice.
    spent: AtomicU64,
    /// The number of earlier slices.
    slices: AtomicU64,
}

/// The receiving ends of the lanes, for the driver's task.
#[derive(Debug)]
pub(crate) struct Arrivals {
    members: mpsc::Receiver<Event>,
    public: mpsc::Receiver<Waiting>,
}

/// An event, with its share of the bulk limit if it is bulk.
type Waiting = (Event, Option<OwnedSemaphorePermit>);

/// The driver's task has ended.
#[derive(Debug)]
pub(crate) struct Abandoned;

/// Creates both ends of the lanes.
pub(crate) fn lanes() -> (Lanes, Arrivals) {
    let (to_members, members) = mpsc::channel(EVENTS_MAX);
    let (to_public, public) = mpsc::channel(EVENTS_MAX);
    let lanes = Lanes {
        members: to_members,
        public: to_public,
        bulk: Arc::new(Semaphore::new(BULK_MAX)),
        turns: Semaphore::new(TURNS),
        runners: Semaphore::new(RUNNERS),
        spent: AtomicU64::new(0),
        slices: AtomicU64::new(0),
    };
    (lanes, Arrivals { members, public })
}

impl Lanes {
    /// Queues an event, and waits for room if the lane is full.
    pub(crate) async fn send(&self, lane: Lane, event: Event) -> Result<(), Abandoned> {
        if lane == Lane::Members {
            return self.members.send(event).await.map_err(|_| Abandoned);
        }
        let room = match u32::try_from(event.weight().min(BULK_MAX)) {
            Ok(weight @ BULKY..) => Arc::clone(&self.bulk).acquire_many_owned(weight).await.ok(),
            Ok(_) | Err(_) => None,
        };
        self.public.send((event, room)).await.map_err(|_| Abandoned)
    }

    /// Waits for the turn of a client whose socket has more input. Returns whether the load allows reading more than
    /// [`FREE_BYTES`].
    pub(crate) async fn take_turn(&self, lane: Lane) -> bool {
        let _turn = match lane {
            Lane::Members => None,
            Lane::Public => self.turns.acquire().await.ok(),
        };
        yield_now().await;
        self.turns.available_permits() > 0 && self.bulk.available_permits() > 0
    }

    /// Runs a `connection` to its end, within the shared time slices while its `lane` is the public one. It measures elapsed time,
    /// because counts of bytes or requests do not show the cost of TLS.
    pub(crate) async fn run(&self, mut connection: Pin<&mut impl Future>, lane: impl Fn() -> Lane) {
        loop {
            if self.is_crowded() && lane() == Lane::Public {
                self.enter_slice().await;
            }
            let begun = Instant::now();
            let has_ended =
                poll_fn(|context| Poll::Ready(connection.as_mut().poll(context).is_ready())).await;
            let took = u64::try_from(begun.elapsed().as_nanos()).unwrap_or(SLICE_NANOS);
            let before = self.spent.fetch_add(took, Ordering::Relaxed);
            if before < RECOUNT_NANOS && before + took >= RECOUNT_NANOS {
                self.next_slice().await;
            } else if !has_ended {
                woken().await;
            }
            if has_ended {
                return;
            }
        }
    }

    /// Whether the slice is used up, or other connections are waiting to run.
    fn is_crowded(&self) -> bool {
        self.is_spent() || self.runners.available_permits() == 0
    }

    fn is_spent(&self) -> bool {
        self.spent.load(Ordering::Relaxed) >= SLICE_NANOS
    }

    async fn enter_slice(&self) {
        let _runner = self.runners.acquire().await;
        if self.is_spent() {
            self.next_slice().await;
        }
    }

    /// Lets the runtime poll sockets and run all ready tasks. The first task to resume starts the next slice.
    async fn next_slice(&self) {
        let before = self.slices.load(Ordering::Relaxed);
        yield_now().await;
        if self.slices.fetch_max(before + 1, Ordering::Relaxed) == before {
            self.spent.store(0, Ordering::Relaxed);
        }
    }

    /// Waits until the driver's task has ended.
    pub(crate) async fn closed(&self) {
        self.public.closed().await;
    }
}

/// Waits until a future that this task polled earlier wakes it.
async fn woken() {
    let mut has_waited = false;
    poll_fn(|_| {
        if mem::replace(&mut has_waited, true) {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    })
    .await;
}

impl Arrivals {
    /// Waits for the next event, members first. Returns `None` once the senders are dropped. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Option<Event> {
        tokio::select! {
            biased;
            event = self.members.recv() => event,
            waiting = self.public.recv() => waiting.map(|(event, _)| event),
        }
    }

    /// The next event, if one is already queued.
    pub(crate) fn try_next(&mut self) -> Option<Event> {
        let member = self.members.try_recv().ok();
        member.or_else(|| self.public.try_recv().ok().map(|(event, _)| event))
    }
}

#[cfg(test)]
mod tests {
    use std::iter;
    use std::pin::pin;
    use std::sync::atomic::AtomicUsize;
    use std::time::Duration;

    use bytes::Bytes;
    use duke_core::ClientId;

    use super::*;

    fn requests(client: u64, count: usize) -> Event {
        Event::Requested {
            client: ClientId(client),
            requests: vec![vec!["PING".into()]; count],
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_finds_nobody_before_it_and_a_single_request_few() {
        let (lanes, mut arrivals) = lanes();
        let lanes = Arc::new(lanes);
        let crowd = (10..5000).map(|client| (Lane::Public, requests(client, 16)));
        let late = [
            (Lane::Public, requests(1, 1)),
            (Lane::Members, requests(2, 16)),
        ];
        for (lane, event) in crowd.chain(late) {
            let lanes = Arc::clone(&lanes);
            tokio::spawn(async move { lanes.send(lane, event).await });
        }
        // Virtual time passes when all of them wait.
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(arrivals.next().await, Some(requests(2, 16)));
        let before = iter::from_fn(|| arrivals.try_next()).position(|it| it == requests(1, 1));
        assert_eq!(before, Some(64));
    }

    #[test]
    fn a_short_request_with_a_long_answer_is_bulk() {
        for (request, is_bulk) in [
            ("client LIST", true),
            ("COMMAND", true),
            ("CLIENT ID", false),
        ] {
            let event = Event::Requested {
                client: ClientId(1),
                requests: vec![request.split(' ').map(Bytes::from).collect()],
            };
            assert_eq!(event.weight() >= BULKY as usize, is_bulk, "{request}");
        }
    }

    /// How many steps a crowd of 5000 has made, each after `wait`, until a member has made ten.
    async fn steps_of_crowd<F: Future<Output = ()> + Send + 'static>(
        wait: fn(Arc<Lanes>) -> F,
    ) -> usize {
        let (lanes, steps) = (Arc::new(lanes().0), Arc::new(AtomicUsize::new(0)));
        for _ in 0..5000 {
            let (lanes, steps) = (Arc::clone(&lanes), Arc::clone(&steps));
            tokio::spawn(async move {
                let connection = pin!(async {
                    loop {
                        wait(Arc::clone(&lanes)).await;
                        steps.fetch_add(1, Ordering::Relaxed);
                    }
                });
                lanes.run(connection, || Lane::Public).await;
            });
        }
        let member = pin!(async {
            for _ in 0..10 {
                tokio::spawn(yield_now()).await.unwrap();
            }
        });
        lanes.run(member, || Lane::Members).await;
        steps.load(Ordering::Relaxed)
    }

    #[tokio::test]
    async fn a_crowd_whose_sockets_are_never_empty_is_read_in_turns() {
        assert!(
            lanes().0.take_turn(Lane::Public).await,
            "one alone has room"
        );
        let steps = steps_of_crowd(|lanes| async move {
            lanes.take_turn(Lane::Public).await;
        });
        assert!(steps.await < 5000);
    }

    #[tokio::test]
    async fn a_crowd_that_works_hard_without_sending_much_makes_way() {
        let steps = steps_of_crowd(|_| async {
            let begun = Instant::now();
            while begun.elapsed() < Duration::from_micros(200) {}
            yield_now().await;
        });
        assert!(steps.await < 5000);
    }
}
