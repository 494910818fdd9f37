//! `import --follow`: makes the Pipeline a standby of the deployment that it was converted from.
//!
//! Each converter records the old deployment's [`Endpoints`] before it discards the settings that name them.

use serde_json::{Value, json};

use super::{
    conversion::{Conversion, Endpoints},
    server, tree,
};

const SERVER_PORT: &str = "6379";
const SENTINEL_PORT: &str = "26379";

pub(super) fn redis_failover(job: &Conversion) -> Endpoints {
    let port = setting(job, "spec.sentinel.port", SENTINEL_PORT);
    let source = sentinel(&format!("rfs-{}", name(job)), &port);
    Endpoints {
        source,
        ..Endpoints::default()
    }
}

pub(super) fn redis_replication(job: &Conversion, is_standalone: bool) -> Endpoints {
    let address = |role| format!("{}-{role}:{SERVER_PORT}", name(job));
    let has_replicas = setting(job, "spec.clusterSize", "") != "1";
    let source = if is_standalone {
        json!({ "address": format!("{}:{SERVER_PORT}", name(job)) })
    } else {
        json!({ "address": address("master"), "replicaAddress": has_replicas.then(|| address("replica")) })
    };
    Endpoints {
        source,
        ..Endpoints::default()
    }
}

pub(super) fn redis_ha(job: &Conversion) -> Endpoints {
    let name = full_name(job, "redis-ha");
    let port = setting(
        job,
        "sentinel.tlsPort",
        &setting(job, "sentinel.port", SENTINEL_PORT),
    );
    let mut source = sentinel(&name, &port);
    if setting(job, "sentinel.auth", "") == "true" {
        source["sentinel"]["secretName"] =
            setting(job, "sentinel.existingSecret", &format!("{name}-sentinel")).into();
        source["sentinel"]["passwordKey"] =
            setting(job, "sentinel.authKey", "sentinel-password").into();
    }
    let chart_password = Some((name, setting(job, "authKey", "auth")));
    Endpoints {
        source,
        chart_password,
        ..Endpoints::default()
    }
}

pub(super) fn bitnami(job: &Conversion, is_valkey: bool) -> Endpoints {
    let (chart, master) = if is_valkey {
        ("valkey", "primary")
    } else {
        ("redis", "master")
    };
    let name = full_name(job, chart);
    let is = |path, value| setting(job, path, "") == value;
    let is_alone = is("architecture", "standalone") || is("cluster.enabled", "false");
    let address = |service, section| {
        let port = setting(
            job,
            &format!("{section}.service.ports.{chart}"),
            SERVER_PORT,
        );
        format!("{name}-{service}:{port}")
    };
    let source = if is_alone || is("replica.replicaCount", "0") {
        json!({ "address": address(master, master) })
    } else if is("sentinel.enabled", "true") {
        sentinel(
            &name,
            &setting(job, "sentinel.service.ports.sentinel", SENTINEL_PORT),
        )
    } else {
        json!({ "address": address(master, master), "replicaAddress": address("replicas", "replica") })
    };
    Endpoints {
        source,
        chart_certificate: Some(format!("{name}-crt")),
        chart_password: Some((name, format!("{chart}-password"))),
        ..Endpoints::default()
    }
}

pub(super) fn valkey(job: &Conversion) -> Endpoints {
    let name = full_name(job, "valkey");
    let address = |suffix, port| format!("{name}{suffix}:{}", setting(job, port, SERVER_PORT));
    let has_replica_service = setting(job, "replica.enabled", "") == "true"
        && setting(job, "replica.service.enabled", "") != "false";
    let replicas = has_replica_service.then(|| address("-read", "replica.service.port"));
    Endpoints {
        source: json!({ "address": address("", "service.port"), "replicaAddress": replicas }),
        chart_password: Some((format!("{name}-auth"), "default-password".to_owned())),
        ..Endpoints::default()
    }
}

/// With Sentinel, the chart's main Service selects the replicas too, so the standby has to ask the Sentinels.
pub(super) fn valkey_with_sentinels(job: &Conversion) -> Endpoints {
    let prefix: String = full_name(job, "valkey").chars().take(43).collect();
    let name = format!("{}-sentinel", prefix.trim_end_matches('-'));
    let (suffix, port) = if setting(job, "sentinel.service.enabled", "") == "false" {
        ("-hl", "sentinel.port")
    } else {
        ("", "sentinel.service.port")
    };
    let mut source = sentinel(
        &format!("{name}{suffix}"),
        &setting(job, port, SENTINEL_PORT),
    );
    // The chart's Secrets have no user name. Adding one could change the login to the servers, which may share the Secret.
    let secret = format!("{name}-login");
    let note = format!(
        "create the Secret {secret}, with `sentinel` under the key username and the Sentinels' password under the key password"
    );
    source["sentinel"]["secretName"] = secret.into();
    Endpoints {
        source,
        sentinel_note: Some(note),
        ..valkey(job)
    }
}

/// `server` is `redis` or `valkey`. The Service selects every server, and any of them can be the seed.
pub(super) fn bitnami_cluster(job: &Conversion, server: &str) -> Endpoints {
    let name = full_name(job, &format!("{server}-cluster"));
    let legacy = setting(job, "service.port", SERVER_PORT);
    let port = setting(job, &format!("service.ports.{server}"), &legacy);
    Endpoints {
        chart_password: Some((name.clone(), format!("{server}-password"))),
        chart_certificate: Some(format!("{name}-crt")),
        ..seed(&name, &port)
    }
}

pub(super) fn redis_cluster(job: &Conversion) -> Endpoints {
    let port = setting(job, "spec.port", SERVER_PORT);
    seed(&format!("{}-leader", name(job)), &port)
}

pub(super) fn valkey_cluster(job: &Conversion) -> Endpoints {
    seed(&format!("valkey-{}", name(job)), SERVER_PORT)
}

fn seed(service: &str, port: &str) -> Endpoints {
    Endpoints {
        source: json!({ "address": format!("{service}:{port}") }),
        ..Endpoints::default()
    }
}

/// Adds `spec.standby` to a converted Pipeline, with the credentials that its clients use.
pub(super) fn add_standby(job: &mut Conversion) {
    let Endpoints {
        source,
        chart_password,
        chart_certificate,
        login_note,
        sentinel_note,
    } = std::mem::take(&mut job.endpoints);
    if job.unset("standby") {
        let why = "with --follow, the Pipeline replicates from the old group instead";
        job.omit("spec.bootstrapNode", why);
    }
    job.set("standby.source", source);
    if job.is_measured {
        return;
    }
    if let Some((name, key)) = chart_password
        && job.result("auth").is_some()
        && job.result("auth.secret").is_none()
    {
        keep_chart_password(job, &name, &key);
    }
    if let Some(note) = sentinel_note {
        job.omitted.add("--follow", note);
    }
    if let Some(note) = login_note {
        job.omitted.add("--follow", note);
    } else if let Some(secret) = job.result("auth.secret") {
        let login = json!({ "secretName": secret["name"], "passwordKey": secret["keys"][0] });
        if job.result("standby.source.sentinel").is_some() && job.result("auth.discovery").is_some()
        {
            job.set("standby.source.sentinel", login.clone());
        }
        job.set("standby.source", login);
    }
    if job.result("standby.source.sentinel").is_some() {
        let master_name = job.result("duke.masterNames").map(|names| names[0].clone());
        job.set("standby.source.sentinel.masterName", master_name);
    }
    if let Some(tls) = job.result("tls") {
        let secret = tls["secretName"]
            .as_str()
            .map(str::to_owned)
            .or(chart_certificate);
        job.set("standby.source.tls", json!({ "secretName": secret }));
    }
}

/// Running clients need the old password, so the Pipeline must not generate one.
fn keep_chart_password(job: &mut Conversion, secret: &str, key: &str) {
    job.set("auth.secret", json!({ "name": secret, "keys": [key] }));
    job.omitted
        .0
        .retain(|omission| !omission.to_string().ends_with(server::PASSWORD));
    job.omitted.add(
        format!("Secret/{secret}"),
        "the Pipeline uses this password, which is deleted with the old deployment; copy the Secret and set spec.auth.secret.name",
    );
}

fn sentinel(service: &str, port: &str) -> Value {
    json!({ "sentinel": { "addresses": [format!("{service}:{port}")] } })
}

fn name(job: &Conversion) -> &str {
    job.metadata["name"].as_str().unwrap_or_default()
}

/// The prefix of a release's objects, by Helm's convention.
fn full_name(job: &Conversion, chart: &str) -> String {
    let release = job.helm_name.as_deref().unwrap_or_else(|| name(job));
    let chart = setting(job, "nameOverride", chart);
    let default = if release.contains(&chart) {
        release.to_owned()
    } else {
        format!("{release}-{chart}")
    };
    setting(job, "fullnameOverride", &default)
}

fn setting(job: &Conversion, path: &str, default: &str) -> String {
    let value = job.peek(path).filter(|value| !tree::is_empty(value));
    value.map_or_else(|| default.to_owned(), tree::text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plugin::source::import::tests::{read, read_as_standby};

    #[test]
    fn the_source_is_the_old_deployment() {
        for (input, expected) in [
            (
                "{ kind: RedisFailover, metadata: { name: tea }, spec: { auth: { secretPath: pw }, sentinel: { disableMyMaster: true } } }",
                json!({ "sentinel": { "addresses": ["rfs-tea:26379"], "masterName": "tea" }, "secretName": "pw" }),
            ),
            (
                "{ kind: RedisReplication, metadata: { name: tea }, spec: { clusterSize: 3 } }",
                json!({ "address": "tea-master:6379", "replicaAddress": "tea-replica:6379" }),
            ),
            (
                "{ chart: bitnami/redis, sentinel: { enabled: true }, auth: { existingSecret: pw, existingSecretPasswordKey: k } }",
                json!({
                    "sentinel": { "addresses": ["shop-redis:26379"], "secretName": "pw", "passwordKey": "k" },
                    "secretName": "pw",
                    "passwordKey": "k",
                }),
            ),
            (
                "{ chart: bitnami/valkey, primary: { service: { ports: { valkey: 7000 } } }, nameOverride: shop, \
                 auth: { enabled: false } }",
                json!({ "address": "shop-primary:7000", "replicaAddress": "shop-replicas:6379" }),
            ),
            (
                "{ chart: bitnami/redis, architecture: standalone, fullnameOverride: db, \
                 auth: { enabled: false }, tls: { enabled: true } }",
                json!({ "address": "db-master:6379", "tls": { "secretName": "db-crt" } }),
            ),
            (
                "{ kind: Redis, metadata: { name: tea }, spec: { kubernetesConfig: {} } }",
                json!({ "address": "tea:6379" }),
            ),
            (
                "{ redisReplication: { name: tea } }",
                json!({ "address": "tea-master:6379", "replicaAddress": "tea-replica:6379" }),
            ),
            (
                "{ replica: { enabled: true }, auth: { enabled: true, aclUsers: { default: { password: a } } } }",
                json!({
                    "address": "shop-valkey:6379",
                    "replicaAddress": "shop-valkey-read:6379",
                    "secretName": "shop-valkey-auth",
                    "passwordKey": "default-password",
                }),
            ),
            (
                "{ kind: HelmRelease, metadata: { name: cache }, spec: { targetNamespace: tea, \
                 values: { chart: valkey/valkey } } }",
                json!({ "address": "tea-cache-valkey:6379" }),
            ),
            (
                "{ kind: HelmRelease, spec: { releaseName: cache, targetNamespace: tea, \
                 values: { chart: valkey/valkey } } }",
                json!({ "address": "cache-valkey:6379" }),
            ),
            (
                "{ hardAntiAffinity: true, auth: true }",
                json!({ "sentinel": { "addresses": ["shop-redis-ha:26379"] }, "secretName": "shop-redis-ha", "passwordKey": "auth" }),
            ),
        ] {
            let standby = &read_as_standby(input, "shop").unwrap().pipelines[0]
                .spec
                .standby;
            assert_eq!(json!(standby), json!({ "source": expected }), "{input}");
            assert_eq!(read(input, "shop").unwrap().pipelines[0].spec.standby, None);
        }
    }

    #[test]
    fn a_generated_password_is_kept_with_a_warning() {
        let import = read_as_standby("chart: bitnami/redis", "shop").unwrap();
        let secret = json!({ "name": "shop-redis", "keys": ["redis-password"] });
        assert_eq!(json!(import.pipelines[0].spec)["auth"]["secret"], secret);
        let report = format!("{:?}", import.omitted);
        assert!(
            report.contains("copy the Secret") && !report.contains("is generated"),
            "{report}"
        );
    }
}
