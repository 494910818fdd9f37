//! The fast observation after a Duke publishes `+switch-master`.
//!
//! It reads the caches and queries the Dukes, but waits only for the Duke that led the master change. That Duke reports
//! everything that the status records. The others may be busy, or lost with the former master's node.

use std::time::Duration;

use futures::{StreamExt as _, stream::FuturesUnordered};

use super::{ANSWER_LIMIT, Answer, Observation, Questions, ask_duke, read};
use crate::{
    api::Pipeline,
    kubernetes::store::Caches,
    redis_client::{Credentials, Pool, duke::DukeReport},
};

/// How long Dukes may take when one of them has just published a new master.
const URGENT_LIMIT: Duration = Duration::from_millis(120);

/// Observes only what is needed to follow a switch. Dukes that were not waited for count as not asked.
pub(crate) async fn observe_switch(
    caches: &Caches,
    pipeline: &Pipeline,
    pool: &Pool,
    questions: &Questions,
) -> Observation {
    let mut observed = read(caches, pipeline);
    let credentials = questions.credentials.as_ref();
    let (dukes, recorded) = (&observed.dukes, observed.status.epoch);
    let answers = with_retry(|limit: Duration| {
        let asked = dukes
            .iter()
            .map(move |pod| ask_duke(pod, pool, credentials, limit));
        until_leader_answers(asked, recorded)
    })
    .await;
    for (pod, answer) in observed.dukes.iter_mut().zip(answers) {
        pod.answer = answer;
    }
    observed
}

/// Reads the caches, and then asks the Dukes until their answers are enough.
pub(crate) async fn observe_dukes(
    caches: &Caches,
    pipeline: &Pipeline,
    credentials: &Credentials,
    is_enough: impl Fn(&Observation) -> bool,
) -> Observation {
    let mut observed = read(caches, pipeline);
    let (dukes, pool) = (observed.dukes.clone(), &Pool::default());
    let mut pending = FuturesUnordered::new();
    for (index, pod) in dukes.into_iter().enumerate() {
        pending.push(async move {
            (
                index,
                ask_duke(&pod, pool, Some(credentials), ANSWER_LIMIT).await,
            )
        });
    }
    while let Some((index, answer)) = pending.next().await {
        observed.dukes[index].answer = answer;
        if is_enough(&observed) {
            break;
        }
    }
    observed
}

/// Asks again with the normal limit if no Duke responded in time. One has just published the switch, so the operator itself was
/// slow, and a full reconcile would first have to wait in the queue.
async fn with_retry<F: Future<Output = Vec<Answer<DukeReport>>>>(
    ask: impl Fn(Duration) -> F,
) -> Vec<Answer<DukeReport>> {
    let answers = ask(URGENT_LIMIT).await;
    if answers.iter().any(|answer| answer.given().is_some()) {
        return answers;
    }
    ask(ANSWER_LIMIT).await
}

/// Collects the replies, in request order, until a Duke reports that it promoted a master in an epoch after `recorded`. If none
/// does, waits for all replies.
async fn until_leader_answers(
    asked: impl Iterator<Item = impl Future<Output = Answer<DukeReport>>>,
    recorded: Option<i64>,
) -> Vec<Answer<DukeReport>> {
    let mut pending: FuturesUnordered<_> = asked
        .enumerate()
        .map(|(index, answer)| async move { (index, answer.await) })
        .collect();
    let mut answers = vec![Answer::NotAsked; pending.len()];
    while let Some((index, answer)) = pending.next().await {
        let has_led = answer.given().is_some_and(|report| {
            report.account.is_some() && i64::try_from(report.config_epoch).ok() > recorded
        });
        if let Some(place) = answers.get_mut(index) {
            *place = answer;
        }
        if has_led {
            break;
        }
    }
    answers
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis_client::duke::Account;

    /// Who is heard of three Dukes, each of which answers after so many milliseconds, knows of a master of this epoch, and
    /// has made that or not. Epoch 7 is on record.
    async fn heard(dukes: [(u64, u64, bool); 3]) -> Vec<bool> {
        let asked = dukes.map(|(after, config_epoch, has_led)| async move {
            tokio::time::sleep(Duration::from_millis(after)).await;
            Answer::Given(DukeReport {
                config_epoch,
                account: has_led.then(Account::default),
                ..DukeReport::default()
            })
        });
        let answers = until_leader_answers(asked.into_iter(), Some(7)).await;
        answers.iter().map(|it| it.given().is_some()).collect()
    }

    #[tokio::test]
    async fn dukes_get_more_time_only_if_none_responded() {
        let (fast, slow) = (URGENT_LIMIT, ANSWER_LIMIT);
        for (delays, heard) in [([fast, slow], 1), ([slow, slow], 2)] {
            let ask = |limit: Duration| {
                let answers = delays.map(|delay| {
                    if delay <= limit {
                        Answer::Given(DukeReport::default())
                    } else {
                        Answer::NotAsked
                    }
                });
                std::future::ready(answers.to_vec())
            };
            let answers = with_retry(ask).await;
            assert_eq!(answers.iter().filter_map(Answer::given).count(), heard);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn nobody_is_waited_for_once_the_leader_has_answered() {
        let dukes = [(120, 7, false), (2, 8, true), (1, 8, false)];
        assert_eq!(heard(dukes).await, [false, true, true]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_leader_of_what_is_on_record_speaks_for_nobody() {
        let dukes = [(1, 7, true), (2, 8, false), (120, 7, false)];
        assert_eq!(heard(dukes).await, [true; 3]);
    }
}
