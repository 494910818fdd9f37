//! Distinguishes the values of the Valkey project's chart before and since version 1.0.

use crate::plugin::source::import::{conversion::Conversion, tree};

/// Keys that version 1.0 removed.
const EARLY: &str = "dataStorage env replica.persistence storage valkeyConfig";
/// Keys that version 1.0 added.
const CURRENT: &str = "extraConfig extraEnv haproxy metrics.exporter.extraEnv metrics.prometheusRule.labels persistence sentinel";

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Layout {
    /// Before 1.0, or a fork of such a version. `replica.replicas` excludes the master.
    Early,
    /// Since 1.0. `replica.replicas` includes the master.
    Current,
    /// The values suit both.
    Unknown,
}

impl Layout {
    /// `major` is the chart's major version, if it is known.
    pub(super) fn of(job: &Conversion, major: Option<u32>) -> Self {
        let has_one_of = |paths: &str| {
            let mut values = paths.split_whitespace().filter_map(|path| job.peek(path));
            values.any(|it| !tree::is_empty(it))
        };
        // Version 1.0 needs Valkey 9.
        let tag = job.peek("image.tag").map(tree::text).unwrap_or_default();
        let is_old_server = matches!(tag.split(['.', '-']).next(), Some("7" | "8"));
        if major == Some(0) || has_one_of(EARLY) || (major.is_none() && is_old_server) {
            Self::Early
        } else if major.is_some() || has_one_of(CURRENT) {
            Self::Current
        } else {
            Self::Unknown
        }
    }
}

/// Moves the settings that 1.0 only renamed to where the conversion reads them.
pub(super) fn rename_current_keys(job: &mut Conversion) {
    for (from, to) in [
        ("extraConfig", "valkeyConfig"),
        ("extraEnv", "env"),
        ("metrics.exporter.extraEnv", "metrics.exporter.extraEnvs"),
        (
            "metrics.prometheusRule.labels",
            "metrics.prometheusRule.additionalLabels",
        ),
    ] {
        job.rename(from, to);
    }
}
