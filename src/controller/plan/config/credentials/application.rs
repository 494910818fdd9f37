//! Applies the spec's application users to running servers, and decides which of them the ACL file contains. Pure.
//!
//! A server does not start if its ACL file has an unknown rule. New rules therefore enter the file only after every responding
//! server has accepted them. New passwords and the removal of a user take effect immediately.

use std::collections::BTreeMap;

use crate::{
    api::{
        Reason,
        access::{CLIENT_USER, HeldUser},
    },
    controller::{
        client_access::user::UserDecision,
        observe::DataPod,
        plan::{
            input::{credentials::CredentialsRequirements, view::GroupView},
            step::{Action, ServerCommand, Step},
        },
        state::{Outcomes, Setting},
    },
    redis_client::node::NodeReport,
    render::ApplicationUser,
};

/// The decisions about application users.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Users {
    /// The commands for running servers.
    pub steps: Vec<Step>,
    /// The users for the ACL file, by name.
    pub in_file: BTreeMap<String, ApplicationUser>,
    /// Why the servers' users do not match the spec, if they do not.
    pub shortcoming: Option<(Reason, String)>,
}

/// A data pod that reported its ACL users.
struct Server<'a> {
    pod: &'a DataPod,
    report: &'a NodeReport,
    held: &'a BTreeMap<String, HeldUser>,
}

impl Server<'_> {
    fn has(&self, name: &str, user: &ApplicationUser) -> bool {
        self.held.get(name) == Some(&user.held())
    }

    /// The definition of a user to send to this server. While it rejects the new rules, that is the previous rules with the new
    /// passwords.
    fn wants(
        &self,
        name: &str,
        decision: &UserDecision,
        outcomes: &Outcomes,
    ) -> Option<ApplicationUser> {
        let user = decision.user.as_ref()?;
        if self.refusal(name, user, outcomes).is_none() {
            return Some(user.clone());
        }
        let former = decision.in_file.as_ref()?;
        let has_former = self.held.get(name)?.revision == former.revision();
        has_former.then(|| with_passwords_of(user, former))
    }

    /// The server's reply, if it rejected exactly these rules for the user.
    fn refusal<'m>(
        &self,
        name: &str,
        user: &ApplicationUser,
        outcomes: &'m Outcomes,
    ) -> Option<&'m str> {
        let setting = Setting::of_user(&self.report.run_id, name);
        let tried = outcomes.attempts.get(&setting)?;
        let same = tried.value == user.revision();
        tried.refusal.as_deref().filter(|_| same)
    }
}

/// Compares the servers' ACL users with the desired ones.
#[must_use]
pub fn settle(now: &GroupView<'_>, outcomes: &Outcomes) -> Users {
    let servers: Vec<Server<'_>> = servers(now).collect();
    let desired = &now.desired.credentials.users;
    let in_file = desired.iter();
    let in_file = in_file
        .filter_map(|(name, decision)| Some((name.clone(), for_file(name, decision, &servers)?)));
    Users {
        in_file: in_file.collect(),
        steps: servers
            .iter()
            .flat_map(|server| steps(server, &now.desired.credentials, outcomes))
            .collect(),
        shortcoming: missing(desired)
            .or_else(|| refused(desired, &servers, outcomes))
            .or_else(|| differing(desired, &servers)),
    }
}

fn servers<'a>(now: &GroupView<'a>) -> impl Iterator<Item = Server<'a>> {
    let running = now
        .observed
        .data
        .iter()
        .filter(|pod| pod.facts.is_running());
    running.filter_map(|pod| {
        let report = pod.answer.given()?;
        let held = &report.logins.as_ref()?.users;
        Some(Server { pod, report, held })
    })
}

/// The definition of a user for the ACL file.
fn for_file(
    name: &str,
    decision: &UserDecision,
    servers: &[Server<'_>],
) -> Option<ApplicationUser> {
    let desired = decision.user.as_ref()?;
    let former = decision.in_file.as_ref();
    let is_known = former.is_some_and(|former| former.rights == desired.rights);
    let is_taken = !servers.is_empty() && servers.iter().all(|server| server.has(name, desired));
    if is_known || is_taken {
        Some(desired.clone())
    } else {
        former.map(|former| with_passwords_of(desired, former))
    }
}

/// A user with its previous rules and new passwords. A password change never waits for rules, because the old one may have leaked.
fn with_passwords_of(desired: &ApplicationUser, former: &ApplicationUser) -> ApplicationUser {
    ApplicationUser {
        access: desired.access.clone(),
        rights: former.rights.clone(),
    }
}

/// The commands for one server.
fn steps(
    server: &Server<'_>,
    credentials: &CredentialsRequirements,
    outcomes: &Outcomes,
) -> Vec<Step> {
    let desired = &credentials.users;
    let Some(node) = server.pod.address() else {
        return Vec::new();
    };
    let pod = &server.pod.facts.name;
    let users = desired.iter();
    let told = users
        .filter_map(|(name, decision)| Some((name, server.wants(name, decision, outcomes)?)))
        .filter(|(name, user)| !server.has(name, user))
        .map(|(name, user)| {
            let action = Action::Server(
                node,
                ServerCommand::SetUser {
                    run_id: server.report.run_id.clone(),
                    name: name.clone(),
                    user,
                },
            );
            Step::new(
                action,
                format!("ACL user {name} on {pod} differs from the spec"),
            )
        });
    let gone = server
        .held
        .keys()
        .filter(|name| !desired.contains_key(*name));
    let deleted = gone.cloned().filter_map(|name| {
        let (why, command) = if name == CLIENT_USER {
            let rights = credentials.clients.as_ref()?.unrestricted.clone();
            let why = format!("{pod} restricts the user {name}, but the spec does not");
            (why, ServerCommand::ResetClientRights { rights })
        } else {
            let why = format!("{pod} has ACL user {name}, which is not in the spec");
            (why, ServerCommand::DeleteUser { name })
        };
        Some(Step::new(Action::Server(node, command), why))
    });
    told.chain(deleted).collect()
}

fn missing(desired: &BTreeMap<String, UserDecision>) -> Option<(Reason, String)> {
    desired
        .values()
        .find_map(|decision| decision.missing.clone())
}

fn refused(
    desired: &BTreeMap<String, UserDecision>,
    servers: &[Server<'_>],
    outcomes: &Outcomes,
) -> Option<(Reason, String)> {
    let users = desired.iter();
    let mut users = users.filter_map(|(name, decision)| Some((name, decision.user.as_ref()?)));
    users.find_map(|(name, user)| {
        let mut refusals = servers
            .iter()
            .filter(|server| !server.has(name, user))
            .filter_map(|server| Some((server, server.refusal(name, user, outcomes)?)));
        let (server, words) = refusals.next()?;
        let field = if name == CLIENT_USER {
            "spec.defaultUserPermissions".to_owned()
        } else {
            format!("spec.auth.users[{name}]")
        };
        let message = format!(
            "{} rejected the ACL rules of {field} ({words}); correct them. Until \
             then the user keeps its previous rules",
            server.pod.facts.name
        );
        Some((Reason::UserRefused, message))
    })
}

fn differing(
    desired: &BTreeMap<String, UserDecision>,
    servers: &[Server<'_>],
) -> Option<(Reason, String)> {
    let is_as_desired = |server: &&Server<'_>| {
        let mut users = desired.iter();
        let all = users.all(|(name, decision)| {
            let user = decision.user.as_ref();
            user.is_none_or(|user| server.has(name, user))
        });
        all && server.held.keys().all(|name| desired.contains_key(name))
    };
    let others = servers.iter().filter(|server| !is_as_desired(server));
    let pods: Vec<&str> = others
        .map(|server| server.pod.facts.name.as_str())
        .collect();
    (!pods.is_empty()).then(|| {
        let pods = pods.join(", ");
        (
            Reason::NotYet,
            format!("the operator is updating ACL users on {pods}"),
        )
    })
}
