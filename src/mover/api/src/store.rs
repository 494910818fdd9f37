//! Where backups and the archive are kept.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// A prefix in a bucket, or a folder.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Store {
    /// `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` or `file:///FOLDER`.
    pub url: String,
    /// The URL of a compatible service, in place of the provider's own.
    pub endpoint: Option<String>,
    /// The S3 region.
    pub region: Option<String>,
    /// PEM certificates to trust in addition to the public roots.
    pub ca_file: Option<PathBuf>,
    /// A mounted Secret with one file for each setting, read again after a store error.
    ///
    /// - S3: `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and optionally `AWS_SESSION_TOKEN`.
    /// - GCS: `GOOGLE_SERVICE_ACCOUNT_KEY`.
    /// - Azure: `AZURE_STORAGE_ACCOUNT_NAME`, with `AZURE_STORAGE_ACCOUNT_KEY` or `AZURE_STORAGE_SAS_TOKEN`.
    pub credentials_folder: Option<PathBuf>,
    /// Use the identity of the pod's ServiceAccount if the folder has no keys. Otherwise missing keys are an error, and no
    /// metadata service is contacted.
    pub workload_identity: bool,
}

/// The Pipeline that writes to a store. The first writer records itself there, and others are refused.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Owner {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its UID. A Pipeline that is recreated empty must not prune its predecessor's backups.
    pub uid: String,
}
