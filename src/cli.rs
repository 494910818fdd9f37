//! Arguments and environment of the operator.

use std::{collections::BTreeSet, net::SocketAddr};

use clap::{Args, Parser, Subcommand, builder::NonEmptyStringValueParser};
use jiff::SignedDuration;

use crate::{
    api::{image, maintenance::patch},
    controller::fleet::Settings,
    telemetry::Format,
};

/// Runs highly available Redis and Valkey replication groups on Kubernetes.
#[derive(Clone, Debug, Parser)]
#[command(name = "pipeline-operator", version, about)]
pub struct Arguments {
    /// What to do; `run` unless given.
    #[command(subcommand)]
    pub command: Option<Command>,
    /// What to tell of the work, and where.
    #[command(flatten)]
    pub log: Log,
    /// How to run.
    #[command(flatten)]
    pub run: Run,
}

/// What to do.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq, Subcommand)]
pub enum Command {
    /// Print the CRDs as YAML.
    Crd,
    /// Carry out the switchover that `kubectl pipeline migrate` has prepared for this pod.
    #[command(hide = true)]
    Switchover,
    /// Run the operator (default).
    #[default]
    Run,
    /// Print the version.
    Version,
}

/// What to tell of the work, and where.
#[derive(Args, Clone, Debug)]
pub struct Log {
    /// Log level (trace, debug, info, warn, error), or a list of `target=level` filters.
    #[arg(long, env = "LOG_LEVEL", default_value = "info", global = true)]
    pub log_level: String,
    /// Log format.
    #[arg(
        long,
        env = "LOG_FORMAT",
        default_value = "json",
        value_enum,
        global = true
    )]
    pub log_format: Format,
    /// OTLP/HTTP endpoint for traces, such as `http://collector:4318`. Empty disables tracing.
    #[arg(
        long,
        env = "OTEL_EXPORTER_OTLP_ENDPOINT",
        default_value = "",
        global = true
    )]
    pub otlp_endpoint: String,
}

/// How to run.
#[derive(Args, Clone, Debug)]
pub struct Run {
    /// Image of the agents, and of the Dukes of Pipelines that do not set spec.duke.image.
    #[arg(long, env = "DUKE_IMAGE", default_value = image::DUKE, global = true)]
    pub duke_image: String,
    /// Server image of new Pipelines that do not set spec.pipeline.image. Existing ones keep theirs.
    #[arg(long, env = "REDIS_IMAGE", default_value = image::REDIS, value_parser = NonEmptyStringValueParser::new(), global = true)]
    pub redis_image: String,
    /// Default exporter image. Existing Pipelines get it with their next rolling update.
    #[arg(long, env = "EXPORTER_IMAGE", default_value = image::EXPORTER, value_parser = NonEmptyStringValueParser::new(), global = true)]
    pub exporter_image: String,
    /// Namespaces to watch, separated by commas. Empty watches all namespaces.
    #[arg(long, env = "WATCH_NAMESPACE", default_value = "", global = true)]
    pub watch_namespace: String,
    /// Name of the operator's pod, used in leader election and events.
    #[arg(
        long,
        env = "POD_NAME",
        default_value = "pipelineoperator",
        global = true
    )]
    pub pod_name: String,
    /// Namespace of the operator's pod and of the leader election Lease.
    #[arg(long, env = "POD_NAMESPACE", default_value = "default", global = true)]
    pub pod_namespace: String,
    /// Name of the leader election Lease.
    #[arg(
        long,
        env = "LEASE_NAME",
        default_value = "pipelineoperator",
        global = true
    )]
    pub lease_name: String,
    /// Address that serves `/healthz`, `/readyz` and `/metrics`.
    #[arg(long, env = "LISTEN", default_value = "[::]:8080", global = true)]
    pub listen: SocketAddr,
    /// How many groups may run an automatic update at once; 0 starts no more. Defaults to 1.
    #[arg(
        long = "max-concurrent-updates",
        env = "MAX_CONCURRENT_UPDATES",
        global = true
    )]
    limit: Option<u16>,
    /// Seconds for which an automatically updated group must stay Ready, and for which a new pod may fail to start. Defaults
    /// to 300.
    #[arg(long = "update-settle-seconds", env = "UPDATE_SETTLE_SECONDS", value_parser = clap::value_parser!(u32).range(1..), global = true)]
    seconds: Option<u32>,
    /// Server patch releases for automatic updates besides the default images, separated by commas.
    #[arg(long, env = "PATCH_IMAGES", global = true)]
    patch_images: Option<String>,
}

impl Run {
    /// The namespaces to watch. None means all.
    pub(crate) fn namespaces(&self) -> anyhow::Result<BTreeSet<String>> {
        if self.watch_namespace.is_empty() {
            return Ok(BTreeSet::new());
        }
        let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        // An empty entry is an error: "$A,$B" with unset variables must not come to mean all namespaces.
        let names = self.watch_namespace.split(',').map(str::trim).map(|name| {
            anyhow::ensure!(
                (1..=63).contains(&name.len()) && name.chars().all(is_allowed),
                "--watch-namespace (WATCH_NAMESPACE): {name:?} is not a namespace name; separate \
                 names with commas, or leave the value empty to watch all namespaces"
            );
            Ok(name.to_owned())
        });
        names.collect()
    }

    pub(crate) fn updates(&self) -> anyhow::Result<Settings> {
        let images = self.patch_images.iter().flat_map(|it| it.split(','));
        let images = images.map(str::trim).filter(|it| !it.is_empty());
        let images = images.map(|name| {
            anyhow::ensure!(
                patch::is_release(name) && !name.contains(char::is_whitespace),
                "--patch-images (PATCH_IMAGES): {name:?} is not an image whose tag is a full version, such as {}",
                image::REDIS
            );
            Ok(name.to_owned())
        });
        let defaults = Settings::default();
        let settling = self.seconds.map(i64::from);
        Ok(Settings {
            limit: self.limit.unwrap_or(defaults.limit),
            settling: settling.map_or(defaults.settling, SignedDuration::from_secs),
            patches: images.collect::<anyhow::Result<_>>()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_arguments_are_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn patch_images_need_a_full_version() {
        let parse = |list: &str| {
            let words = ["pipeline-operator", "run", "--patch-images", list];
            Arguments::parse_from(words)
                .run
                .updates()
                .map(|it| it.patches)
        };
        assert!(parse("").unwrap().is_empty());
        let both = parse("redis:7.2.17, valkey:9.1.2-alpine").unwrap();
        assert_eq!(both, ["redis:7.2.17", "valkey:9.1.2-alpine"]);
        for list in ["redis", "redis:7.2", "redis:7.2.17 valkey:9.1.2"] {
            let error = parse(list).unwrap_err().to_string();
            assert!(error.contains("such as"), "{list}: {error}");
        }
    }

    #[test]
    fn namespaces_are_a_comma_separated_set() {
        let parse = |list| {
            let arguments = Arguments::parse_from(["pipeline-operator", "--watch-namespace", list]);
            arguments.run.namespaces().map(Vec::from_iter)
        };
        assert!(parse("").unwrap().is_empty());
        assert_eq!(parse("shop").unwrap(), ["shop"]);
        assert_eq!(parse("shop, jobs,shop").unwrap(), ["jobs", "shop"]);
        for list in [",", "shop,", "shop jobs", "shop;jobs", "*", "Shop"] {
            let error = parse(list).unwrap_err().to_string();
            assert!(error.contains("not a namespace name"), "{list}: {error}");
        }
    }

    #[test]
    fn nothing_given_means_run() {
        let arguments = Arguments::parse_from(["pipeline-operator"]);
        assert_eq!(arguments.command.unwrap_or_default(), Command::Run);
    }
}
