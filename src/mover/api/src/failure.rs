//! Why an operation failed, and what the user can do about it.

use std::{error::Error, fmt};

use serde::{Deserialize, Serialize};

/// Keeps a report within the 4 KB of a termination message, even if JSON escapes every character.
const MESSAGE_BYTES_MAX: usize = 1024;

/// The kind of a failure.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub enum Cause {
    /// The mover cannot use its configuration.
    InvalidConfiguration,
    /// Credentials are missing, wrong or insufficient.
    StoreAccessDenied,
    /// The bucket or container does not exist.
    BucketNotFound,
    /// The store is unreachable or answers with errors.
    StoreUnavailable,
    /// The volume or quota is exhausted.
    StoreFull,
    /// Another Pipeline writes to the prefix.
    StoreOwnedByOther,
    /// No server answered, or the connection broke.
    ServerUnavailable,
    /// The archiver found no replica that is in sync.
    NoReplica,
    /// A new backup failed its checksum or the server's RDB checker.
    VerificationFailed,
    /// The store has no such backup or file.
    BackupNotFound,
    /// The target is in a gap or outside the archive.
    TargetNotRecoverable,
    /// A stored object is truncated, altered or of another kind.
    ObjectDamaged,
    /// The servers or this mover cannot read the stored format.
    UnsupportedFormat,
    /// A server repeatedly failed to load the data.
    LoadFailed,
    /// The pod was stopped before it finished.
    Interrupted,
    /// A cause that a later version introduced.
    #[serde(other)]
    Unknown,
}

impl Cause {
    /// The name, in the form of a condition's reason.
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::InvalidConfiguration => "InvalidConfiguration",
            Self::StoreAccessDenied => "StoreAccessDenied",
            Self::BucketNotFound => "BucketNotFound",
            Self::StoreUnavailable => "StoreUnavailable",
            Self::StoreFull => "StoreFull",
            Self::StoreOwnedByOther => "StoreOwnedByOther",
            Self::ServerUnavailable => "ServerUnavailable",
            Self::NoReplica => "NoReplica",
            Self::VerificationFailed => "VerificationFailed",
            Self::BackupNotFound => "BackupNotFound",
            Self::TargetNotRecoverable => "TargetNotRecoverable",
            Self::ObjectDamaged => "ObjectDamaged",
            Self::UnsupportedFormat => "UnsupportedFormat",
            Self::LoadFailed => "LoadFailed",
            Self::Interrupted => "Interrupted",
            Self::Unknown => "Unknown",
        }
    }

    /// What the user should do, in full sentences.
    #[must_use]
    pub const fn remedy(self) -> &'static str {
        match self {
            Self::InvalidConfiguration => "Correct the store's settings in the Pipeline.",
            Self::StoreAccessDenied => {
                "Check the keys in the store's Secret, and that they may list, read, write and delete under the prefix."
            }
            Self::BucketNotFound => "Create the bucket, or correct the store's url.",
            Self::StoreUnavailable => {
                "Check the store's endpoint, region and CA, and that the pod can reach it."
            }
            Self::StoreFull => "Enlarge the volume or quota, or delete old backups.",
            Self::StoreOwnedByOther => {
                "Use another prefix. If the other Pipeline is gone, delete owner.json there to take over its backups and their retention."
            }
            Self::ServerUnavailable => {
                "Check that the data pods are ready and that network policies admit this pod."
            }
            Self::NoReplica => "Run at least two data pods, and check that a replica is ready.",
            Self::VerificationFailed => {
                "Take another backup. If that fails too, check the store and the Job's log."
            }
            Self::BackupNotFound => "Check the store's url and the name of the backup or file.",
            Self::TargetNotRecoverable => {
                "Choose a time in a recoverable range, the time `latest`, or a backup."
            }
            Self::ObjectDamaged => {
                "Restore another backup or an earlier time, or replace the object with an intact copy."
            }
            Self::UnsupportedFormat => {
                "Use the server and operator versions that wrote the data, or later ones."
            }
            Self::LoadFailed => {
                "Read the data pods' logs. They need enough memory and disk, and the source's image version and `databases`."
            }
            Self::Interrupted => "Take another backup if the Job does not retry.",
            Self::Unknown => "Read the pod's log.",
        }
    }
}

/// A failure. It displays as the message followed by the remedy.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Failure {
    /// Its kind.
    pub cause: Cause,
    /// What happened, on one line.
    pub message: String,
}

impl Failure {
    /// Creates a failure, shortening a long message.
    #[must_use]
    pub fn new(cause: Cause, message: impl fmt::Display) -> Self {
        let mut message = message.to_string().replace(char::is_control, " ");
        message.truncate(message.floor_char_boundary(MESSAGE_BYTES_MAX));
        Self { cause, message }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let message = self.message.trim_end_matches(['.', ' ']);
        write!(f, "{message}. {}", self.cause.remedy())
    }
}

impl Error for Failure {}
