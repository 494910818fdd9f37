//! How clients share Duke's one thread, and the ways from their sockets to the driver's task.
//!
//! That thread also reads servers' answers and keeps time. If whoever sends most got most of it, strangers could have answers lie
//! unread until a living master counts as down, and votes wait until elections fail. So:
//!
//! - members of a closed group that have logged in have a [`Lane`] of their own, which is served first;
//! - the connections of all others together make way for links, timers and members when a pass of the runtime takes long;
//! - among these, who sends much waits for who sends little. That is all that helps the votes of an open group.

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

/// Events that may wait in each lane before their senders do.
const EVENTS_MAX: usize = 1024;
/// From this [weight](Event::weight) on an event is bulk: it is more than a library's greeting and its question.
const BULKY: u32 = 5;
/// The weight of all bulk that may wait for the driver.
const BULK_MAX: usize = 1024;
/// Bytes that are read of a client at a time without a turn.
pub(crate) const FREE_BYTES: usize = 2048;
/// Turns in one pass of the runtime.
const TURNS: usize = 8;
/// After so much work a connection waits for the end of the runtime's pass, and begins the count anew; in nanoseconds.
const RECOUNT_NANOS: u64 = 2_000_000;
/// For how long connections may run in one pass before those of the public make way, in nanoseconds.
const SLICE_NANOS: u64 = 20_000_000;
/// How many of them stand in the runtime's queue after that. The others wait outside of it, in their order.
const RUNNERS: usize = 16;

/// Where clients' connections leave their events.
#[derive(Debug)]
pub(crate) struct Lanes {
    members: mpsc::Sender<Event>,
    public: mpsc::Sender<Waiting>,
    bulk: Arc<Semaphore>,
    turns: Semaphore,
    runners: Semaphore,
    /// How much of the present slice is used up, in nanoseconds.
    spent: AtomicU64,
    /// How many slices there were before it.
    slices: AtomicU64,
}

/// Where the driver's task finds them.
#[derive(Debug)]
pub(crate) struct Arrivals {
    members: mpsc::Receiver<Event>,
    public: mpsc::Receiver<Waiting>,
}

/// An event, and the room that it takes if it is bulk.
type Waiting = (Event, Option<OwnedSemaphorePermit>);

/// The driver's task is gone.
#[derive(Debug)]
pub(crate) struct Abandoned;

/// Both ends of empty lanes.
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
    /// Waits until an event has its place in a lane.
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

    /// Waits for the turn of a client whose socket holds more than was read. Says whether there is room for more than
    /// [`FREE_BYTES`] of it.
    pub(crate) async fn take_turn(&self, lane: Lane) -> bool {
        let _turn = match lane {
            Lane::Members => None,
            Lane::Public => self.turns.acquire().await.ok(),
        };
        yield_now().await;
        self.turns.available_permits() > 0 && self.bulk.available_permits() > 0
    }

    /// Runs a `connection` to its end, within the public's slices while that is its `lane`. Goes by the clock, since neither
    /// bytes nor requests tell what TLS costs.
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

    /// Whether the slice is used up, or others wait for their part of one.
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

    /// Lets sockets be polled, and all tasks run that are ready. Of all who wait so in one slice the first begins the next.
    async fn next_slice(&self) {
        let before = self.slices.load(Ordering::Relaxed);
        yield_now().await;
        if self.slices.fetch_max(before + 1, Ordering::Relaxed) == before {
            self.spent.store(0, Ordering::Relaxed);
        }
    }

    /// Waits until the driver's task is gone.
    pub(crate) async fn closed(&self) {
        self.public.closed().await;
    }
}

/// Waits until this task is woken by whatever it has polled before.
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
    /// Waits for the next event; nothing once all connections' tasks are gone. May be given up at any time.
    pub(crate) async fn next(&mut self) -> Option<Event> {
        tokio::select! {
            biased;
            event = self.members.recv() => event,
            waiting = self.public.recv() => waiting.map(|(event, _)| event),
        }
    }

    /// The next event, if one is there already.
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
