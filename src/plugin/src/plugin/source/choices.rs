//! The options of `import` and `migrate` that the survey and the conversion of a running deployment read.

use clap::{Args, ValueHint};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use crate::api::quantity;

/// What the user decides about the group, and supplies about a running source.
#[derive(Args, Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Choices {
    /// Memory limit of each server, such as 2Gi. Defaults to what the data needs, or to the source's limit if that is higher.
    #[arg(long, value_name = "SIZE", value_parser = size, value_hint = ValueHint::Other)]
    pub(crate) memory: Option<u64>,
    /// Server image. Defaults to the official image of the source's version.
    #[arg(long, value_hint = ValueHint::Other)]
    pub(crate) image: Option<String>,
    /// Leave out an ACL user of the source. Repeatable.
    #[arg(long = "without-user", value_name = "USER", value_hint = ValueHint::Other)]
    pub(crate) without_users: Vec<String>,
    #[command(flatten)]
    pub(crate) hints: Hints,
}

/// How to log in where the source's pods do not show it.
#[derive(Args, Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Hints {
    /// A Secret with passwords or the certificate, if the source's pods do not refer to it. Repeatable.
    #[arg(long = "secret", value_name = "NAME", value_hint = ValueHint::Other)]
    pub(crate) secrets: Vec<String>,
    /// The ACL user to log in as. Defaults to the first one that may replicate.
    #[arg(long, value_hint = ValueHint::Other)]
    pub(crate) user: Option<String>,
}

fn size(text: &str) -> Result<u64, &'static str> {
    let bytes = quantity::bytes(&Quantity(text.to_owned()));
    bytes
        .filter(|it| *it >= 1 << 20)
        .ok_or("expected a size such as 512Mi or 2Gi")
}
