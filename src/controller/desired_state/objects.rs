//! Renders a Pipeline's objects from its desired state and the planner's decisions.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use k8s_openapi::api::core::v1::Secret;

use super::{DesiredState, InvalidSpec};
use crate::{
    api::{Durability, Pipeline, names::Names, resolved::Resolved},
    controller::{
        client_access::{Login, overwritten::HISTORY_JSON},
        plan::{Kept, Render, RenderInput, RenderSlices, master::roles::Endpoints},
    },
    kubernetes::{
        kind::Object,
        ownership::{Owner, Ownership},
        store::Caches,
    },
    render::{
        self, AddressFamily, Binding, Slices, State,
        binding::user::password_secret,
        hash,
        service::{alias, is_headless, slice},
        tls::Bundle,
    },
};

/// What the operator's slices take from the live Services, so that they agree with those whatever the spec says.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Routing {
    family: Option<AddressFamily>,
    passes_gate: bool,
    /// The additional Services that get a slice.
    additional: BTreeMap<String, Slice>,
}

/// Where the slice of an additional Service leads.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Slice {
    Dukes,
    Alias(IpAddr),
}

impl Routing {
    /// The spec decides only while the Service is missing, so that its deletion opens no route around the gate.
    pub(super) fn of(pipeline: &Pipeline, caches: &Caches, names: &Names) -> Self {
        let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
        let own = |name: &str| {
            let found = caches.services.get(namespace, name)?;
            let ownership = Owner::of(pipeline).ownership(&found.metadata);
            (!matches!(ownership, Ownership::Foreign(_))).then_some(found)
        };
        let additional = pipeline.spec.services.additional.iter();
        let additional = additional.filter_map(|entry| {
            let slice = if entry.hostnames.is_empty() {
                entry.discovery_port?;
                // A standby prepares it, so that proxies see the cut-over as one change.
                let is_awaited = pipeline.spec.standby.is_some();
                let is_due = own(&entry.name).map_or(is_awaited, |it| !is_headless(&it));
                is_due.then_some(Slice::Dukes)
            } else {
                alias::address(names, entry, own).map(Slice::Alias)
            };
            Some((entry.name.clone(), slice?))
        });
        let service = caches.services.get(namespace, &names.data());
        let service = service.as_deref();
        let is_synchronous = pipeline.spec.durability == Some(Durability::Synchronous);
        Self {
            family: service.and_then(AddressFamily::of_service),
            passes_gate: service.map_or(is_synchronous, render::gate::is_routed),
            additional: additional.collect(),
        }
    }
}

impl DesiredState {
    /// The content of the binding Secret. `None` while the password is unknown, or the group awaits its first certificate.
    fn binding<'a>(&'a self, input: &'a RenderInput) -> Option<Binding<'a>> {
        if !self.resolved.binding || self.awaits_certificate(input.tls.as_ref()) {
            return None;
        }
        let password = match &self.login {
            Login::Open => None,
            Login::Password(password) => Some(password.as_slice()),
            Login::Unknown => return None,
        };
        Some(Binding {
            password,
            published: &input.published,
        })
    }

    fn awaits_certificate(&self, bundle: Option<&Bundle>) -> bool {
        let desired_tls = self.requirements.config.encryption.as_ref();
        bundle.is_none() && desired_tls.is_some_and(|desired_tls| desired_tls.is_asked_for)
    }

    /// The Secrets of `spec.bindings`.
    fn user_secrets(&self, input: &RenderInput) -> Vec<Object> {
        let (resolved, bindings, tls) = (
            &self.resolved,
            &self.requirements.credentials.bindings,
            input.tls.as_ref(),
        );
        let generated = bindings.generated.iter().map(|(name, passwords)| {
            password_secret(resolved, name, passwords, bindings.rotation.as_deref())
        });
        let logins = input
            .logins
            .iter()
            .filter(|_| !self.awaits_certificate(tls));
        let logins =
            logins.map(|(name, login)| login.secret(resolved, name, tls, &input.published));
        generated.chain(logins).map(Object::from).collect()
    }
}

impl Render for DesiredState {
    fn render(&self, input: &RenderInput) -> Vec<Object> {
        let present = &self.requirements.credentials.passwords.in_force;
        let next = input.next_passwords.as_ref();
        let next = next.map(|next| present.at(next, &self.random, self.now));
        let history = self.requirements.credentials.history.json();
        let tls = input.tls.as_ref();
        // Until it is known how far the group relies on TLS, Dukes start in the desired mode.
        let goal = self
            .requirements
            .config
            .encryption
            .as_ref()
            .map(|desired_tls| desired_tls.goal);
        let encryption = tls.map(|it| it.encryption).or(goal).unwrap_or_default();
        let clients = self.requirements.credentials.clients.as_ref();
        let state = State {
            passwords: next.as_ref().unwrap_or(present),
            clients: &self.clients,
            users: &input.users,
            duke_users: clients.map_or(const { &BTreeMap::new() }, |it| &it.duke_users),
            password_history: history.as_deref().map(|json| (HISTORY_JSON, json)),
            binding: self.binding(input),
            files: &input.files,
            placeholder: input.placeholder,
            announced: input.announced.as_ref(),
            data_replicas: input.data,
            stops_data: input.stops_data,
            reads_from_master: input.reads_from_master,
            duke_replicas: input.dukes,
            has_blank_dukes: input.has_blank_dukes,
            durability: input.durability,
            gate: input.gate,
            encryption,
            data_budget_closed: input.budget_closed,
            duke_budget_closed: input.duke_budget_closed,
            tls,
            authority: self.authority.as_ref(),
            issuer: self.issuer.as_ref(),
        };
        let mut all = render::objects_with(&self.resolved, &state).into_list(&self.resolved);
        all.extend(self.user_secrets(input));
        let of_pods = render::service::pod::services(&self.resolved, &input.pod_services);
        all.extend(of_pods.into_iter().map(Object::from));
        for object in &mut all {
            let Object::Service(service) = object else {
                continue;
            };
            if input.publishes_unready_dukes {
                render::service::publish_unready_dukes(Arc::make_mut(service));
            }
            if input.is_starting {
                render::service::restrict_to_master(Arc::make_mut(service));
            }
        }
        if let Some(stage) = input.one_pod {
            render::one_pod::apply(stage, &mut all, &self.resolved, state.announced, encryption);
        }
        all.extend(render::follow::objects(&self.resolved, &input.link));
        all.extend(self.render_slices(&input.endpoints));
        all
    }
}

impl RenderSlices for DesiredState {
    fn render_slices(&self, endpoints: &Endpoints) -> Vec<Object> {
        render_slices(&self.resolved, &self.routing, endpoints)
    }

    fn render_kept(&self, kept: &Kept) -> Vec<Object> {
        render_kept(&self.resolved, kept, self.lost.as_deref())
    }
}

impl RenderSlices for InvalidSpec {
    fn render_slices(&self, endpoints: &Endpoints) -> Vec<Object> {
        let plain = self.plain.iter();
        plain
            .flat_map(|resolved| render_slices(resolved, &self.routing, endpoints))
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

fn render_slices(resolved: &Resolved, routing: &Routing, endpoints: &Endpoints) -> Vec<Object> {
    let Endpoints {
        master,
        dukes,
        exporters,
    } = endpoints;
    // A slice's address family is immutable, so wait until it is known.
    let any = dukes.iter().chain(exporters).next();
    let Some(family) = routing
        .family
        .or_else(|| Some(AddressFamily::of(any?.address)))
    else {
        return Vec::new();
    };
    let Slices {
        mut redis,
        duke,
        metrics,
    } = render::slices(resolved, family, master.as_ref(), dukes, exporters);
    if routing.passes_gate {
        render::gate::route_slice(&mut redis);
    }
    let additional = resolved.services.additional.iter().map(|entry| {
        Some(match routing.additional.get(&entry.name)? {
            Slice::Dukes => slice::discovery(resolved, family, &entry.name, dukes),
            Slice::Alias(address) => hash::stamp(alias::slice(resolved, entry, *address)),
        })
    });
    [Some(redis), Some(duke), metrics]
        .into_iter()
        .chain(additional)
        .flatten()
        .map(|slice| Object::EndpointSlice(Arc::new(slice)))
        .collect()
}
