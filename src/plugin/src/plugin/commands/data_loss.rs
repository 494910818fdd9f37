//! The command `accept-data-loss`: promotes a pod that may lack writes, or acknowledges a loss, after two confirmations.

use std::io::{self, IsTerminal as _};

use anyhow::bail;
use kube::ResourceExt as _;

use super::order;
use crate::plugin::{
    cluster::{Cluster, group::Group},
    output::{
        progress::{note, with_progress},
        prompt::ask,
        say,
    },
};

pub(super) async fn run(cluster: &Cluster, name: &str, pod: &str, yes: bool) -> anyhow::Result<()> {
    let group = &Box::pin(Group::resolve(cluster, Some(name))).await?;
    let pipeline = group.pipeline_of(cluster, pod).await?;
    let name = pipeline.name_any();
    let question = order::question(&pipeline, pod)?;
    if yes {
        note(&question);
    } else if !confirm(&question, pod)? {
        bail!("cancelled; nothing was changed");
    }
    let ordered = order::accept_data_loss(&cluster.pipelines, &pipeline, pod);
    with_progress("waiting for the operator", ordered).await?;
    say(&format!(
        "The operator has handled the request. Check the result with: kubectl pipeline status {name}\n"
    ))
}

/// Asks for confirmation, and fails without a terminal.
fn confirm(question: &str, name: &str) -> anyhow::Result<bool> {
    if !io::stdin().is_terminal() {
        bail!("{question}\nStandard input is not a terminal. Pass --yes to confirm.");
    }
    is_confirmed(question, name, ask)
}

/// Asks twice: for the name of the pod whose data is kept, and for a phrase that is not typed by accident.
fn is_confirmed(
    question: &str,
    name: &str,
    mut ask: impl FnMut(&str) -> anyhow::Result<String>,
) -> anyhow::Result<bool> {
    let first = format!("{question}\nType the pod's name to continue: ");
    let second = "This cannot be undone. Type 'lose data' to confirm: ";
    Ok(ask(&first)? == name && ask(second)? == "lose data")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_is_accepted_by_the_pods_name_and_two_words() {
        for (typed, is_ordered) in [
            (&["pod-1", "lose data"][..], true),
            (&["pod-1", "yes"], false),
            (&["pod-1", ""], false),
            (&["pod-2"], false),
        ] {
            let mut typed = typed.iter();
            let person = |_: &str| Ok((*typed.next().unwrap()).to_owned());
            assert_eq!(is_confirmed("?", "pod-1", person).unwrap(), is_ordered);
        }
    }
}
