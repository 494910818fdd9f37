//! Finds what in a standby's spec would keep applications from writing, or from finding the master, after its promotion. Pure.

use anyhow::ensure;

use super::logins::Findings;
use crate::{
    api::{AdditionalService, MASTER_NAME, Pipeline, PipelineSpec, Plaintext, SourceSpec},
    controller::resolve::{Defaults, resolve},
    plugin::output::error::describe,
};

/// Returns the warnings. `pipeline` must list the Services that it takes over.
///
/// A difference from the source is only a warning, unless applications reach the group through such a Service, and so
/// with their old settings.
///
/// # Errors
/// With every obstacle and its remedy. With `force`, these are warnings too.
pub(super) fn check(
    pipeline: &Pipeline,
    logins: Findings,
    force: bool,
) -> anyhow::Result<Vec<String>> {
    find(pipeline, logins, force, false)
}

/// Like [`check`], for the template of a `ShardedPipeline`. Its clients do not ask the Dukes for the master.
pub(super) fn check_template(
    pipeline: &Pipeline,
    logins: Findings,
    force: bool,
) -> anyhow::Result<Vec<String>> {
    find(pipeline, logins, force, true)
}

fn find(
    pipeline: &Pipeline,
    logins: Findings,
    force: bool,
    is_template: bool,
) -> anyhow::Result<Vec<String>> {
    let mut refusals = own(pipeline).unwrap_or_else(|error| vec![describe(error)]);
    let mut warnings = logins.doubts;
    let spec = &pipeline.spec;
    if let Some(source) = spec.standby.as_ref().map(|it| &it.source) {
        let services = &spec.services.additional;
        let keeps_discovery = services.iter().any(AdditionalService::serves_discovery);
        let of_dukes = if is_template {
            Vec::new()
        } else {
            [discovery(spec, source), logins.dukes].concat()
        };
        for (found, is_certain) in [
            (of_dukes, keeps_discovery),
            (login(spec, source), !services.is_empty()),
            (logins.servers, !services.is_empty()),
        ] {
            if is_certain {
                &mut refusals
            } else {
                &mut warnings
            }
            .extend(found);
        }
    }
    if is_template {
        for text in refusals.iter_mut().chain(&mut warnings) {
            *text = text.replace(" spec.", " spec.template.");
        }
    }
    if force {
        return Ok([refusals, warnings].concat());
    }
    ensure!(
        refusals.is_empty(),
        "applications could not use the group after the promotion; nothing was changed:\n  {}",
        refusals.join("\n  ")
    );
    Ok(warnings)
}

fn applying<const N: usize>(checks: [(bool, String); N]) -> Vec<String> {
    let failed = checks.into_iter().filter(|(applies, _)| *applies);
    failed.map(|(_, text)| text).collect()
}

/// What would stop every application.
fn own(pipeline: &Pipeline) -> anyhow::Result<Vec<String>> {
    let (spec, data) = (
        &pipeline.spec,
        resolve(pipeline, &Defaults::default())?.data,
    );
    let required = data
        .live()
        .get("min-replicas-to-write")
        .and_then(|it| it.parse::<u16>().ok());
    let (required, replicas) = (required.unwrap_or(0), data.replicas.saturating_sub(1));
    Ok(applying([
        (
            spec.read_only,
            "it would reject writes; remove spec.readOnly".to_owned(),
        ),
        (
            !spec.read_only && required > replicas,
            format!(
                "min-replicas-to-write is {required}, but the master would have {replicas} replicas; lower it, or add pods"
            ),
        ),
        (
            spec.paused == Some(true),
            "its Dukes cannot start while it is paused; remove spec.paused".to_owned(),
        ),
        (
            spec.hibernated == Some(true),
            "it is hibernated; remove spec.hibernated".to_owned(),
        ),
    ]))
}

/// What would stop the clients of the source's Sentinels.
fn discovery(spec: &PipelineSpec, source: &SourceSpec) -> Vec<String> {
    let Some(sentinel) = &source.sentinel else {
        return Vec::new();
    };
    let name = sentinel
        .master_name
        .as_deref()
        .filter(|it| !it.is_empty())
        .unwrap_or(MASTER_NAME);
    let duke = &spec.duke;
    let is_served = name == MASTER_NAME
        || duke
            .master_names
            .iter()
            .chain(&duke.command)
            .any(|it| it == name);
    applying([
        (!is_served, format!("the source's Sentinels call the master {name}, but the Dukes do not; add it to spec.duke.masterNames")),
        (
            spec.dukes_need_login() && sentinel.secret_name.is_none(),
            "the source's Sentinels need no password, but the Dukes would; remove spec.auth.discovery and \
             spec.duke.users for the cut-over".to_owned(),
        ),
    ])
}

/// What would stop the clients of the source's servers.
fn login(spec: &PipelineSpec, source: &SourceSpec) -> Vec<String> {
    let plaintext = spec.tls.as_ref().map(|tls| tls.plaintext);
    applying([
        (
            source.secret_name.is_none() && spec.auth.is_some(),
            "the source needs no password, but this group does; set spec.noPassword, without spec.auth, \
             until applications send one".to_owned(),
        ),
        (
            source.tls.is_none() && plaintext == Some(Plaintext::Denied),
            "the source serves plaintext, but this group requires TLS; set spec.tls.plaintext to Allowed".to_owned(),
        ),
        (source.tls.is_some() && plaintext.is_none(), "the source serves TLS, but this group does not; set spec.tls".to_owned()),
    ])
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn checked(spec: Value, keeps_service: bool) -> anyhow::Result<Vec<String>> {
        check(&standby(spec, keeps_service), Findings::default(), false)
    }

    fn standby(mut spec: Value, keeps_service: bool) -> Pipeline {
        let sentinel = json!({ "addresses": ["old:26379"], "masterName": "sessions" });
        spec["standby"] = json!({ "source": { "sentinel": sentinel } });
        if spec["duke"].is_null() {
            spec["duke"] = json!({ "masterNames": ["sessions"] });
        }
        if keeps_service {
            spec["services"] = json!({ "additional": [{ "name": "old", "target": "Discovery" }] });
        }
        Pipeline::new("shop", serde_json::from_value(spec).unwrap())
    }

    #[test]
    fn force_turns_every_refusal_into_a_warning() {
        for (spec, remedy) in [
            (json!({ "readOnly": true }), "spec.readOnly"),
            (json!({ "auth": {} }), "set spec.noPassword"),
            (json!({ "duke": { "replicas": 2 } }), "spec.duke.replicas"),
        ] {
            let pipeline = standby(spec, true);
            assert!(check(&pipeline, Findings::default(), false).is_err());
            let warnings = check(&pipeline, Findings::default(), true).unwrap();
            assert!(warnings.concat().contains(remedy));
        }
    }

    #[test]
    fn a_template_needs_no_master_name_and_has_its_own_paths() {
        let unnamed = standby(json!({ "duke": {} }), false);
        let warnings = check_template(&unnamed, Findings::default(), false);
        assert_eq!(warnings.unwrap(), [""; 0]);
        let fenced = standby(json!({ "readOnly": true }), false);
        let error = check_template(&fenced, Findings::default(), false)
            .unwrap_err()
            .to_string();
        assert!(error.contains("remove spec.template.readOnly"), "{error}");
    }

    #[test]
    fn a_group_that_could_not_accept_writes_is_refused() {
        assert_eq!(checked(json!({}), true).unwrap(), [""; 0]);
        for (spec, remedy) in [
            (json!({ "readOnly": true }), "spec.readOnly"),
            (json!({ "paused": true }), "spec.paused"),
            (
                json!({ "pipeline": { "replicas": 2, "customConfig": ["min-replicas-to-write 2"] } }),
                "add pods",
            ),
        ] {
            let error = checked(spec, false).unwrap_err().to_string();
            assert!(error.contains(remedy), "{error}");
        }
    }

    #[test]
    fn a_rejected_login_is_refused_if_applications_keep_their_service() {
        let rejected = || Findings {
            servers: vec!["set spec.auth.secret".to_owned()],
            ..Findings::default()
        };
        let refusal = check_template(&standby(json!({}), true), rejected(), false).unwrap_err();
        assert!(
            refusal
                .to_string()
                .ends_with("set spec.template.auth.secret")
        );
        let warnings = check(&standby(json!({}), false), rejected(), false);
        assert_eq!(warnings.unwrap(), ["set spec.auth.secret"]);
    }

    #[test]
    fn a_difference_is_refused_if_applications_keep_their_service() {
        for (spec, remedy) in [
            (json!({ "duke": {} }), "spec.duke.masterNames"),
            (json!({ "auth": {} }), "set spec.noPassword"),
            (
                json!({ "auth": { "discovery": "Password" } }),
                "spec.auth.discovery",
            ),
            (json!({ "tls": {} }), "spec.tls.plaintext"),
        ] {
            let error = checked(spec.clone(), true).unwrap_err().to_string();
            assert!(error.contains(remedy), "{error}");
            assert!(checked(spec, false).unwrap().concat().contains(remedy));
        }
    }
}
