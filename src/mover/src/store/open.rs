//! Builds the client for a store from its URL and mounted credentials, without sending any request.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context as _, Result, bail, ensure};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::local::LocalFileSystem;
use object_store::{Certificate, ClientOptions, ObjectStore, RetryConfig, path::Path};
use pipeline_mover_api::{self as api, Cause, Failure};
use tracing::warn;

use super::Store;

/// The timeout of one request, which carries at most one part of a file.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(1);

impl Store {
    pub(crate) fn open(config: &api::Store) -> Result<Self, Failure> {
        open(config).map_err(|error| {
            error.downcast().unwrap_or_else(|error| {
                Failure::new(
                    Cause::InvalidConfiguration,
                    format!("Cannot open the store: {error:#}"),
                )
            })
        })
    }
}

fn open(config: &api::Store) -> Result<Store> {
    let (scheme, rest) = config.url.split_once("://").unwrap_or_default();
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let objects: Arc<dyn ObjectStore> = match (scheme, bucket.is_empty()) {
        ("file", true) => Arc::new(LocalFileSystem::new().with_fsync(true)),
        ("s3", false) => Arc::new(s3(config)?.with_bucket_name(bucket).build()?),
        ("gs", false) => Arc::new(gcs(config)?.with_bucket_name(bucket).build()?),
        ("az", false) => Arc::new(azure(config)?.with_container_name(bucket).build()?),
        _ => bail!("the URL must begin with s3://BUCKET, gs://BUCKET, az://CONTAINER or file:///"),
    };
    Ok(Store {
        objects,
        prefix: Path::parse(prefix)?,
        folder: (scheme == "file").then(|| rest.into()),
        has_directories: scheme == "az",
    })
}

fn s3(config: &api::Store) -> Result<AmazonS3Builder> {
    let mut builder = if config.workload_identity {
        AmazonS3Builder::from_env()
    } else {
        AmazonS3Builder::new()
    };
    builder = builder
        .with_client_options(client(config)?)
        .with_retry(retry());
    for (key, value) in settings(
        config,
        "AWS_",
        &[&["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]],
    )? {
        builder = builder.with_config(key, value);
    }
    if let Some(endpoint) = &config.endpoint {
        builder = builder.with_endpoint(endpoint);
    }
    if let Some(region) = &config.region {
        builder = builder.with_region(region);
    }
    // A bucket with Object Lock refuses writes without a checksum. Some compatible services refuse those with one.
    let keys = [
        AmazonS3ConfigKey::Endpoint,
        AmazonS3ConfigKey::S3Endpoint,
        AmazonS3ConfigKey::Checksum,
    ];
    if keys
        .iter()
        .all(|key| builder.get_config_value(key).is_none())
    {
        builder = builder.with_checksum_algorithm(Checksum::SHA256);
    }
    Ok(builder)
}

fn gcs(config: &api::Store) -> Result<GoogleCloudStorageBuilder> {
    let mut builder = if config.workload_identity {
        GoogleCloudStorageBuilder::from_env()
    } else {
        GoogleCloudStorageBuilder::new()
    };
    builder = builder
        .with_client_options(client(config)?)
        .with_retry(retry());
    for (key, value) in settings(config, "GOOGLE_", &[&["GOOGLE_SERVICE_ACCOUNT_KEY"]])? {
        builder = builder.with_config(key, value);
    }
    if let Some(endpoint) = &config.endpoint {
        builder = builder.with_config(GoogleConfigKey::BaseUrl, endpoint);
    }
    Ok(builder)
}

fn azure(config: &api::Store) -> Result<MicrosoftAzureBuilder> {
    let mut builder = if config.workload_identity {
        MicrosoftAzureBuilder::from_env()
    } else {
        MicrosoftAzureBuilder::new()
    };
    builder = builder
        .with_client_options(client(config)?)
        .with_retry(retry());
    if let Some(endpoint) = &config.endpoint {
        // With workload identity there may be no Secret to name the account.
        let account = endpoint.trim_start_matches("https://").split_once(".blob.");
        if let Some((account, _)) = account {
            builder = builder.with_account(account);
        }
        builder = builder.with_endpoint(endpoint.clone());
    }
    for (key, value) in settings(
        config,
        "AZURE_",
        &[&["AZURE_STORAGE_ACCOUNT_KEY"], &["AZURE_STORAGE_SAS_TOKEN"]],
    )? {
        builder = builder.with_config(key, value);
    }
    Ok(builder)
}

/// Reads the Secret's keys that begin with `prefix`. It must have one of the sets in `required`, because a client without
/// keys would use the node's identity.
fn settings<Key: FromStr>(
    config: &api::Store,
    prefix: &str,
    required: &[&[&str]],
) -> Result<Vec<(Key, String)>> {
    let mut found = BTreeMap::new();
    let files = config
        .credentials_folder
        .iter()
        .flat_map(fs::read_dir)
        .flatten();
    for file in files {
        let file = file?;
        let name = file.file_name().to_string_lossy().into_owned();
        if name.starts_with(prefix) {
            let value =
                fs::read_to_string(file.path()).with_context(|| format!("cannot read {name}"))?;
            let value = value.trim().to_owned();
            // These become HTTP headers.
            ensure!(
                value.starts_with('{') || !value.contains(char::is_control),
                "{name} has several lines"
            );
            found.insert(name, value);
        }
    }
    found.retain(|_, value| !value.is_empty());
    let has_keys = required
        .iter()
        .any(|set| set.iter().all(|name| found.contains_key(*name)));
    if !has_keys && !config.workload_identity {
        let sets: Vec<_> = required.iter().map(|set| set.join(" and ")).collect();
        bail!(Failure::new(
            Cause::StoreAccessDenied,
            format!("The store's Secret must contain {}", sets.join(" or "))
        ));
    }
    if !has_keys && let Some(warning) = identity_warning(prefix, |name| env::var_os(name).is_some())
    {
        warn!("{warning}");
    }
    let known = found
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_ascii_lowercase().parse().ok()?, value)));
    Ok(known.collect())
}

/// A warning if no cloud identity was injected into the pod, because the client then falls back to the node's. GKE injects
/// nothing, since its metadata server answers for the pod.
fn identity_warning(prefix: &str, is_set: impl Fn(&str) -> bool) -> Option<String> {
    let (variables, remedy): (&[&str], _) = match prefix {
        "AWS_" => (
            &[
                "AWS_WEB_IDENTITY_TOKEN_FILE",
                "AWS_CONTAINER_CREDENTIALS_FULL_URI",
                "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
                "AWS_ACCESS_KEY_ID",
                "AWS_METADATA_ENDPOINT",
            ],
            "annotate it with eks.amazonaws.com/role-arn, or create an EKS Pod Identity association",
        ),
        "AZURE_" => (
            &[
                "AZURE_FEDERATED_TOKEN_FILE",
                "AZURE_CLIENT_SECRET",
                "AZURE_STORAGE_ACCOUNT_KEY",
                "AZURE_STORAGE_SAS_TOKEN",
                "AZURE_MSI_ENDPOINT",
            ],
            "annotate it with azure.workload.identity/client-id, and label the pod azure.workload.identity/use=true",
        ),
        _ => return None,
    };
    if variables.iter().any(|name| is_set(name)) {
        return None;
    }
    Some(format!(
        "the store's ServiceAccount has no cloud identity, so the node's is used; if that is not intended, {remedy}"
    ))
}

fn client(config: &api::Store) -> Result<ClientOptions> {
    // The images have no root certificates.
    let mut options = ClientOptions::new()
        .with_timeout(REQUEST_TIMEOUT)
        .with_no_system_certificates(true);
    for root in webpki_root_certs::TLS_SERVER_ROOT_CERTS {
        options = options.with_root_certificate(Certificate::from_der(root)?);
    }
    if let Some(file) = &config.ca_file {
        let roots = Certificate::from_pem_bundle(&fs::read(file).context("cannot read the CA")?)?;
        ensure!(!roots.is_empty(), "the CA file contains no PEM certificate");
        options = roots
            .into_iter()
            .fold(options, ClientOptions::with_root_certificate);
    }
    if let Some(endpoint) = &config.endpoint {
        let url = reqwest::Url::parse(endpoint)
            .ok()
            .filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.context("the endpoint must be an http:// or https:// URL")?;
        options = options.with_allow_http(url.scheme() == "http");
    }
    Ok(options)
}

/// Retries through a few seconds of errors. Longer outages are reported, and retried by the caller.
fn retry() -> RetryConfig {
    RetryConfig {
        max_retries: 8,
        retry_timeout: REQUEST_TIMEOUT * 2,
        ..RetryConfig::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unbound_service_account_is_accepted_with_a_warning() {
        for (prefix, variable) in [
            ("AWS_", "AWS_WEB_IDENTITY_TOKEN_FILE"),
            ("AZURE_", "AZURE_FEDERATED_TOKEN_FILE"),
        ] {
            assert_eq!(identity_warning(prefix, |name| name == variable), None);
            let warning = identity_warning(prefix, |_| false).unwrap();
            assert!(warning.contains("annotate it"), "{warning}");
            // This builds no client, so it cannot reach a metadata service.
            let config = api::Store {
                workload_identity: true,
                ..api::Store::default()
            };
            assert_eq!(
                settings::<String>(&config, prefix, &[&["KEY"]]).unwrap(),
                []
            );
        }
    }

    #[test]
    fn only_aws_itself_gets_checksums_by_default() {
        let keys = tempfile::tempdir().unwrap();
        for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] {
            fs::write(keys.path().join(name), "example").unwrap();
        }
        for endpoint in [None, Some("http://127.0.0.1:1")] {
            let config = api::Store {
                endpoint: endpoint.map(str::to_owned),
                credentials_folder: Some(keys.path().into()),
                ..api::Store::default()
            };
            let checksum = s3(&config)
                .unwrap()
                .get_config_value(&AmazonS3ConfigKey::Checksum);
            assert_eq!(checksum.is_some(), endpoint.is_none());
        }
    }

    #[test]
    fn bad_settings_are_refused_before_any_request() {
        const LOCAL: &str = "http://127.0.0.1:1";
        for (url, endpoint, cause, text) in [
            (
                "bucket/shop",
                LOCAL,
                Cause::InvalidConfiguration,
                "must begin with",
            ),
            (
                "s3:///shop",
                LOCAL,
                Cause::InvalidConfiguration,
                "must begin with",
            ),
            (
                "file:///store/../etc",
                LOCAL,
                Cause::InvalidConfiguration,
                "..",
            ),
            (
                "s3://bucket",
                "localhost:1",
                Cause::InvalidConfiguration,
                "http://",
            ),
            (
                "s3://bucket",
                LOCAL,
                Cause::StoreAccessDenied,
                "AWS_ACCESS_KEY_ID and",
            ),
            (
                "gs://bucket",
                LOCAL,
                Cause::StoreAccessDenied,
                "GOOGLE_SERVICE_ACCOUNT_KEY",
            ),
            (
                "az://bucket",
                LOCAL,
                Cause::StoreAccessDenied,
                "or AZURE_STORAGE_SAS_TOKEN",
            ),
        ] {
            let config = api::Store {
                url: url.to_owned(),
                endpoint: Some(endpoint.to_owned()),
                ..api::Store::default()
            };
            let failure = Store::open(&config).err().unwrap();
            assert_eq!(failure.cause, cause, "{url}");
            assert!(failure.message.contains(text), "{failure}");
        }
    }
}
