//! The objects that a Pipeline has, as a plan wants them at this moment.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::{
    ByteString,
    api::core::v1::{ConfigMap, Secret},
};
use kube::ResourceExt as _;

use super::{DesiredState, InvalidSpec};
use crate::{
    api::{label, resolved::Resolved},
    controller::{
        client_access::{Login, overwritten::HISTORY_JSON},
        plan::{Kept, Render, RenderInput, RenderSlices, roles::Endpoints},
    },
    kubernetes::kind::Object,
    render::{self, AddressFamily, Objects, Slices, hash, server_config, tls::Bundle},
};

impl DesiredState {
    /// The Secrets without which no pod speaks TLS.
    fn add_tls(&self, objects: &mut Objects, bundle: &Bundle) {
        objects.tls = Some(hash::stamp(bundle.secret(&self.resolved)));
        let authority = self.authority.as_ref();
        let authority = authority
            .map(|one| render::tls::authority_secret(&self.resolved, one, &bundle.authorities));
        objects.authority = authority.map(hash::stamp);
    }

    /// What applications are told, if that is known: of a group that is to be encrypted not before it has a certificate.
    fn binding(&self, bundle: Option<&Bundle>) -> Option<Secret> {
        if !self.resolved.binding {
            return None;
        }
        let wish = self.wanted.encryption.as_ref();
        if bundle.is_none() && wish.is_some_and(|wish| wish.is_asked_for) {
            return None;
        }
        let password = match &self.login {
            Login::Open => None,
            Login::Password(password) => Some(password.as_slice()),
            Login::Unknown => return None,
        };
        let secret = render::binding::secret(&self.resolved, password, bundle);
        Some(hash::stamp(secret))
    }

    /// What Dukes start with. Until it is known how far the group relies on TLS, they start as they are to be in the end.
    fn duke_config(&self, input: &RenderInput) -> ConfigMap {
        let known = input.tls.as_ref().map(|bundle| bundle.encryption);
        let goal = self.wanted.encryption.as_ref().map(|wish| wish.goal);
        let encryption = known.or(goal).unwrap_or_default();
        let resolved = Resolved {
            durability: input.durability,
            ..self.resolved.clone()
        };
        hash::stamp(render::duke_config::config_map(&resolved, encryption))
    }
}

impl Render for DesiredState {
    fn render(&self, input: &RenderInput) -> Vec<Object> {
        let present = &self.wanted.passwords.in_force;
        let next = input.next_passwords.as_ref();
        let next = next.map(|next| present.at(next, &self.random, Timestamp::now()));
        let passwords = next.as_ref().unwrap_or(present);
        let mut objects = render::objects(&self.resolved, passwords, &self.clients, &input.users);
        if let Some(history) = self.wanted.history.json() {
            let data = objects.users.data.get_or_insert_default();
            data.insert(HISTORY_JSON.to_owned(), ByteString(history));
            objects.users = hash::stamp(objects.users);
        }
        let data = i32::from(input.data);
        if objects.stateful_set.spec.replicas != Some(data) {
            objects.stateful_set.spec.replicas = Some(data);
            objects.stateful_set.annotations_mut().remove(label::HASH);
            objects.stateful_set = hash::stamp(objects.stateful_set);
        }
        let dukes = i32::try_from(input.dukes).ok();
        if objects.deployment.spec.replicas != dukes || input.has_blank_dukes {
            objects.deployment.spec.replicas = dukes;
            if input.has_blank_dukes {
                render::deployment::replace_at_once(&mut objects.deployment);
            }
            objects.deployment.annotations_mut().remove(label::HASH);
            objects.deployment = hash::stamp(objects.deployment);
        }
        if input.budget_closed.is_some() {
            let budget = render::budget::data(&self.resolved, input.budget_closed);
            objects.data_budget = hash::stamp(budget);
        }
        if input.duke_budget_closed.is_some() {
            let budget = render::budget::duke(&self.resolved, input.duke_budget_closed);
            objects.duke_budget = hash::stamp(budget);
        }
        if let Some(bundle) = &input.tls {
            self.add_tls(&mut objects, bundle);
        }
        objects.duke_config = self.duke_config(input);
        let issuer = self.issuer.as_ref();
        let certificate =
            issuer.map(|issuer| render::tls::certificate::wanted(&self.resolved, issuer));
        objects.certificate = certificate.map(hash::stamp);
        objects.binding = self.binding(input.tls.as_ref());
        let files = server_config::config_map(&self.resolved, &input.files);
        objects.data_config = hash::stamp(files);
        let mut all = list(objects);
        all.extend(self.render_slices(&input.endpoints));
        all
    }
}

impl RenderSlices for DesiredState {
    fn render_slices(&self, endpoints: &Endpoints) -> Vec<Object> {
        render_slices(&self.resolved, self.family, endpoints)
    }

    fn render_kept(&self, kept: &Kept) -> Vec<Object> {
        render_kept(&self.resolved, kept, self.lost.as_deref())
    }
}

impl RenderSlices for InvalidSpec {
    fn render_slices(&self, endpoints: &Endpoints) -> Vec<Object> {
        let plain = self.plain.iter();
        plain
            .flat_map(|resolved| render_slices(resolved, self.family, endpoints))
            .collect()
    }

    fn render_kept(&self, kept: &Kept) -> Vec<Object> {
        let plain = self.plain.iter();
        plain
            .flat_map(|resolved| render_kept(resolved, kept, self.lost.as_deref()))
            .collect()
    }
}

fn render_kept(resolved: &Resolved, kept: &Kept, lost: Option<&Secret>) -> Vec<Object> {
    let data = kept
        .budget
        .map(|open| render::budget::data(resolved, open.err()));
    let budgets = data
        .into_iter()
        .chain([render::budget::duke(resolved, kept.duke_budget_closed)])
        .map(|budget| Object::DisruptionBudget(Arc::new(hash::stamp(budget))));
    let tls = kept.tls.as_ref().map(|bundle| {
        let secret = hash::stamp(bundle.secret(resolved));
        Object::Secret(Arc::new(secret))
    });
    let users = lost.map(|secret| {
        let secret = hash::stamp(render::user::secret_again(resolved, secret));
        Object::Secret(Arc::new(secret))
    });
    users.into_iter().chain(budgets).chain(tls).collect()
}

fn render_slices(
    resolved: &Resolved,
    family: Option<AddressFamily>,
    endpoints: &Endpoints,
) -> Vec<Object> {
    let Endpoints {
        master,
        dukes,
        exporters,
    } = endpoints;
    // A slice's family is fixed when it is made, so it is not made before it is known.
    let any = dukes.iter().chain(exporters).next();
    let Some(family) = family.or_else(|| Some(AddressFamily::of(any?.address))) else {
        return Vec::new();
    };
    let Slices {
        redis,
        duke,
        metrics,
    } = render::slices(resolved, family, master.as_ref(), dukes, exporters);
    [Some(redis), Some(duke), metrics]
        .into_iter()
        .flatten()
        .map(|slice| Object::EndpointSlice(Arc::new(slice)))
        .collect()
}

/// All objects in the order in which they are applied: an object without a place here would not be
/// applied at all, which the compiler does not let pass.
fn list(objects: Objects) -> Vec<Object> {
    let Objects {
        users,
        tls,
        authority,
        certificate,
        data_config,
        duke_config,
        data_service,
        replicas_service,
        pods_service,
        duke_service,
        data_budget,
        duke_budget,
        data_policy,
        duke_policy,
        stateful_set,
        deployment,
        client,
        binding,
        pod_monitor,
        prometheus_rule,
    } = objects;
    let secrets = [Some(users), authority, tls].into_iter().flatten();
    let secrets = secrets.map(|secret| Object::Secret(Arc::new(secret)));
    let all = vec![
        Object::ConfigMap(Arc::new(data_config)),
        Object::ConfigMap(Arc::new(duke_config)),
        Object::Service(Arc::new(pods_service)),
        Object::StatefulSet(Arc::new(stateful_set)),
        Object::Deployment(Arc::new(deployment)),
        Object::Service(Arc::new(data_service)),
        Object::Service(Arc::new(duke_service)),
        Object::Service(Arc::new(replicas_service)),
        Object::DisruptionBudget(Arc::new(data_budget)),
        Object::DisruptionBudget(Arc::new(duke_budget)),
    ];
    let certificate = certificate.map(|certificate| Object::Certificate(Arc::new(certificate)));
    // Nothing waits for them: objects of these names that are somebody else's stop nobody.
    let told = [client, binding].into_iter().flatten();
    let told = told.map(|secret| Object::Secret(Arc::new(secret)));
    let policies = [data_policy, duke_policy].into_iter().flatten();
    let policies = policies.map(|policy| Object::NetworkPolicy(Arc::new(policy)));
    let before = certificate.into_iter().chain(secrets).chain(policies);
    let monitors = [
        pod_monitor.map(Arc::new).map(Object::PodMonitor),
        prometheus_rule.map(Arc::new).map(Object::PrometheusRule),
    ];
    let after = told.chain(monitors.into_iter().flatten());
    before.chain(all).chain(after).collect()
}
