//! Determines the master of a group with one server and no Duke. Pure.
//!
//! The server's own report decides, and the generation and epoch come from the status.

use super::{AgreedMaster, GroupView, pod_of, positive};
use crate::{controller::observe::DataPod, redis_client::node::Role, render::one_pod::Stage};

impl GroupView<'_> {
    /// Whether no second server exists or can start.
    pub(in crate::controller::plan) fn has_one_server(&self) -> bool {
        let mut pods = self.observed.data.iter();
        self.live_data() <= Some(1) && pods.all(|pod| pod.ordinal == 0)
    }

    /// Whether a group of one pod has borrowed a pod that has been in sync. Before that, nothing can replace the master.
    pub(super) fn has_borrowed_copy(&self) -> bool {
        let (desired, status) = (self.desired, &self.observed.status);
        let has_synced = |pod: &DataPod| {
            self.says_in_sync(pod) || status.data_nodes.iter().any(|it| it.uid == pod.facts.uid)
        };
        let mut borrowed = self.observed.data.iter().filter(|pod| pod.ordinal > 0);
        let last = status.last_master.as_ref();
        let was_master = last.is_some_and(|it| desired.names.ordinal(&it.pod) > Some(0));
        desired.pods.one_pod.is_some() && (was_master || borrowed.any(has_synced))
    }

    /// Whether Services lead Sentinel clients to the agent.
    pub(in crate::controller::plan) fn is_agent_in_use(&self) -> bool {
        self.observed.one_pod_stage(&self.desired.names) == Some(Stage::InUse)
    }

    /// Whether the group has one server and no Duke that manages it. `agreed` then comes from that server and the status.
    pub(crate) fn is_dukeless(&self) -> bool {
        self.size == 0 && self.may_lack_dukes()
    }

    fn may_lack_dukes(&self) -> bool {
        let (desired, observed) = (self.desired, self.observed);
        let is_one_pod =
            desired.pods.one_pod.is_some() || observed.one_pod_stage(&desired.names).is_some();
        is_one_pod && !self.is_following() && self.stage().is_none() && self.has_one_server()
    }

    /// The view without the Dukes' reports, if the group does not depend on them.
    pub(super) fn without_dukes(&self) -> Option<Self> {
        if !self.may_lack_dukes() {
            return None;
        }
        let observed = self.observed;
        let serving = observed.first_pod().and_then(|pod| {
            let report = pod.answer.given()?;
            pod.address().filter(|_| report.role == Role::Master)
        });
        // A Duke does not know a recreated pod that its agent has promoted.
        let is_known = serving.is_none_or(|it| self.agreed.map(|known| known.address) == Some(it));
        if self.size > 0 && self.remembering().next().is_some() && is_known {
            return None;
        }
        let status = &observed.status;
        let agreed = status.last_master.as_ref().and_then(|last| {
            Some(AgreedMaster {
                address: serving.or_else(|| last.address.parse().ok())?,
                generation: positive(status.seed_generation),
                epoch: positive(status.epoch),
            })
        });
        Some(Self {
            size: 0,
            agreed,
            master: agreed.and_then(|it| pod_of(observed, it)),
            ..self.clone()
        })
    }
}
