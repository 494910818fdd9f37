//! Records the outcome of each step in the `ReconcileState`, so that later reconciles back off and report refusals.

use std::time::Instant;

use super::Error;
use crate::{
    controller::{
        plan::step::{Action, ApiRequest, DukeCommand, ServerCommand, Step},
        state::{AcceptedMove, Attempt, ReconcileState, Setting},
    },
    kubernetes::backoff::{self, Refusal},
    render::ApplicationUser,
};

/// Records when a failed request to the API server may be retried.
fn record_refusal(state: &mut ReconcileState, action: &Action, error: Option<&Error>, at: Instant) {
    /// More consecutive conflicts than this cannot be explained by a lagging watch, and are reported.
    const CONFLICTS_MAX: u32 = 5;
    let Some((target, content)) = action.request() else {
        return;
    };
    let Some(error) = error else {
        state.outcomes.refusals.remove(&target);
        return;
    };
    let before = state.outcomes.refusals.get(&target);
    let failures = before
        .filter(|refusal| refusal.content == content)
        .map_or(0, |refusal| refusal.failures)
        .saturating_add(1);
    let is_foreign = matches!(error, Error::Foreign { .. });
    let first = if is_foreign {
        // An early retry cannot help: the other owner's object has to be deleted first.
        backoff::LONGEST
    } else if error.is_stale() {
        backoff::STALE
    } else {
        backoff::REFUSED
    };
    let longest = if action.leads_clients() && !is_foreign {
        backoff::LONGEST_WITHOUT_MASTER
    } else {
        backoff::LONGEST
    };
    let pause = backoff::pause((first, longest), failures, rand::random());
    let is_news = !error.is_stale() || failures > CONFLICTS_MAX;
    let refusal = Refusal {
        content,
        failures,
        until: at + pause,
        message: is_news.then(|| error.in_full()),
        is_foreign,
    };
    state.outcomes.refusals.insert(target, refusal);
}

/// Records a step's outcome for the next reconcile.
pub(super) fn record_outcome(
    state: &mut ReconcileState,
    step: &Step,
    error: Option<&Error>,
    at: Instant,
) {
    let Step { action, why, .. } = step;
    record_refusal(state, action, error, at);
    match action {
        Action::Duke(_, DukeCommand::FailOver { from, to }) => {
            state.outcomes.failover_asked = Some(at);
            if error.is_none() {
                let before = state.outcomes.accepted_move.take();
                let before = before.filter(|before| before.is_repeated_by(*from, at));
                state.outcomes.accepted_move = Some(AcceptedMove {
                    from: *from,
                    why: why.clone(),
                    at,
                    attempts: before.map_or(0, |before| before.attempts).saturating_add(1),
                });
            }
            if let Some(order) = state.master.switchover.as_mut().filter(|_| to.is_some()) {
                order.asked = true;
                order.refusal = error.map(Error::in_full);
            }
        }
        Action::Server(server, ServerCommand::SetTls { .. }) => {
            state.outcomes.note_told_of_tls(*server, at);
        }
        Action::Server(_, ServerCommand::SetUser { run_id, name, user }) => {
            let refusal = error.and_then(refused_rule);
            record_rights(state, Setting::of_user(run_id, name), user, refusal);
        }
        Action::Server(
            _,
            ServerCommand::SetNode {
                run_id,
                directive,
                value,
            },
        ) => {
            let setting = Setting {
                run_id: run_id.clone(),
                directive: directive.clone(),
            };
            record_attempt(state, setting, value, error);
        }
        Action::Api(ApiRequest::Apply(object) | ApiRequest::Create(object)) if error.is_none() => {
            state.objects.note_written(object.id(), object.hash());
        }
        Action::Api(_) | Action::Server(..) | Action::Duke(..) => {}
    }
}

fn record_attempt(
    state: &mut ReconcileState,
    setting: Setting,
    value: &str,
    error: Option<&Error>,
) {
    // Retry if the server was unreachable, rejected the login or is loading. Do not retry a value that it rejected.
    let refusal = error.map(|error| words_of(error).filter(|words| !is_for_now(words)));
    if refusal != Some(None) {
        let tried = Attempt {
            value: value.to_owned(),
            refusal: refusal.flatten(),
        };
        state.outcomes.attempts.insert(setting, tried);
    }
}

/// Whether the error is temporary, and would be returned for any command.
fn is_for_now(words: &str) -> bool {
    let beginnings = [
        "BUSY",
        "ERR max number of clients",
        "LOADING",
        "NOAUTH",
        "WRONGPASS",
    ];
    beginnings.iter().any(|begin| words.starts_with(begin))
}

/// The server's error reply, if there was one.
fn words_of(error: &Error) -> Option<String> {
    match error {
        Error::Server { source, .. } => source.answer().map(str::to_owned),
        Error::Api { .. }
        | Error::Foreign { .. }
        | Error::UnknownKind { .. }
        | Error::NoCredentials { .. } => None,
    }
}

/// Records the ACL rules that a server rejected for a user. Success with different rules does not clear the record, because the
/// previous rules are sent again whenever a password changes.
fn record_rights(
    state: &mut ReconcileState,
    setting: Setting,
    user: &ApplicationUser,
    refusal: Option<&str>,
) {
    let value = user.revision();
    if let Some(words) = refusal {
        let refusal = Some(words.to_owned());
        state
            .outcomes
            .attempts
            .insert(setting, Attempt { value, refusal });
    } else if state
        .outcomes
        .attempts
        .get(&setting)
        .is_some_and(|tried| tried.value == value)
    {
        state.outcomes.attempts.remove(&setting);
    }
}

/// The server's error reply, if it rejected an ACL rule. All other errors count as temporary.
fn refused_rule(error: &Error) -> Option<&str> {
    let Error::Server { source, .. } = error else {
        return None;
    };
    let words = source.answer();
    words.filter(|words| words.contains("Error in ACL SETUSER"))
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use super::*;
    use crate::{api::access::ClientAccess, controller::state::SwitchoverOrder};

    #[test]
    fn a_refusal_of_rights_is_kept_until_the_same_rights_are_taken() {
        let user = |rights: &str| ApplicationUser {
            access: ClientAccess::closed(),
            rights: rights.to_owned(),
        };
        let (mut state, setting) = (ReconcileState::default(), Setting::of_user("run", "reader"));
        record_rights(
            &mut state,
            setting.clone(),
            &user("+@raed"),
            Some("unknown"),
        );
        record_rights(&mut state, setting.clone(), &user("+@read"), None);
        assert!(state.outcomes.attempts.contains_key(&setting));
        record_rights(&mut state, setting.clone(), &user("+@raed"), None);
        assert!(!state.outcomes.attempts.contains_key(&setting));
    }

    #[test]
    fn a_server_that_is_full_has_refused_no_setting() {
        assert!(is_for_now("ERR max number of clients reached"));
        assert!(!is_for_now(
            "ERR CONFIG SET failed (possibly related to argument 'save')"
        ));
    }

    #[test]
    fn orders_to_move_one_master_are_counted_while_they_follow_each_other() {
        let (begun, mut state) = (Instant::now(), ReconcileState::default());
        let mut attempts = |host: u8, minutes: u32, error: Option<&Error>| {
            let from = SocketAddr::from(([10, 0, 0, host], 6379));
            let step = Step::new(
                Action::Duke(from, DukeCommand::FailOver { from, to: None }),
                "it has to go",
            );
            record_outcome(&mut state, &step, error, begun + backoff::LONGEST * minutes);
            state.outcomes.accepted_move.as_ref().unwrap().attempts
        };
        let refusal = Error::NoCredentials { step: "FailOver" };
        assert_eq!(attempts(1, 0, None), 1);
        assert_eq!(attempts(1, 0, Some(&refusal)), 1, "no writes were held");
        assert_eq!(attempts(1, 1, None), 2);
        assert_eq!(attempts(2, 1, None), 1, "it is another master");
        assert_eq!(attempts(2, 60, None), 1, "it is another occasion");
    }

    #[test]
    fn what_came_of_a_person_s_order_is_kept_in_mind() {
        let (at, server) = (Instant::now(), SocketAddr::from(([10, 0, 0, 2], 6379)));
        let mut state = ReconcileState::default();
        state.master.switchover = Some(SwitchoverOrder::new("pipeline-tea-1", at));
        let step = |to| {
            let action = Action::Duke(server, DukeCommand::FailOver { from: server, to });
            Step::new(action, "it has to go")
        };
        let refusal = Error::NoCredentials { step: "FailOver" };
        let mut after = |to, error: Option<&Error>| {
            record_outcome(&mut state, &step(to), error, at);
            let order = state.master.switchover.clone().unwrap();
            (order.asked, order.refusal.is_some())
        };
        // A roll moves the master, too.
        assert_eq!(after(None, Some(&refusal)), (false, false));
        assert_eq!(after(Some(server), Some(&refusal)), (true, true));
        assert_eq!(after(Some(server), None), (true, false));
        assert_eq!(state.outcomes.failover_asked, Some(at));
        let accepted = state.outcomes.accepted_move.unwrap();
        assert_eq!((accepted.from, &*accepted.why), (server, "it has to go"));
    }
}
