//! How to connect to a shard's servers from outside that shard's own reconcile.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Secret;

use crate::{
    api::{Pipeline, access::ClientAccess, shard},
    certificate::peer_names,
    kubernetes::store::Caches,
    redis_client::{Credentials, Tls},
    render::{
        Known, Passwords, RANDOM_BYTES,
        tls::Bundle,
        user::{Identity, password::Written},
    },
};

/// The logins of one shard.
#[derive(Clone, Debug)]
pub(crate) struct ShardAccess {
    /// The operator's login.
    pub(crate) credentials: Credentials,
    /// The user with which the shard's servers replicate, and with which Valkey migrates slots.
    pub(crate) replication_user: String,
    /// The hashes of that user's passwords.
    pub(crate) replication_access: ClientAccess,
}

impl ShardAccess {
    /// `None` until the shard's Secrets exist.
    pub(crate) fn of(pipeline: &Pipeline, caches: &Caches) -> Option<Self> {
        let (namespace, names) = (pipeline.metadata.namespace.as_deref()?, pipeline.names());
        let users = caches.secrets.get(namespace, &names.users_secret())?;
        let tls = caches.secrets.get(namespace, &names.tls_secret());
        Self::from_secrets(pipeline, &users, tls.as_deref())
    }

    /// Reads the Secrets `pipeline-<SHARD>-users` and `pipeline-<SHARD>-tls`.
    pub(crate) fn from_secrets(
        pipeline: &Pipeline,
        users: &Secret,
        tls: Option<&Secret>,
    ) -> Option<Self> {
        let written = Written::of(users);
        let known = Known {
            in_use: None,
            users: Some(&written),
            client: None,
        };
        // A password that the Secret lacks is replaced by one that no server accepts.
        let passwords = Passwords::complete(known, &rand::random::<[u8; RANDOM_BYTES]>());
        let tls = match &pipeline.spec.tls {
            Some(_) => Some(connector(pipeline, tls?)?),
            None => None,
        };
        Some(Self {
            credentials: Credentials {
                user: Identity::Operator.key().to_owned(),
                password: passwords.of(Identity::Operator).to_owned(),
                former: passwords.other(Identity::Operator).map(str::to_owned),
                of_agents: Vec::new(),
                tls,
            },
            replication_user: shard::replication_user(pipeline.spec.shard.as_ref()?.index),
            replication_access: passwords.access(Identity::Replica),
        })
    }
}

fn connector(pipeline: &Pipeline, secret: &Secret) -> Option<Tls> {
    let Bundle {
        certificate,
        authorities,
        ..
    } = Bundle::read(secret)?;
    let namespace = pipeline.metadata.namespace.as_deref()?;
    let hosts = peer_names(&certificate, &pipeline.names(), namespace);
    Tls::new(&certificate, &authorities, &hosts, BTreeSet::new()).ok()
}
