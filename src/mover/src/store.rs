//! Access to a backup store: the objects below one prefix of a bucket or folder.
//!
//! Keys are relative to that prefix and cannot leave it. JSON objects carry a layout version, so a newer layout is refused
//! instead of misread.

mod error;
mod open;
mod prefetch;
#[cfg(test)]
mod tests;

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use object_store::{
    Error, ListResult, MultipartUpload, ObjectStore, ObjectStoreExt as _, PutMode, path::Path,
};
use pipeline_mover_api::{Cause, Failure};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::time::timeout;
use tracing::warn;

pub(crate) use self::error::{damaged, failure, newer_layout};
pub(crate) use self::prefetch::Prefetch;

/// The version of the layout, which every JSON object and segment carries.
pub(crate) const VERSION: u32 = 1;
const JSON_BYTES_MAX: u64 = 64 * 1024;
/// How long the first attempt to create an empty object may take.
const FIRST_ATTEMPT: Duration = Duration::from_secs(5);
/// Each multiple of this size adds a second to [`FIRST_ATTEMPT`].
const SLOW_BYTES_PER_SECOND: u64 = 128 * 1024;

#[derive(Clone)]
pub(crate) struct Store {
    objects: Arc<dyn ObjectStore>,
    prefix: Path,
    /// The prefix as a path, if the store is a folder.
    folder: Option<PathBuf>,
    /// Whether a folder may be an object of its own, as in Azure accounts with a hierarchical namespace.
    has_directories: bool,
}

#[derive(Deserialize, Serialize)]
struct Versioned<T> {
    version: u32,
    #[serde(flatten)]
    content: T,
}

impl Store {
    #[cfg(test)]
    pub(crate) fn in_memory() -> Self {
        Self {
            objects: Arc::new(object_store::memory::InMemory::new()),
            prefix: Path::default(),
            folder: None,
            has_directories: false,
        }
    }

    /// The full path of a key. Rejects `..`, so that no key leaves the prefix.
    fn path(&self, key: &str) -> Result<Path, Failure> {
        Path::parse(format!("{}/{key}", self.prefix))
            .map_err(|error| Failure::new(Cause::InvalidConfiguration, error))
    }

    /// Reads a whole object. One that exceeds `bytes_max` counts as damaged.
    pub(crate) async fn read(&self, key: &str, bytes_max: u64) -> Result<Option<Bytes>, Failure> {
        let Some(object) = optional(key, self.objects.get(&self.path(key)?).await)? else {
            return Ok(None);
        };
        if object.meta.size > bytes_max {
            return Err(damaged(key, "it is too large"));
        }
        if object.meta.size == 0 {
            return Ok(Some(Bytes::new()));
        }
        optional(key, object.bytes().await)
    }

    pub(crate) async fn read_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, Failure> {
        let length = range.end - range.start;
        let bytes = optional(key, self.objects.get_range(&self.path(key)?, range).await)?;
        let bytes = bytes.filter(|bytes| bytes.len() as u64 == length);
        bytes.ok_or_else(|| damaged(key, "it was deleted or truncated"))
    }

    pub(crate) async fn read_json<T: DeserializeOwned>(
        &self,
        key: &str,
    ) -> Result<Option<T>, Failure> {
        let Some(bytes) = self.read(key, JSON_BYTES_MAX).await? else {
            return Ok(None);
        };
        let stored: Versioned<serde_json::Value> =
            serde_json::from_slice(&bytes).map_err(|error| damaged(key, error))?;
        if stored.version != VERSION {
            return Err(newer_layout(key, stored.version));
        }
        serde_json::from_value(stored.content).map_err(|error| damaged(key, error))
    }

    pub(crate) async fn size(&self, key: &str) -> Result<Option<u64>, Failure> {
        let found = optional(key, self.objects.head(&self.path(key)?).await)?;
        Ok(found.map(|object| object.size))
    }

    /// Creates an object and never overwrites one. Returns whether the object now has this content, so that repeating a
    /// request whose response was lost succeeds.
    pub(crate) async fn create(&self, key: &str, bytes: Bytes) -> Result<bool, Failure> {
        // `object_store` never retries a conditional write, and gives a small one the same timeout as a large one.
        let limit = FIRST_ATTEMPT + Duration::from_secs(bytes.len() as u64 / SLOW_BYTES_PER_SECOND);
        match timeout(limit, self.try_create(key, bytes.clone())).await {
            Ok(Ok(created)) => Ok(created),
            Ok(Err(failure)) if failure.cause != Cause::StoreUnavailable => Err(failure),
            Ok(Err(_)) | Err(_) => self.try_create(key, bytes).await,
        }
    }

    async fn try_create(&self, key: &str, bytes: Bytes) -> Result<bool, Failure> {
        let (path, size) = (self.path(key)?, bytes.len() as u64);
        match self
            .objects
            .put_opts(&path, bytes.clone().into(), PutMode::Create.into())
            .await
        {
            Ok(_) => Ok(true),
            Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => {
                Ok(self.size(key).await? == Some(size)
                    && self.read(key, size).await? == Some(bytes))
            }
            Err(error) => Err(failure("write", key, &error)),
        }
    }

    pub(crate) async fn create_json(
        &self,
        key: &str,
        content: &(impl Serialize + Sync),
    ) -> Result<bool, Failure> {
        self.create(key, to_json(key, content)?).await
    }

    /// Overwrites an object.
    pub(crate) async fn replace_json(
        &self,
        key: &str,
        content: &(impl Serialize + Sync),
    ) -> Result<(), Failure> {
        let (path, bytes) = (self.path(key)?, to_json(key, content)?);
        let written = self.objects.put(&path, bytes.into()).await;
        written
            .map(drop)
            .map_err(|error| failure("write", key, &error))
    }

    /// Fails if the store lets a conditional write overwrite the small object `key`, which it leaves unchanged.
    pub(crate) async fn check_conditional_writes(&self, key: &str) -> Result<(), Failure> {
        let bytes = self.read(key, JSON_BYTES_MAX).await?;
        let bytes = bytes.ok_or_else(|| damaged(key, "it was deleted"))?;
        let path = self.path(key)?;
        match self
            .objects
            .put_opts(&path, bytes.into(), PutMode::Create.into())
            .await
        {
            Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => Ok(()),
            Err(error) => Err(failure("write", key, &error)),
            Ok(_) => Err(Failure::new(
                Cause::InvalidConfiguration,
                "The store ignores If-None-Match, so two archivers could overwrite each other's segments. \
                 Use another store, or remove spec.backup.continuous",
            )),
        }
    }

    pub(crate) async fn upload(&self, key: &str) -> Result<Box<dyn MultipartUpload>, Failure> {
        let upload = self.objects.put_multipart(&self.path(key)?).await;
        upload.map_err(|error| failure("write", key, &error))
    }

    async fn list(&self, folder: &str) -> Result<ListResult, Failure> {
        let listed = self
            .objects
            .list_with_delimiter(Some(&self.path(folder)?))
            .await;
        listed.map_err(|error| failure("list", folder, &error))
    }

    /// The names of a folder's subfolders, in no particular order.
    pub(crate) async fn folders(&self, folder: &str) -> Result<Vec<String>, Failure> {
        let paths = self.list(folder).await?.common_prefixes;
        Ok(paths
            .iter()
            .filter_map(Path::filename)
            .map(str::to_owned)
            .collect())
    }

    /// The names and sizes of a folder's objects, in no particular order.
    pub(crate) async fn files(&self, folder: &str) -> Result<Vec<(String, u64)>, Failure> {
        let objects = self.list(folder).await?.objects.into_iter();
        Ok(objects
            .filter_map(|object| Some((object.location.filename()?.to_owned(), object.size)))
            .collect())
    }

    /// Deletes the named objects of a folder, if they exist.
    pub(crate) async fn delete(&self, folder: &str, names: Vec<String>) -> Result<(), Failure> {
        let paths = names
            .iter()
            .map(|name| self.path(&format!("{folder}/{name}")));
        let paths = paths.collect::<Result<Vec<_>, _>>()?;
        let mut results = self
            .objects
            .delete_stream(stream::iter(paths).map(Ok).boxed());
        while let Some(result) = results.next().await {
            match result {
                Ok(_) | Err(Error::NotFound { .. }) => {}
                Err(error) => return Err(failure("delete from", folder, &error)),
            }
        }
        Ok(())
    }

    /// Deletes a folder's objects. On a volume that includes the partial files of killed uploads, which listings hide.
    pub(crate) async fn delete_folder(&self, folder: &str) -> Result<(), Failure> {
        let names = self
            .files(folder)
            .await?
            .into_iter()
            .map(|(name, _)| name)
            .collect();
        self.delete(folder, names).await?;
        if self.has_directories
            && let Some((parent, name)) = folder.rsplit_once('/')
            && let Err(failure) = self.delete(parent, vec![name.to_owned()]).await
        {
            warn!(folder, "an empty directory remains: {}", failure.message);
        }
        match self
            .folder
            .as_ref()
            .map(|root| fs::remove_dir_all(root.join(folder)))
        {
            Some(Err(error)) if error.kind() != io::ErrorKind::NotFound => {
                Err(failure("delete", folder, &error))
            }
            _ => Ok(()),
        }
    }
}

fn to_json(key: &str, content: &impl Serialize) -> Result<Bytes, Failure> {
    let stored = Versioned {
        version: VERSION,
        content,
    };
    let mut bytes = serde_json::to_vec_pretty(&stored).map_err(|error| damaged(key, error))?;
    bytes.push(b'\n');
    Ok(bytes.into())
}

fn optional<T>(key: &str, result: Result<T, Error>) -> Result<Option<T>, Failure> {
    match result {
        Ok(found) => Ok(Some(found)),
        Err(Error::NotFound { .. }) => Ok(None),
        Err(error) => Err(failure("read", key, &error)),
    }
}
