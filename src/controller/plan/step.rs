//! The steps a plan is made of: each is one request, with the reason for it. Pure data.

use std::{collections::BTreeMap, net::SocketAddr};

use duke_core::ExternalAddress;
use jiff::Timestamp;

use self::cluster::ClusterCommand;
use crate::{
    api::{PipelineStatus, access::ClientAccess},
    controller::observe::PodFacts,
    kubernetes::kind::{Kind, Object, ObjectId},
    redis_client::{
        duke::{Member, Roster, Seed},
        node::Expected,
    },
    render::{ApplicationUser, Passwords},
};

pub(crate) mod cluster;
pub mod maintenance;

/// One request.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Take back an object of ours that lost its owner, with what is in it.
    Adopt {
        /// As it is wanted; only its owner and its labels are written.
        object: Box<Object>,
        /// Only this very object.
        uid: String,
        /// Only in this version.
        resource_version: String,
    },
    /// Apply an owned object, whole; its uid says over which one.
    Apply(Box<Object>),
    /// Make an object; somebody else's of the same name is left as it is.
    Create(Box<Object>),
    /// Delete an owned object that is no longer wanted.
    DeleteObject {
        /// Which one.
        id: ObjectId,
        /// Only this very object.
        uid: String,
        /// Only in this version.
        resource_version: String,
    },
    /// Remove an application's user from a running data node.
    DeleteUser {
        /// The data node.
        node: SocketAddr,
        /// The user's name.
        name: String,
    },
    /// Take a pod away, gracefully.
    DeletePod {
        /// Its name.
        name: String,
        /// Only this very pod.
        uid: String,
        /// In which way.
        removal: Removal,
    },
    /// Ask a Duke to move the master away from a data node, if it is the master still.
    FailOver {
        /// The Duke.
        duke: SocketAddr,
        /// The data node.
        from: SocketAddr,
        /// Where it is to be master next; whoever is best if nobody said so.
        to: Option<SocketAddr>,
    },
    /// Write a role into a pod's label, or take the label away.
    LabelPod {
        /// Its name.
        name: String,
        /// Only this very pod.
        uid: String,
        /// The role, none to take the label away.
        role: Option<&'static str>,
        /// Whether it is the label of the former master, which goes before another gets it.
        deposes: bool,
    },
    /// Resize a pod or change a volume.
    Maintain(maintenance::Maintenance),
    /// Make a data node the master of a group without one.
    Promote {
        /// The data node.
        node: SocketAddr,
        /// What it must still be.
        expected: Expected,
    },
    /// Write the status that begins a seeding, under the version it was decided on.
    RecordSeed {
        /// The whole new status.
        status: Box<PipelineStatus>,
        /// The Pipeline's version.
        resource_version: String,
    },
    /// Have a pod's kubelet look at its files now, and not within the next minute or two: it does when the pod changes.
    RenewFiles {
        /// The pod's name.
        name: String,
        /// Only this very pod.
        uid: String,
        /// When that is asked.
        at: Timestamp,
    },
    /// Touch an EndpointSlice that Kubernetes manages, so that proxies read its endpoints again.
    RefreshSlice {
        /// The slice's name.
        name: String,
        /// The name of the operator's slice that was emptied.
        emptied: String,
    },
    /// Set the master of a server that no Duke manages.
    Replicate {
        /// The server.
        node: SocketAddr,
        /// Its process.
        run_id: String,
        /// The address to replicate from.
        master: SocketAddr,
        /// Whether the server may be a master now.
        demotes: bool,
    },
    /// Give a Duke memory of the group.
    SeedDuke {
        /// The Duke.
        duke: SocketAddr,
        /// What it has to know.
        seed: Seed,
        /// How many Dukes must agree that the master is down.
        quorum: u32,
        /// All Dukes of the group from now on.
        members: Vec<Member>,
    },
    /// Tell a running data node who may log in as an ordinary client.
    SetClientAccess {
        /// The data node.
        node: SocketAddr,
        /// Who may.
        access: ClientAccess,
        /// Whether they may run `CONFIG GET`.
        reads_config: bool,
    },
    /// Have a running data node take directives about TLS, all of them or none.
    SetTls {
        /// The data node.
        node: SocketAddr,
        /// The directives with their values.
        directives: Vec<(String, String)>,
    },
    /// Change a Sentinel setting of a Duke.
    SetDuke {
        /// The Duke.
        duke: SocketAddr,
        /// The option's name.
        option: String,
        /// Its value.
        value: String,
    },
    /// Change a directive of a running data node.
    SetNode {
        /// The data node.
        node: SocketAddr,
        /// Its process; the setting is gone with it.
        run_id: String,
        /// The directive.
        directive: String,
        /// Its value.
        value: String,
    },
    /// Tell a running data node an application's user.
    SetUser {
        /// The data node.
        node: SocketAddr,
        /// Its process; the user may be gone with it.
        run_id: String,
        /// The user's name.
        name: String,
        /// The user.
        user: ApplicationUser,
    },
    /// Send a Duke the external addresses of all data nodes.
    TellExternal {
        /// The Duke.
        duke: SocketAddr,
        /// The addresses, by data node.
        addresses: BTreeMap<SocketAddr, ExternalAddress>,
    },
    /// Tell a Duke all data nodes.
    TellNodes {
        /// The Duke.
        duke: SocketAddr,
        /// The number of the list.
        version: u64,
        /// All of them.
        nodes: Vec<SocketAddr>,
    },
    /// Tell a running data node by which passwords it knows the group's own users, and how it logs in at its master.
    TellPasswords {
        /// The data node.
        node: SocketAddr,
        /// All of them.
        passwords: Box<Passwords>,
    },
    /// Tell a Duke all Dukes.
    TellRoster {
        /// The Duke.
        duke: SocketAddr,
        /// The list.
        roster: Roster,
    },
}

impl Action {
    /// The kind of step: log field and metric label.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Adopt { .. } => "Adopt",
            Self::Apply(_) => "Apply",
            Self::Create(_) => "Create",
            Self::DeleteObject { .. } => "DeleteObject",
            Self::DeletePod { .. } => "DeletePod",
            Self::DeleteUser { .. } => "DeleteUser",
            Self::FailOver { .. } => "FailOver",
            Self::LabelPod { .. } => "LabelPod",
            Self::Maintain(maintenance) => maintenance.task.name(),
            Self::Promote { .. } => "Promote",
            Self::RecordSeed { .. } => "RecordSeed",
            Self::RefreshSlice { .. } => "RefreshSlice",
            Self::RenewFiles { .. } => "RenewFiles",
            Self::Replicate { .. } => "Replicate",
            Self::SeedDuke { .. } => "SeedDuke",
            Self::SetClientAccess { .. } => "SetClientAccess",
            Self::SetDuke { .. } => "SetDuke",
            Self::SetNode { .. } => "SetNode",
            Self::SetTls { .. } => "SetTls",
            Self::SetUser { .. } => "SetUser",
            Self::TellExternal { .. } => "TellExternal",
            Self::TellNodes { .. } => "TellNodes",
            Self::TellPasswords { .. } => "TellPasswords",
            Self::TellRoster { .. } => "TellRoster",
        }
    }

    /// The data node or Duke that is asked; none for requests to the API server.
    #[must_use]
    pub fn server(&self) -> Option<SocketAddr> {
        match self {
            Self::FailOver { duke, .. }
            | Self::SeedDuke { duke, .. }
            | Self::SetDuke { duke, .. }
            | Self::TellExternal { duke, .. }
            | Self::TellNodes { duke, .. }
            | Self::TellRoster { duke, .. } => Some(*duke),
            Self::DeleteUser { node, .. }
            | Self::Promote { node, .. }
            | Self::Replicate { node, .. }
            | Self::SetClientAccess { node, .. }
            | Self::SetNode { node, .. }
            | Self::SetTls { node, .. }
            | Self::SetUser { node, .. }
            | Self::TellPasswords { node, .. } => Some(*node),
            Self::Maintain(_) => self.cluster_command().map(|it| it.address),
            Self::Adopt { .. }
            | Self::Apply(_)
            | Self::Create(_)
            | Self::DeleteObject { .. }
            | Self::DeletePod { .. }
            | Self::LabelPod { .. }
            | Self::RecordSeed { .. }
            | Self::RefreshSlice { .. }
            | Self::RenewFiles { .. } => None,
        }
    }

    /// Whether it takes back an object that has lost its owner.
    #[must_use]
    pub fn adopts(&self) -> bool {
        matches!(self, Self::Adopt { .. })
    }

    /// Whether clients do not find the master as long as this is refused.
    #[must_use]
    pub fn leads_clients(&self) -> bool {
        let is_slice = self
            .object()
            .is_some_and(|object| matches!(object, Object::EndpointSlice(_)));
        let redirects = matches!(self, Self::Maintain(it) if matches!(it.task, maintenance::Task::Redirect(..)));
        is_slice || redirects || matches!(self, Self::LabelPod { .. } | Self::RefreshSlice { .. })
    }

    /// The object of ours that is written, as it is wanted.
    #[must_use]
    pub fn object(&self) -> Option<&Object> {
        match self {
            Self::Adopt { object, .. } | Self::Apply(object) | Self::Create(object) => Some(object),
            Self::DeleteObject { .. }
            | Self::DeletePod { .. }
            | Self::DeleteUser { .. }
            | Self::FailOver { .. }
            | Self::LabelPod { .. }
            | Self::Promote { .. }
            | Self::RecordSeed { .. }
            | Self::Maintain(_)
            | Self::RefreshSlice { .. }
            | Self::RenewFiles { .. }
            | Self::Replicate { .. }
            | Self::SeedDuke { .. }
            | Self::SetClientAccess { .. }
            | Self::SetDuke { .. }
            | Self::SetNode { .. }
            | Self::SetTls { .. }
            | Self::SetUser { .. }
            | Self::TellExternal { .. }
            | Self::TellNodes { .. }
            | Self::TellPasswords { .. }
            | Self::TellRoster { .. } => None,
        }
    }

    /// What a request to the API server is about, and what it asks for: the same request is
    /// repeated with growing pauses, another one is sent at once. None for orders to servers.
    #[must_use]
    pub fn request(&self) -> Option<(String, String)> {
        if let Some(object) = self.object() {
            // New passwords do not make another request of it.
            let wish = if object.kind() == Kind::Secret {
                ""
            } else {
                object.hash()
            };
            return Some((object.id().to_string(), wish.to_owned()));
        }
        match self {
            Self::DeleteObject { id, uid, .. } => Some((format!("delete {id}"), uid.clone())),
            Self::DeletePod { name, uid, .. } => Some((format!("delete Pod/{name}"), uid.clone())),
            Self::LabelPod {
                name, uid, role, ..
            } => Some((format!("label Pod/{name}"), format!("{role:?} {uid}"))),
            Self::Maintain(maintenance) => maintenance.request(),
            Self::RefreshSlice { name, .. } => {
                Some((format!("refresh EndpointSlice/{name}"), String::new()))
            }
            // One that is refused is the same request whenever it is made.
            Self::RenewFiles { name, uid, at: _ } => {
                Some((format!("renew Pod/{name}"), uid.clone()))
            }
            Self::RecordSeed { status, .. } => Some((
                "record a master".to_owned(),
                format!("{:?} {:?}", status.seed_generation, status.last_master),
            )),
            Self::Adopt { .. }
            | Self::Apply(_)
            | Self::Create(_)
            | Self::DeleteUser { .. }
            | Self::FailOver { .. }
            | Self::Promote { .. }
            | Self::Replicate { .. }
            | Self::SeedDuke { .. }
            | Self::SetClientAccess { .. }
            | Self::SetDuke { .. }
            | Self::SetNode { .. }
            | Self::SetTls { .. }
            | Self::SetUser { .. }
            | Self::TellExternal { .. }
            | Self::TellNodes { .. }
            | Self::TellPasswords { .. }
            | Self::TellRoster { .. } => None,
        }
    }

    /// Whether later steps of the same pass must not be taken when this one failed.
    ///
    /// The steps of a seeding build upon each other, and nobody is labelled master before the former
    /// one has lost that label (other steps go on then). All others stand alone: an unreachable Duke must not keep a pod from
    /// its label.
    #[must_use]
    pub fn is_foundation(&self) -> bool {
        match self {
            Self::Promote { .. } | Self::RecordSeed { .. } => true,
            Self::LabelPod { deposes, .. } => *deposes,
            Self::Maintain(_) => self
                .cluster_command()
                .is_some_and(ClusterCommand::is_foundation),
            Self::Adopt { .. }
            | Self::Apply(_)
            | Self::Create(_)
            | Self::DeleteObject { .. }
            | Self::DeletePod { .. }
            | Self::DeleteUser { .. }
            | Self::FailOver { .. }
            | Self::RefreshSlice { .. }
            | Self::RenewFiles { .. }
            | Self::Replicate { .. }
            | Self::SeedDuke { .. }
            | Self::SetClientAccess { .. }
            | Self::SetDuke { .. }
            | Self::SetNode { .. }
            | Self::SetTls { .. }
            | Self::SetUser { .. }
            | Self::TellExternal { .. }
            | Self::TellNodes { .. }
            | Self::TellPasswords { .. }
            | Self::TellRoster { .. } => false,
        }
    }
}

impl Action {
    /// Takes this very pod away.
    #[must_use]
    pub fn delete_pod(facts: &PodFacts, removal: Removal) -> Self {
        Self::DeletePod {
            name: facts.name.clone(),
            uid: facts.uid.clone(),
            removal,
        }
    }
}

/// How a pod is taken away.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Removal {
    /// Its disruption budget has to allow it: whoever drains nodes cannot take another one at the same moment.
    Eviction,
    /// It is deleted, whatever its budget says.
    Deletion {
        /// Only in this version.
        resource_version: String,
        /// How long it may take to stop, in seconds; its own grace period if nothing is said.
        grace_period: Option<u32>,
    },
}

/// What a step responds to, where its action does not say. Selects the step's event.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Cause {
    /// Ordinary progress towards the spec.
    Routine,
    /// Another client changed an owned object.
    Drift,
    /// A user requested a rolling restart.
    Restart,
    /// The number of pods changes.
    Scaling,
    /// The group recovers with less data than it had.
    DataLoss,
}

/// A request and the reason for it.
#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// What to do.
    pub action: Action,
    /// Why: a clause for logs and explanations.
    pub why: String,
    /// The same for code, which never searches `why`.
    pub cause: Cause,
}

impl Step {
    /// A step.
    #[must_use]
    pub fn new(action: Action, why: impl Into<String>) -> Self {
        Self {
            action,
            why: why.into(),
            cause: Cause::Routine,
        }
    }

    pub(super) fn caused_by(self, cause: Cause) -> Self {
        Self { cause, ..self }
    }
}
