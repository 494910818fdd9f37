//! The objects that all shards share: Services, password, certificate and binding.
//!
//! They are rendered as for a Pipeline with the parent's name, and then given the parent's labels,
//! owner and selectors. No I/O, but new passwords and keys are random.

use duke_core::settings::Encryption;
use k8s_openapi::{
    api::core::v1::{Secret, Service},
    apimachinery::pkg::apis::meta::v1::OwnerReference,
};
use kube::{Resource, ResourceExt as _};
use serde::Serialize;

use super::observation::{Observation, SharedChanges};
use crate::{
    api::{
        label::{self, Component},
        names::Names,
        resolved::{Auth, Resolved},
    },
    controller::desired_state::encryption::{self, Facts, Known},
    kubernetes::{
        drift,
        kind::{Kind, Object},
        store::{Caches, named_secret::Reading},
    },
    render::{binding, client, hash, service, tls},
};

/// Compares the desired objects with the live ones.
pub(super) fn changes(
    observed: &Observation,
    resolved: &Resolved,
    caches: &Caches,
    certificates: &mut Known,
) -> SharedChanges {
    let mut live = caches.labelled(&resolved.namespace, &resolved.name);
    live.retain(|object| {
        let labels = object.meta().labels.as_ref();
        labels.is_some_and(|all| !all.contains_key(label::PIPELINE)) || is_owned(observed, object)
    });
    let renderer = Renderer {
        observed,
        resolved,
        live: &live,
    };
    let mut changes = SharedChanges::default();
    let mut desired = match renderer.certificate(certificates) {
        Ok(objects) => objects,
        Err(why) => {
            changes.blocked = Some(why);
            return changes;
        }
    };
    desired.extend(renderer.password());
    desired.extend(renderer.services());
    desired.extend(renderer.aliases());
    let binding = resolved.binding.then(|| renderer.binding(caches)).flatten();
    changes.has_binding = binding.is_some();
    changes.is_behind = resolved.binding && !changes.has_binding;
    desired.extend(binding);
    let is_desired = |object: &Object| desired.iter().any(|it| it.id() == object.id());
    // Applications may still mount the generated password, and `auth.secret` may name its Secret.
    let is_password = |object: &Object| object.meta().name == Some(resolved.names.auth_secret());
    let unused = live
        .iter()
        .filter(|it| is_owned(observed, it) && !is_desired(it) && !is_password(it));
    changes.delete = unused.cloned().collect();
    for object in desired {
        match live.iter().find(|it| it.id() == object.id()) {
            Some(live) if live.meta().deletion_timestamp.is_some() => changes.is_behind = true,
            Some(live) => {
                changes.is_behind |= live.hash() != object.hash();
                let values = object.to_value().ok().zip(live.to_value().ok());
                if values.is_none_or(|(desired, live)| drift::difference(&desired, &live).is_some())
                {
                    changes.update.push(object.over(live));
                }
            }
            None if observed.has_namesake => {
                let (id, name) = (object.id(), &resolved.name);
                changes.blocked = Some(format!(
                    "Pipeline {name} uses the name of {id}; choose another name, or delete that Pipeline if you do not need its data"
                ));
            }
            None if is_awaited(observed, &object) => changes.awaited.push(object),
            None => {
                changes.is_behind = true;
                changes.create.push(object);
            }
        }
    }
    changes
}

/// Whether the object may still belong to the source of a standby.
fn is_awaited(observed: &Observation, object: &Object) -> bool {
    let template = &observed.parent.spec.template;
    let mut services = template.services.additional.iter();
    template.standby.is_some()
        && object.kind() == Kind::Service
        && services.any(|it| object.meta().name.as_ref() == Some(&it.name))
}

fn is_owned(observed: &Observation, object: &Object) -> bool {
    let mut owners = object.meta().owner_references.iter().flatten();
    owners.any(|owner| Some(&owner.uid) == observed.parent.metadata.uid.as_ref())
}

struct Renderer<'a> {
    observed: &'a Observation,
    resolved: &'a Resolved,
    live: &'a [Object],
}

impl Renderer<'_> {
    fn secret(&self, name: &str) -> Option<&Secret> {
        let mut secrets = self.live.iter().filter_map(Object::downcast::<Secret>);
        secrets.find(|secret| secret.metadata.name.as_deref() == Some(name))
    }

    /// Moves an object from the Pipeline that it was rendered for to the parent.
    fn owned<K: Resource + Serialize + Into<Object>>(&self, mut object: K) -> Object {
        let labels = object.labels_mut();
        labels.remove(label::PIPELINE);
        labels.insert(
            label::SHARDED_PIPELINE.to_owned(),
            self.resolved.name.clone(),
        );
        let mut owners = self.observed.owners();
        // As for a Pipeline, the password and the CA live as long as the volumes.
        let names = &self.resolved.names;
        if [names.auth_secret(), names.ca_secret()].contains(&object.name_any()) {
            let claims = self
                .observed
                .claims_of(0)
                .iter()
                .filter(|it| !it.is_deleted);
            owners.extend(claims.map(|claim| OwnerReference {
                api_version: "v1".to_owned(),
                kind: "PersistentVolumeClaim".to_owned(),
                name: claim.name.clone(),
                uid: claim.uid.clone(),
                ..OwnerReference::default()
            }));
        }
        *object.owner_references_mut() = owners;
        hash::stamp(object).into()
    }

    fn password(&self) -> Option<Object> {
        if self.resolved.auth != Auth::Generated {
            return None;
        }
        let names = &self.resolved.names;
        // A deleted Secret returns with the password that clients have, which the binding repeats.
        let first = self.observed.shards.get(&0);
        let source = first.and_then(|shard| shard.spec.auth.as_ref()?.secret.as_ref());
        let is_in_use = source.is_some_and(|secret| secret.name == names.auth_secret());
        let binding = self.secret(&names.binding_secret()).filter(|_| is_in_use);
        let live = self.secret(&names.auth_secret()).or(binding);
        let password = live.and_then(|secret| tls::text(secret, client::PASSWORD));
        let password = password
            .filter(|it| !it.is_empty())
            .unwrap_or_else(|| hash::hex(&rand::random::<[u8; 32]>()));
        Some(self.owned(client::secret(self.resolved, &password)))
    }

    /// The CA and the certificate, or the request to cert-manager.
    fn certificate(&self, known: &mut Known) -> Result<Vec<Object>, String> {
        let (resolved, names) = (self.resolved, &self.resolved.names);
        let spec = self.observed.parent.spec.template.group_tls();
        let Some(spec) = spec.as_ref().filter(|spec| spec.secret_name.is_none()) else {
            return Ok(Vec::new());
        };
        if let Some(issuer) = &spec.issuer_ref {
            return Ok(vec![self.owned(tls::certificate::wanted(resolved, issuer))]);
        }
        let facts = Facts {
            names,
            namespace: &resolved.namespace,
            spec: Some(spec),
            named: &Reading::Unread,
            mounted: self.secret(&names.tls_secret()),
            authority: self.secret(&names.ca_secret()),
            pods: &[],
            now: self.observed.now,
        };
        let decision = encryption::decide(&facts, known);
        let offer = decision
            .desired_tls
            .map(|desired_tls| desired_tls.offer)
            .transpose();
        let Some((offer, authority)) = offer.map_err(|(_, why)| why)?.zip(decision.authority)
        else {
            return Err("the operator failed to issue a certificate and will retry".to_owned());
        };
        let ca = tls::authority_secret(resolved, &authority, &offer.authorities);
        let bundle = tls::Bundle {
            certificate: offer.certificate,
            authorities: offer.authorities,
            client_auth: spec.client_auth,
            encryption: Encryption::Required,
        };
        Ok(vec![self.owned(ca), self.owned(bundle.secret(resolved))])
    }

    fn services(&self) -> Vec<Object> {
        let resolved = self.resolved;
        let mut seed = service::data(resolved);
        if let Some(ports) = seed.spec.as_mut().and_then(|spec| spec.ports.as_mut()) {
            let served = [Some(service::REDIS), Some(service::REDIS_TLS)];
            ports.retain(|port| served.contains(&port.name.as_deref()));
        }
        let all = [seed, service::replicas(resolved), service::duke(resolved)];
        let all = all.into_iter().chain(service::additional(resolved));
        let all = all.chain(service::external::services(resolved, 0));
        all.map(|it| self.owned(self.across_shards(it))).collect()
    }

    /// The slices of the additional Services that have hostnames.
    fn aliases(&self) -> Vec<Object> {
        let resolved = self.resolved;
        let own = |name: &str| {
            let mut services = self.live.iter().filter_map(Object::downcast::<Service>);
            services.find(|it| it.metadata.name.as_deref() == Some(name))
        };
        let slices = resolved.services.additional.iter().filter_map(|entry| {
            let address = service::alias::address(&resolved.names, entry, own)?;
            Some(self.owned(service::alias::slice(resolved, entry, address)))
        });
        slices.collect()
    }

    /// Selects the data pods of all shards, or the Dukes of the first.
    fn across_shards(&self, mut service: Service) -> Service {
        // Any master can give a client the slot map, so an unready one is better left out.
        if let Some(spec) = service.spec.as_mut().filter(|it| it.cluster_ip.is_none()) {
            spec.publish_not_ready_addresses = None;
        }
        if let Some(selector) = service.spec.as_mut().and_then(|it| it.selector.as_mut()) {
            selector.remove(label::PIPELINE);
            let component = selector.get(label::COMPONENT).map(String::as_str);
            let (key, value) = if component == Some(Component::Duke.as_str()) {
                (label::PIPELINE, self.observed.shard_name(0))
            } else {
                (label::SHARDED_PIPELINE, self.resolved.name.clone())
            };
            selector.insert(key.to_owned(), value);
        }
        service
    }

    /// Takes the password and the CAs from the first shard, which knows when its servers accept them.
    fn binding(&self, caches: &Caches) -> Option<Object> {
        let resolved = self.resolved;
        let first = Names::new(&self.observed.shard_name(0));
        let read = |name: String| caches.secrets.get(&resolved.namespace, &name);
        let Some(source) = read(first.binding_secret()) else {
            let live = self.secret(&resolved.names.binding_secret())?;
            let mut kept = binding::Published::default().secret(resolved, None, None);
            kept.data.clone_from(&live.data);
            return Some(self.owned(kept));
        };
        let password = source.data.as_ref()?.get(client::PASSWORD);
        let bundle = read(first.tls_secret()).and_then(|secret| tls::Bundle::read(&secret));
        let published = binding::Published::read(&source);
        let mut secret = published.secret(resolved, password.map(|it| &*it.0), bundle.as_ref());
        binding::for_cluster(&mut secret, resolved);
        Some(self.owned(secret))
    }
}
