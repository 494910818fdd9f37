//! The Secret that tells applications how to reach a group: with the keys that the Service Binding specification
//! (<https://servicebinding.io/spec/core/1.1.0/>) wants, and those by which its libraries find a Redis.

use std::collections::BTreeMap;

use duke_core::settings::Encryption;
use k8s_openapi::{ByteString, api::core::v1::Secret};
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};

use super::{
    client, metadata,
    tls::{Bundle, text},
};
use crate::api::{
    DUKE_PORT, MASTER_NAME, REDIS_PORT, REDIS_TLS_PORT,
    access::CLIENT_USER,
    external::{External, Target},
    label::Component,
    names::Names,
    resolved::Resolved,
};

#[doc(hidden)]
pub mod user;

/// The type of such Secrets.
const TYPE: &str = "servicebinding.io/redis";

/// The key with the seed address for cluster clients.
const CLUSTER_NODES: &str = "cluster.nodes";
/// The same for clients outside the Kubernetes cluster.
const EXTERNAL_CLUSTER_NODES: &str = "external.cluster.nodes";

/// All keys that it may have by itself.
pub const KEYS: [&str; 11] = [
    "certificates",
    "host",
    client::PASSWORD,
    "port",
    "provider",
    "sentinel.master",
    "sentinel.nodes",
    "ssl",
    "type",
    "uri",
    client::USERNAME,
];

/// The keys that `spec.networking.external` adds. Templates may use and override them.
pub(crate) const EXTERNAL_KEYS: [&str; 4] = [
    "external.host",
    "external.port",
    "external.sentinel.nodes",
    "external.uri",
];

/// A text with the value of each `$(KEY)` in its place. Values are not looked into.
///
/// # Errors
/// What stands behind a `$(` that names no built-in key.
pub fn expand<'t>(text: &'t str, values: &BTreeMap<&str, Vec<u8>>) -> Result<Vec<u8>, &'t str> {
    let mut parts = text.split("$(");
    let mut expanded = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        let named = part.split_once(')');
        let named = named.filter(|(key, _)| KEYS.contains(key) || EXTERNAL_KEYS.contains(key));
        let (key, rest) = named.ok_or_else(|| part.split_inclusive(')').next().unwrap_or(part))?;
        expanded.extend(values.get(key).into_iter().flatten());
        expanded.extend(rest.bytes());
    }
    Ok(expanded)
}

/// The Secret for applications that log in with `password`, or need none. The key `password` is then empty, because a pod
/// that refers to a missing key cannot start.
///
/// It names the encrypted port as soon as every server listens there, so that applications can be moved over before
/// the other one is closed.
#[must_use]
pub fn secret(resolved: &Resolved, password: Option<&[u8]>, tls: Option<&Bundle>) -> Secret {
    let password = password.filter(|it| !it.is_empty());
    with_login(resolved, &resolved.names, CLIENT_USER, password, tls)
}

/// The Secret for any user, and for the Services of `names`.
fn with_login(
    resolved: &Resolved,
    names: &Names,
    user: &str,
    password: Option<&[u8]>,
    tls: Option<&Bundle>,
) -> Secret {
    let tls = tls.filter(|bundle| bundle.encryption != Encryption::Offered);
    let (scheme, port) = match tls {
        Some(_) => ("rediss", REDIS_TLS_PORT),
        None => ("redis", REDIS_PORT),
    };
    let host = |service: String| format!("{service}.{}.svc", resolved.namespace);
    let (servers, dukes) = (host(names.data()), host(names.duke()));
    let login = password.map_or_else(String::new, |password| {
        // The other characters of user names need no escaping.
        let user = user.replace(':', "%3A").replace('@', "%40");
        format!("{user}:{}@", percent_encode(password, NON_ALPHANUMERIC))
    });
    let texts = [
        ("type", "redis".to_owned()),
        ("provider", "pipeline-operator".to_owned()),
        ("uri", format!("{scheme}://{login}{servers}:{port}")),
        ("host", servers),
        ("port", port.to_string()),
        ("ssl", tls.is_some().to_string()),
        ("sentinel.master", MASTER_NAME.to_owned()),
        ("sentinel.nodes", format!("{dukes}:{DUKE_PORT}")),
    ];
    let mut data = BTreeMap::from(texts.map(|(key, text)| (key, text.into_bytes())));
    if let Some(external) = &resolved.external {
        let texts = external_texts(external, &format!("{scheme}://{login}"), tls.is_some());
        data.extend(
            texts
                .into_iter()
                .map(|(key, text)| (key, text.into_bytes())),
        );
    }
    data.insert(client::PASSWORD, password.unwrap_or_default().to_vec());
    if password.is_some() {
        data.insert(client::USERNAME, user.into());
    }
    if let Some(bundle) = tls {
        data.insert("certificates", bundle.authorities.concat().into_bytes());
    }
    let further = resolved.binding_template.iter();
    let further = further.filter_map(|(key, text)| Some((key.as_str(), expand(text, &data).ok()?)));
    data.extend(further.collect::<Vec<_>>());
    let bytes = |(key, value): (&str, Vec<u8>)| (key.to_owned(), ByteString(value));
    Secret {
        data: Some(data.into_iter().map(bytes).collect()),
        metadata: metadata(resolved, Component::Data, resolved.names.binding_secret()),
        type_: Some(TYPE.to_owned()),
        ..Secret::default()
    }
}

/// Replaces the Sentinel keys by the seed addresses. Libraries that find Sentinel keys do not use their cluster client.
#[doc(hidden)]
pub fn for_cluster(secret: &mut Secret, resolved: &Resolved) {
    let [host, port, ssl] =
        ["host", "port", "ssl"].map(|key| text(secret, key).unwrap_or_default());
    let data = secret.data.get_or_insert_default();
    data.retain(|key, _| !key.starts_with("sentinel."));
    let nodes = data.entry(CLUSTER_NODES.to_owned());
    nodes.or_insert_with(|| ByteString(format!("{host}:{port}").into()));
    if let Some(external) = &resolved.external
        && let Some(seed) = external.endpoint(Target::Master)
        && let Some(port) = if ssl == "true" {
            seed.tls_port
        } else {
            seed.port
        }
    {
        let nodes = data.entry(EXTERNAL_CLUSTER_NODES.to_owned());
        nodes.or_insert_with(|| ByteString(seed.authority(port).into()));
    }
}

/// Whether this is a binding Secret, of any user.
#[doc(hidden)]
#[must_use]
pub fn is_binding(secret: &Secret) -> bool {
    secret.type_.as_deref() == Some(TYPE)
}

/// The external addresses that are known. `prefix` is the URI up to its host.
fn external_texts(external: &External, prefix: &str, is_tls: bool) -> Vec<(&'static str, String)> {
    let mut texts = Vec::new();
    if let Some(master) = external.endpoint(Target::Master)
        && let Some(port) = if is_tls { master.tls_port } else { master.port }
    {
        texts.extend([
            ("external.host", master.host.clone()),
            ("external.port", port.to_string()),
            (
                "external.uri",
                format!("{prefix}{}", master.authority(port)),
            ),
        ]);
    }
    if let Some(dukes) = external.endpoint(Target::Sentinel)
        && let Some(port) = dukes.port
    {
        texts.push(("external.sentinel.nodes", dukes.authority(port)));
    }
    texts
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{
        api::{ClientAuth, resource::Pipeline},
        certificate::Certificate,
        controller::resolve::{Defaults, resolve_spec},
    };

    fn told(password: Option<&[u8]>, encryption: Option<Encryption>) -> BTreeMap<String, String> {
        let pipeline = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline",
            "metadata": { "name": "oolong", "namespace": "tea" },
            "spec": { "binding": { "template": { "REDIS": "$(host):$(port),password=$(password)" } } },
        });
        let pipeline: Pipeline = serde_json::from_value(pipeline).unwrap();
        let resolved = resolve_spec(&pipeline, &Defaults::default()).unwrap();
        let bundle = encryption.map(|encryption| Bundle {
            certificate: Certificate {
                chain: "theirs".to_owned(),
                key: "secret".to_owned(),
            },
            authorities: vec!["one\n".to_owned(), "two\n".to_owned()],
            client_auth: ClientAuth::None,
            encryption,
        });
        let secret = secret(&resolved, password, bundle.as_ref());
        let text = |(key, value): (String, ByteString)| (key, String::from_utf8(value.0).unwrap());
        secret.data.unwrap().into_iter().map(text).collect()
    }

    #[test]
    fn applications_are_told_all_they_need() {
        let open = told(None, None);
        assert_eq!(open["uri"], "redis://pipeline-oolong.tea.svc:6379");
        assert_eq!(open["sentinel.nodes"], "duke-oolong.tea.svc:26379");
        assert_eq!(open["password"], "");
        assert!(!open.contains_key("username") && !open.contains_key("certificates"));
        // A ShardedPipeline takes the password from its first shard's binding.
        assert_eq!(told(Some(b""), None), open);

        let closed = told(Some("p@ss word/ü".as_bytes()), Some(Encryption::Required));
        let uri = "rediss://default:p%40ss%20word%2F%C3%BC@pipeline-oolong.tea.svc:6380";
        assert_eq!(closed["uri"], uri);
        assert_eq!(closed["password"], "p@ss word/ü");
        assert_eq!((&*closed["port"], &*closed["ssl"]), ("6380", "true"));
        assert_eq!(closed["certificates"], "one\ntwo\n");
    }

    #[test]
    fn further_keys_are_made_of_the_secrets_own() {
        let address = "pipeline-oolong.tea.svc";
        assert_eq!(
            told(None, None)["REDIS"],
            format!("{address}:6379,password=")
        );
        let mut all = told(Some(b"$(host)"), Some(Encryption::Links));
        assert_eq!(
            all.remove("REDIS"),
            Some(format!("{address}:6380,password=$(host)"))
        );
        assert!(all.keys().eq(KEYS), "{:?}", all.keys());
    }

    #[test]
    fn only_a_template_adds_the_cluster_domain() {
        let spec = json!({
            "networking": { "clusterDomain": "corp.example" },
            "binding": { "template": { "HOST": "$(host).corp.example" } },
        });
        let mut pipeline = Pipeline::new("oolong", serde_json::from_value(spec).unwrap());
        pipeline.metadata.namespace = Some("tea".to_owned());
        let resolved = resolve_spec(&pipeline, &Defaults::default()).unwrap();
        let secret = secret(&resolved, None, None);
        for (key, expected) in [
            ("uri", "redis://pipeline-oolong.tea.svc:6379"),
            ("sentinel.nodes", "duke-oolong.tea.svc:26379"),
            ("HOST", "pipeline-oolong.tea.svc.corp.example"),
        ] {
            assert_eq!(text(&secret, key).unwrap(), expected);
        }
    }

    #[test]
    fn the_encrypted_port_is_named_when_all_servers_have_it() {
        for (encryption, port) in [(Encryption::Offered, "6379"), (Encryption::Links, "6380")] {
            assert_eq!(told(None, Some(encryption))["port"], port);
        }
    }
}
