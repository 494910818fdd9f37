//! Renders the binding Secret, which gives applications the group's connection details.
//!
//! It has the keys that the Service Binding specification (<https://servicebinding.io/spec/core/1.1.0/>) requires, and
//! those that its client libraries read for Redis.

use std::collections::BTreeMap;

use duke_core::settings::Encryption;
use k8s_openapi::{ByteString, api::core::v1::Secret};
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};

use super::{
    client, metadata,
    tls::{Bundle, text},
};
use crate::{
    api::{
        DUKE_PORT, MASTER_NAME, REDIS_PORT, REDIS_TLS_PORT,
        access::CLIENT_USER,
        external::{External, Target},
        label::Component,
        names::Names,
        resolved::Resolved,
    },
    certificate::missing_names,
};

pub mod user;

/// The `type` of a binding Secret.
const TYPE: &str = "servicebinding.io/redis";

/// The key with the seed address for cluster clients.
const CLUSTER_NODES: &str = "cluster.nodes";
/// The key with the seed address for cluster clients outside the Kubernetes cluster.
const EXTERNAL_CLUSTER_NODES: &str = "external.cluster.nodes";

/// The built-in keys of a binding Secret.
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

/// Replaces each `$(KEY)` in `text` with its value. Values are not expanded recursively.
///
/// # Errors
/// The text after a `$(` that does not name a built-in key.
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

/// What a group's binding Secrets keep from their live version, so that an application can restart at any moment.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Published {
    /// Whether they name the plaintext port. They keep it while it is open, unless `spec.binding.tls` is set.
    pub is_plaintext: bool,
    /// Whether their hosts still lack the cluster domain, which a server's certificate may not cover yet.
    pub has_short_hosts: bool,
    /// The published CA certificates. Their key stays after TLS is disabled, because a pod that refers to a missing key
    /// cannot start.
    pub certificates: Option<String>,
}

impl Published {
    /// Reads a live binding Secret.
    #[must_use]
    pub fn read(secret: &Secret) -> Self {
        let host = text(secret, "host").unwrap_or_default();
        Self {
            is_plaintext: text(secret, "ssl").is_some_and(|it| it == "false"),
            has_short_hosts: host.rsplit('.').next() == Some("svc"),
            certificates: text(secret, "certificates"),
        }
    }

    /// The Secret for the user `default`. Without a `password`, the key `password` is empty.
    #[must_use]
    pub fn secret(
        &self,
        resolved: &Resolved,
        password: Option<&[u8]>,
        tls: Option<&Bundle>,
    ) -> Secret {
        let password = password.filter(|it| !it.is_empty());
        with_login(
            resolved,
            &resolved.names,
            (CLIENT_USER, password),
            tls,
            self,
        )
    }

    fn names_tls_port(&self, resolved: &Resolved, bundle: &Bundle) -> bool {
        match bundle.encryption {
            Encryption::Offered => false,
            Encryption::Links => resolved.binding_tls.unwrap_or(!self.is_plaintext),
            Encryption::Required => true,
        }
    }

    /// The DNS suffix after the name of `service`. With `tls`, it includes the cluster domain only if the certificate
    /// covers that host.
    fn domain(&self, resolved: &Resolved, service: &str, tls: Option<&Bundle>) -> String {
        let short = format!("{}.svc", resolved.namespace);
        let full = resolved.cluster_domain.as_ref();
        let full = full.map(|cluster| format!("{short}.{cluster}"));
        let is_usable = |domain: &String| {
            let hosts = [format!("{service}.{domain}")];
            tls.is_none_or(|it| {
                !self.has_short_hosts && missing_names(&it.certificate, &hosts).is_empty()
            })
        };
        full.filter(is_usable).unwrap_or(short)
    }
}

/// The Secret for any user, and for the Services of `names`.
fn with_login(
    resolved: &Resolved,
    names: &Names,
    (user, password): (&str, Option<&[u8]>),
    bundle: Option<&Bundle>,
    published: &Published,
) -> Secret {
    let tls = bundle.filter(|it| published.names_tls_port(resolved, it));
    let (scheme, port) = match tls {
        Some(_) => ("rediss", REDIS_TLS_PORT),
        None => ("redis", REDIS_PORT),
    };
    // A shard has the certificate of its parent, whose Secret follows that of the first shard.
    let parent = resolved.shard.as_ref().map(|it| Names::new(&it.parent));
    let certified = parent.as_ref().unwrap_or(names);
    let [servers, dukes] = [Names::data, Names::duke].map(|service| {
        let domain = published.domain(resolved, &service(certified), tls);
        format!("{}.{domain}", service(names))
    });
    // A template that appends the cluster domain itself must not get it twice.
    let cluster = resolved.cluster_domain.as_ref();
    let appended = cluster.filter(|it| servers.ends_with(&format!(".svc.{it}")));
    let appended = appended.map(|it| format!("$(host).{it}"));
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
    if password.is_none() && !resolved.duke_users.is_empty() {
        // This Secret has no login for the Dukes, and libraries prefer Sentinel keys to `host`.
        data.retain(|key, _| !key.contains("sentinel."));
    }
    data.insert(client::PASSWORD, password.unwrap_or_default().to_vec());
    data.insert(client::USERNAME, user.into());
    // Some applications use TLS whenever this key exists.
    let offered = bundle.filter(|_| resolved.data.has_tls_clients);
    let certificates = offered.map(|it| it.authorities.concat());
    if let Some(certificates) = certificates.or_else(|| published.certificates.clone()) {
        data.insert("certificates", certificates.into_bytes());
    }
    let further = resolved.binding_template.iter().filter_map(|(key, text)| {
        let text = text.replace(appended.as_deref().unwrap_or("$(host)"), "$(host)");
        Some((key.as_str(), expand(&text, &data).ok()?))
    });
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
    use jiff::Timestamp;
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        api::{ClientAuth, Pipeline},
        certificate::{Authority, Certificate},
        controller::resolve::{Defaults, resolve},
    };

    fn told(password: Option<&[u8]>, encryption: Option<Encryption>) -> BTreeMap<String, String> {
        let pipeline = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline",
            "metadata": { "name": "oolong", "namespace": "tea" },
            "spec": {
                "binding": { "template": { "REDIS": "$(host):$(port),password=$(password)" } },
                "tls": encryption.map(|_| json!({})),
            },
        });
        let pipeline: Pipeline = serde_json::from_value(pipeline).unwrap();
        let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
        let bundle = encryption.map(|encryption| Bundle {
            certificate: Certificate {
                chain: "theirs".to_owned(),
                key: "secret".to_owned(),
            },
            authorities: vec!["one\n".to_owned(), "two\n".to_owned()],
            client_auth: ClientAuth::None,
            encryption,
        });
        let secret = Published::default().secret(&resolved, password, bundle.as_ref());
        let text = |(key, value): (String, ByteString)| (key, String::from_utf8(value.0).unwrap());
        secret.data.unwrap().into_iter().map(text).collect()
    }

    #[test]
    fn applications_are_told_all_they_need() {
        let open = told(None, None);
        assert_eq!(open["uri"], "redis://pipeline-oolong.tea.svc:6379");
        assert_eq!(open["sentinel.nodes"], "duke-oolong.tea.svc:26379");
        assert_eq!(open["password"], "");
        assert_eq!(open["username"], "default");
        assert!(!open.contains_key("certificates"));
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

    fn resolved(spec: Value) -> Resolved {
        let mut pipeline = Pipeline::new("oolong", serde_json::from_value(spec).unwrap());
        pipeline.metadata.namespace = Some("tea".to_owned());
        resolve(&pipeline, &Defaults::default()).unwrap()
    }

    fn bundle(host: &str, encryption: Encryption) -> Bundle {
        let now = Timestamp::now();
        let authority = Authority::new("oolong", now).unwrap();
        Bundle {
            certificate: authority.issue("oolong", &[host.to_owned()], now).unwrap(),
            authorities: vec![authority.certificate],
            client_auth: ClientAuth::None,
            encryption,
        }
    }

    #[test]
    fn a_host_has_the_cluster_domain_unless_a_certificate_lacks_it() {
        let resolved = resolved(json!({
            "networking": { "clusterDomain": "corp.example" },
            "binding": { "template": { "HOST": "$(host).corp.example" } },
        }));
        let (short, full) = (
            "pipeline-oolong.tea.svc",
            "pipeline-oolong.tea.svc.corp.example",
        );
        for (certified, has_short_hosts, expected) in [
            (None, true, full),
            (Some(full), false, full),
            (Some(full), true, short),
            (Some(short), false, short),
        ] {
            let published = Published {
                has_short_hosts,
                ..Published::default()
            };
            let tls = certified.map(|it| bundle(it, Encryption::Required));
            let secret = published.secret(&resolved, None, tls.as_ref());
            assert_eq!(text(&secret, "host").unwrap(), expected);
            assert_eq!(text(&secret, "HOST").unwrap(), full);
            assert_eq!(Published::read(&secret).has_short_hosts, expected == short);
        }
        let dukes = text(
            &Published::default().secret(&resolved, None, None),
            "sentinel.nodes",
        );
        assert_eq!(dukes.unwrap(), "duke-oolong.tea.svc.corp.example:26379");
    }

    #[test]
    fn internal_tls_changes_nothing_for_applications() {
        let bundle = bundle("pipeline-oolong", Encryption::Links);
        let [internal, plain] = [(true, Some(&bundle)), (false, None)].map(|(is_on, bundle)| {
            let resolved = resolved(json!({ "internalTls": is_on }));
            Published::default().secret(&resolved, None, bundle).data
        });
        assert_eq!(internal, plain);
    }

    #[test]
    fn the_port_changes_only_on_request_or_before_it_closes() {
        let allowed = |tls: Option<bool>| json!({ "tls": { "plaintext": "Allowed" }, "binding": { "tls": tls } });
        let mut live = Published::default().secret(&resolved(json!({})), None, None);
        for (spec, encryption, port) in [
            (allowed(None), Some(Encryption::Offered), "6379"),
            (allowed(Some(true)), Some(Encryption::Offered), "6379"),
            (allowed(None), Some(Encryption::Links), "6379"),
            (allowed(Some(true)), Some(Encryption::Links), "6380"),
            (allowed(None), Some(Encryption::Links), "6380"),
            (allowed(Some(false)), Some(Encryption::Links), "6379"),
            (json!({ "tls": {} }), Some(Encryption::Links), "6380"),
            (allowed(Some(false)), Some(Encryption::Required), "6380"),
            (json!({}), Some(Encryption::Links), "6379"),
            (json!({}), None, "6379"),
        ] {
            let tls = encryption.map(|it| bundle("pipeline-oolong", it));
            live = Published::read(&live).secret(&resolved(spec.clone()), None, tls.as_ref());
            assert_eq!(text(&live, "port").unwrap(), port, "{spec} {encryption:?}");
            assert!(text(&live, "certificates").is_some(), "{spec}");
        }
    }

    #[test]
    fn the_encrypted_port_is_named_when_all_servers_have_it() {
        for (encryption, port) in [(Encryption::Offered, "6379"), (Encryption::Links, "6380")] {
            assert_eq!(told(None, Some(encryption))["port"], port);
        }
    }
}
