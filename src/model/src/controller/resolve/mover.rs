//! Validates the store and pod settings that backups, restores and standbys share.

use hyper::Uri;
use k8s_openapi::api::core::v1::{PodSpec, ResourceRequirements};

use super::{Defaults, Problems, pod_template::Section, requests};
use crate::api::{
    PodTemplate, StoreSpec,
    resolved::{MoverPods, Resolved},
    spec::store::{NEEDS_CREDENTIALS, ONE_LOCATION},
};

/// Validates the store at `field`. Empty strings count as unset.
pub(super) fn store(field: &str, spec: &StoreSpec, problems: &mut Problems) -> StoreSpec {
    let set = |text: &Option<String>| text.clone().filter(|it| !it.is_empty());
    let store = StoreSpec {
        url: set(&spec.url),
        endpoint: set(&spec.endpoint),
        region: set(&spec.region),
        ca_secret: set(&spec.ca_secret),
        secret_name: set(&spec.secret_name),
        service_account_name: set(&spec.service_account_name),
        claim_name: set(&spec.claim_name),
        path: set(&spec.path),
    };
    match (&store.url, &store.claim_name) {
        (Some(url), None) => check_bucket(field, url, &store, problems),
        (None, Some(_)) => check_claim(field, &store, problems),
        _ => problems.add(field, ONE_LOCATION),
    }
    store
}

fn check_bucket(field: &str, url: &str, store: &StoreSpec, problems: &mut Problems) {
    let schemes = ["s3://", "gs://", "az://"];
    let path = schemes.iter().find_map(|scheme| url.strip_prefix(scheme));
    if !path.is_some_and(|path| is_plain_path(path.trim_end_matches('/'))) {
        let why = "must be s3://, gs:// or az:// followed by BUCKET/PREFIX, using letters, digits \
            and . _ - =";
        problems.add(format!("{field}.url"), why);
    }
    if store.secret_name.is_none() && store.service_account_name.is_none() {
        problems.add(field, NEEDS_CREDENTIALS);
    }
    if store.endpoint.as_deref().is_some_and(|it| !is_endpoint(it)) {
        let why = "must be an http:// or https:// URL without credentials or a query";
        problems.add(format!("{field}.endpoint"), why);
    }
    // The region becomes part of a host name.
    let is_word = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    if !store.region.iter().flat_map(|it| it.chars()).all(is_word) {
        let why = "must be a region name, such as eu-west-1";
        problems.add(format!("{field}.region"), why);
    }
    if store.path.is_some() {
        let why = "applies only to claimName; append the prefix to url instead";
        problems.add(format!("{field}.path"), why);
    }
}

fn check_claim(field: &str, store: &StoreSpec, problems: &mut Problems) {
    for (name, value) in [
        ("endpoint", &store.endpoint),
        ("region", &store.region),
        ("caSecret", &store.ca_secret),
        ("secretName", &store.secret_name),
    ] {
        if value.is_some() {
            problems.add(format!("{field}.{name}"), "applies only to url; remove it");
        }
    }
    let path = store.path.as_deref().unwrap_or_default().trim_matches('/');
    if !path.is_empty() && !is_plain_path(path) {
        let why = "must be a directory inside the volume, using letters, digits and . _ - =";
        problems.add(format!("{field}.path"), why);
    }
}

/// Whether a path means the same in a URL, an object key and a file system.
fn is_plain_path(path: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-=".contains(c);
    path.split('/')
        .all(|part| !matches!(part, "" | "." | "..") && part.chars().all(is_plain))
}

fn is_endpoint(text: &str) -> bool {
    let is_http = |uri: Uri| matches!(uri.scheme_str(), Some("http" | "https"));
    !text.contains(['@', '?', '#']) && text.parse().is_ok_and(is_http)
}

/// Resolves the pod settings of the section at `path`. Omitted settings come from the data pods, so that a mover passes
/// admission, is scheduled and can pull its image wherever the group runs.
pub(super) fn pods(
    path: &'static str,
    resources: Option<&ResourceRequirements>,
    template: &PodTemplate,
    group: &Resolved,
    problems: &mut Problems,
) -> MoverPods {
    let data = &group.data;
    let section = Section::mover(path, template);
    let defaults = Defaults {
        fixed_ids: data.overrides.fixed_ids,
        ..Defaults::default()
    };
    let mut overrides = section.overrides(&defaults, problems);
    let (own, inherited) = (*overrides.spec, PodSpec::clone(&data.overrides.spec));
    overrides.spec = Box::new(PodSpec {
        image_pull_secrets: own.image_pull_secrets.or(inherited.image_pull_secrets),
        node_selector: own.node_selector.or(inherited.node_selector),
        security_context: own.security_context.or(inherited.security_context),
        ..own
    });
    let placement = section.placement(&data.placement, Some(false), problems);
    MoverPods {
        resources: resources.map_or_else(|| requests("50m", "64Mi"), Clone::clone),
        placement,
        overrides,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unusable_store_names_its_field() {
        for (written, field) in [
            ("url: s3://b/a/b/, secretName: s, endpoint: ''", None),
            ("url: gs://b, serviceAccountName: s", None),
            (
                "url: az://b, secretName: s, endpoint: 'http://[::1]:1/a'",
                None,
            ),
            ("claimName: c, path: /a/b", None),
            ("", Some("store")),
            ("url: s3://b, claimName: c", Some("store")),
            ("url: s3://b, secretName: ''", Some("store")),
            ("url: file:///etc, secretName: s", Some("store.url")),
            ("url: s3://, secretName: s", Some("store.url")),
            ("url: s3://b/../c, secretName: s", Some("store.url")),
            ("url: s3://k:p@b, secretName: s", Some("store.url")),
            (
                "url: s3://b, secretName: s, endpoint: s3:9000",
                Some("store.endpoint"),
            ),
            (
                "url: s3://b, secretName: s, endpoint: http://k:p@s3",
                Some("store.endpoint"),
            ),
            (
                "url: s3://b, secretName: s, region: a.example/",
                Some("store.region"),
            ),
            ("url: s3://b, secretName: s, path: a", Some("store.path")),
            ("claimName: c, path: ../users", Some("store.path")),
            ("claimName: c, secretName: s", Some("store.secretName")),
        ] {
            let spec = serde_saphyr::from_str(&format!("{{ {written} }}")).unwrap();
            let mut problems = Problems::default();
            store("store", &spec, &mut problems);
            let fields: Vec<&str> = problems.0.iter().map(|it| it.field.as_str()).collect();
            assert_eq!(fields, field.as_slice(), "{written}");
        }
    }
}
