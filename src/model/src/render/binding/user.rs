//! The Secrets of `spec.bindings`: one ACL user's binding, and its generated passwords.

use std::{collections::BTreeMap, fmt};

use k8s_openapi::{ByteString, api::core::v1::Secret};
use kube::ResourceExt as _;

use super::{Published, for_cluster, with_login};
use crate::{
    api::{
        Discovery,
        label::{self, Component},
        names::Names,
        resolved::{Resolved, User},
    },
    render::{
        client, hash, metadata,
        tls::{Bundle, text},
    },
};

/// The login in a user's binding Secret.
#[derive(Clone, Eq, PartialEq)]
pub struct UserLogin {
    /// The ACL user's name.
    pub user: String,
    /// Its password.
    pub password: Vec<u8>,
    /// Where the password comes from, as `SECRET/KEY`.
    source: String,
}

impl fmt::Debug for UserLogin {
    /// Omits the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "UserLogin({})", self.user)
    }
}

impl UserLogin {
    /// The login with the password in `key` of the user's `passwordSecret`.
    #[must_use]
    pub fn new(user: &User, key: &str, password: &[u8]) -> Self {
        Self {
            user: user.name.clone(),
            password: password.to_vec(),
            source: source(user, key),
        }
    }

    /// The login that a live binding Secret publishes.
    #[must_use]
    pub fn read(secret: &Secret) -> Option<Self> {
        Some(Self {
            user: text(secret, client::USERNAME)?,
            password: secret.data.as_ref()?.get(client::PASSWORD)?.0.clone(),
            source: secret.annotations().get(label::PASSWORD_SOURCE)?.clone(),
        })
    }

    /// Whether the password came from `key` of this user's `passwordSecret`.
    #[must_use]
    pub fn is_from(&self, user: &User, key: &str) -> bool {
        self.user == user.name && self.source == source(user, key)
    }

    /// The binding Secret `name`. A shard's has the addresses of its `ShardedPipeline`.
    #[must_use]
    pub fn secret(
        &self,
        resolved: &Resolved,
        name: &str,
        tls: Option<&Bundle>,
        published: &Published,
    ) -> Secret {
        let parent = resolved.shard.as_ref().map(|it| Names::new(&it.parent));
        let names = parent.as_ref().unwrap_or(&resolved.names);
        let login = (self.user.as_str(), Some(self.password.as_slice()));
        let mut secret = with_login(resolved, names, login, tls, published);
        if parent.is_some() {
            for_cluster(&mut secret, resolved);
        } else if resolved.discovery == Discovery::Password {
            // The Dukes then admit only the user `default`, and libraries prefer Sentinel keys to `host`.
            let data = secret.data.get_or_insert_default();
            for key in [
                "sentinel.master",
                "sentinel.nodes",
                "external.sentinel.nodes",
            ] {
                data.remove(key);
            }
        }
        secret.metadata.name = Some(name.to_owned());
        let annotations = secret.annotations_mut();
        annotations.insert(label::PASSWORD_SOURCE.to_owned(), self.source.clone());
        hash::stamp(secret)
    }
}

fn source(user: &User, key: &str) -> String {
    format!("{}/{key}", user.secret)
}

/// A generated `passwordSecret`. `rotation` is the request that its passwords were replaced for, while that is under way.
#[must_use]
pub fn password_secret(
    resolved: &Resolved,
    name: &str,
    passwords: &BTreeMap<String, Vec<u8>>,
    rotation: Option<&str>,
) -> Secret {
    let data = passwords.iter();
    let data = data.map(|(key, password)| (key.clone(), ByteString(password.clone())));
    let mut secret = Secret {
        data: Some(data.collect()),
        metadata: metadata(resolved, Component::Data, name.to_owned()),
        type_: Some("Opaque".to_owned()),
        ..Secret::default()
    };
    if let Some(request) = rotation {
        let annotations = secret.annotations_mut();
        annotations.insert(label::ROTATED_FOR.to_owned(), request.to_owned());
    }
    hash::stamp(secret)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        api::Pipeline,
        controller::resolve::{Defaults, resolve},
        kubernetes::decode::Decode as _,
    };

    fn rendered(mut spec: Value) -> Secret {
        spec["auth"]["users"] = json!([{ "name": "a-b:c@d", "passwordSecret": { "name": "app" }, "permissions": "+ping" }]);
        spec["binding"] = json!({ "template": { "URL": "$(uri)/0" } });
        let object = json!({ "metadata": { "name": "shop-s0", "namespace": "tea" }, "spec": spec });
        let pipeline = Pipeline::decode_value(&object).unwrap();
        let mut resolved = resolve(&pipeline, &Defaults::default()).unwrap();
        if let Some(external) = &mut resolved.external {
            let endpoints = json!([
                { "service": "a", "target": "Pod", "host": "192.0.2.1", "port": 6379 },
                { "service": "b", "target": "Master", "host": "192.0.2.9", "port": 6379 },
            ]);
            external.endpoints = serde_json::from_value(endpoints).unwrap();
        }
        let login = UserLogin::new(&resolved.users[0], "password", b"p w");
        let secret = login.secret(&resolved, "app-redis", None, &Published::default());
        assert_eq!(UserLogin::read(&secret), Some(login));
        secret
    }

    #[test]
    fn the_uri_and_the_template_have_the_users_login() {
        let secret = rendered(json!({}));
        let url = "redis://a-b%3Ac%40d:p%20w@pipeline-shop-s0.tea.svc:6379/0";
        assert_eq!(text(&secret, "URL").unwrap(), url);
        assert_eq!(text(&secret, "sentinel.master").unwrap(), "mymaster");
    }

    #[test]
    fn dukes_that_would_refuse_the_user_are_not_published() {
        let secret = rendered(json!({ "auth": { "discovery": "Password" } }));
        assert_eq!(text(&secret, "sentinel.nodes"), None);
    }

    #[test]
    fn a_shard_publishes_the_seed_address_of_its_cluster() {
        let shard = json!({ "parent": "shop", "index": 0, "version": 1, "slots": "0-16383" });
        let secret = rendered(json!({ "shard": shard, "pipeline": { "image": "valkey:9.1" } }));
        let seed = "pipeline-shop.tea.svc:6379";
        assert_eq!(text(&secret, "cluster.nodes").unwrap(), seed);
        assert!(text(&secret, "uri").unwrap().ends_with(seed));
        assert_eq!(text(&secret, "sentinel.nodes"), None);
    }

    #[test]
    fn an_exposed_shard_publishes_the_external_seed_address() {
        let shard = json!({ "parent": "shop", "index": 0, "version": 1, "slots": "0-16383" });
        let networking = json!({ "external": {} });
        let secret = rendered(
            json!({ "shard": shard, "pipeline": { "image": "valkey:9.1" }, "networking": networking }),
        );
        let seed = "192.0.2.9:6379";
        assert_eq!(text(&secret, "external.cluster.nodes").unwrap(), seed);
        assert!(text(&secret, "external.uri").unwrap().ends_with(seed));
    }
}
