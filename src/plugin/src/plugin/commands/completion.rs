//! Shell completion for `kubectl pipeline`.
//!
//! kubectl runs the program `kubectl_complete-pipeline` with the words typed so far. The last word is the one to complete, and may
//! be empty. The reply has one line for each candidate, with its description after a tab. Its last line is a numeric directive for
//! the shell.

use std::{ffi::OsString, time::Duration};

use clap::CommandFactory as _;
use clap_complete::{
    CompletionCandidate,
    engine::{ArgValueCompleter, complete},
};
use kube::{ResourceExt, api::ListParams};

use super::arguments::Arguments;
use crate::{api::ShardedPipeline, plugin::cluster::Cluster};

/// The program that kubectl looks for.
pub(super) const PROGRAM: &str = "#!/bin/sh\nexec kubectl-pipeline complete -- \"$@\"\n";
/// Cobra's directive to offer only the printed candidates, and no file names.
const NO_FILES: &str = ":4\n";
/// Cobra's directive to use the shell's default completion, which offers file names.
const DEFAULT: &str = ":0\n";
/// The timeout for listing names. It is short, because the user is waiting at the prompt.
const PATIENCE: Duration = Duration::from_secs(2);

/// The reply to kubectl. It includes the names of groups if the API server lists them in time.
pub(super) async fn answer(words: Vec<String>) -> String {
    let is_option = words.last().is_some_and(|word| word.starts_with('-'));
    let names = if is_option {
        Vec::new()
    } else {
        let names = tokio::time::timeout(PATIENCE, names(&words)).await;
        names.ok().and_then(Result::ok).unwrap_or_default()
    };
    offer(words, &names)
}

/// The names of the groups in the namespace and context that the typed words select.
async fn names(words: &[String]) -> anyhow::Result<Vec<String>> {
    let value = |names: &[&str]| {
        let mut places = words.iter().enumerate();
        let found = places.find_map(|(place, word)| {
            let apart = names.contains(&word.as_str()).then(|| words.get(place + 1));
            let joined = word
                .split_once('=')
                .filter(|(name, _)| names.contains(name));
            apart
                .flatten()
                .cloned()
                .or_else(|| joined.map(|(_, value)| value.to_owned()))
        });
        found.filter(|value| !value.is_empty())
    };
    let namespace = value(&["-n", "--namespace"]);
    let cluster = Cluster::open(namespace, value(&["--context"])).await?;
    let mut names = cluster.names().await?;
    if let Ok(parents) = cluster
        .api::<ShardedPipeline>()
        .list_metadata(&ListParams::default())
        .await
    {
        names.extend(parents.iter().map(ResourceExt::name_any));
        names.sort();
    }
    Ok(names)
}

fn offer(words: Vec<String>, pipelines: &[String]) -> String {
    let mut command = Arguments::command();
    let verbs: Vec<String> = command
        .get_subcommands()
        .filter(|verb| !["import", "migrate"].contains(&verb.get_name()))
        .filter(|verb| verb.get_arguments().any(|known| known.get_id() == "name"))
        .map(|verb| verb.get_name().to_owned())
        .collect();
    for verb in verbs {
        let names = pipelines.to_owned();
        let begun = ArgValueCompleter::new(move |typed: &std::ffi::OsStr| {
            let typed = typed.to_string_lossy().into_owned();
            let fits = names
                .iter()
                .filter(|name| name.starts_with(&typed))
                .map(CompletionCandidate::new);
            fits.collect::<Vec<_>>()
        });
        // Changes each argument in place, so that the positional ones keep their order.
        command = command.mut_subcommand(verb, |verb| {
            verb.mut_args(|known| {
                if known.get_id() == "name" {
                    known.add(begun.clone())
                } else {
                    known
                }
            })
        });
    }
    let last = words.len();
    let all = std::iter::once("kubectl-pipeline".to_owned()).chain(words);
    let all: Vec<OsString> = all.map(OsString::from).collect();
    let found = complete(&mut command, all, last, None).unwrap_or_default();
    let lines: Vec<String> = found
        .iter()
        .filter(|candidate| !candidate.is_hide_set())
        .map(line)
        .collect();
    let rest = if lines.is_empty() { DEFAULT } else { NO_FILES };
    lines.concat() + rest
}

fn line(candidate: &CompletionCandidate) -> String {
    let value = candidate.get_value().to_string_lossy();
    let help = candidate.get_help().map(ToString::to_string);
    let help = help.as_deref().and_then(|help| help.lines().next());
    help.map_or_else(|| format!("{value}\n"), |help| format!("{value}\t{help}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offered(line: &str) -> String {
        let words = line.split(' ').map(str::to_owned).collect();
        offer(words, &["oolong".to_owned(), "orange".to_owned()])
    }

    #[test]
    fn kubectl_is_told_how_a_line_may_go_on() {
        assert_eq!(offered("status o"), "oolong\norange\n:4\n");
        assert_eq!(offered("cli -n tea oo"), "oolong\n:4\n");
        assert_eq!(offered("status -o "), "json\tJSON\nyaml\tYAML\n:4\n");
        let verbs = offered("");
        assert!(
            verbs.contains("\nexplain\tExplain current problems"),
            "{verbs}"
        );
        assert!(!verbs.contains("complete\t"), "{verbs}");
        assert!(
            offered("logs --d").starts_with("--data\t"),
            "{}",
            offered("logs --d")
        );
        assert_eq!(offered("import red"), DEFAULT, "the shell knows files");
    }
}
