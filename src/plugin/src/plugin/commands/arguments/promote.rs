//! The arguments of `kubectl pipeline promote`.

use clap::{Args, ValueHint};

use crate::api::{AdditionalService, ServiceTarget};

/// Which standby to promote, and how.
#[derive(Args, Clone, Debug, Default, Eq, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a command-line flag")]
pub(crate) struct PromoteArguments {
    /// Name of the Pipeline or sharded Pipeline.
    pub(crate) name: String,
    /// Return as soon as the source can be fenced. The fence then triggers the promotion.
    #[arg(long, group = "mode")]
    pub(crate) prepare: bool,
    /// Promote without a complete fence. Writes that have not arrived are lost permanently.
    #[arg(long, group = "mode")]
    pub(crate) force: bool,
    /// Withdraw a promotion that is still waiting, and lift a fence that this command has set.
    #[arg(long, group = "mode", conflicts_with = "services")]
    pub(crate) cancel: bool,
    /// After the promotion, take over an existing Service and its IP. TARGET is Discovery, Master or Replicas. Repeatable.
    #[arg(long = "service", value_name = "NAME=TARGET", value_parser = service, value_hint = ValueHint::Other)]
    pub(crate) services: Vec<AdditionalService>,
    /// Continue despite warnings, and skip the confirmation of --force.
    #[arg(long)]
    pub(crate) yes: bool,
}

fn service(text: &str) -> Result<AdditionalService, &'static str> {
    let (name, target) = text.split_once('=').unwrap_or_default();
    let target = match target.to_lowercase().as_str() {
        "discovery" => ServiceTarget::Discovery,
        "master" => ServiceTarget::Master,
        "replicas" => ServiceTarget::Replicas,
        _ => return Err("expected NAME=Discovery, NAME=Master or NAME=Replicas"),
    };
    Ok(AdditionalService::new(name.to_owned(), target))
}
