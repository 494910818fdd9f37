//! The command `logs`: replaces this process with `kubectl logs` for the pods of a group.

use super::arguments::LogArguments;
use crate::{
    api::label::{self, Component},
    plugin::cluster::{Cluster, group::Group},
};

/// How many containers can be followed at once. kubectl's default of five is fewer than a group has.
const STREAMS_MAX: u16 = 500;

/// Returns only on failure.
pub(super) async fn run(cluster: &Cluster, arguments: &LogArguments) -> anyhow::Result<()> {
    // For a name that does not exist, kubectl would find no pods and report no error.
    let group = Box::pin(Group::resolve(cluster, arguments.name.as_deref())).await?;
    let mut words = words(&group.name(), arguments);
    let selector = words.iter_mut().find(|it| it.starts_with("--selector="));
    if let Some(selector) = selector.filter(|_| group.is_sharded()) {
        *selector = selector.replace(label::PIPELINE, label::SHARDED_PIPELINE);
    }
    Err(cluster.kubectl.replace_this_process(&words))
}

/// The arguments of kubectl for the logs of the Pipeline `name`.
///
/// kubectl reads each pod's default container, which is the server or the Duke. A container that has not started does not keep it
/// from showing the others.
fn words(name: &str, arguments: &LogArguments) -> Vec<String> {
    let LogArguments {
        name: _,
        half,
        follow,
        previous,
        tail,
        since,
        words,
    } = arguments;
    // With a selector, kubectl defaults to ten lines of each pod, even with `--since`.
    let tail = tail.or(since.is_some().then_some(-1));
    let selector = match (half.data, half.dukes) {
        (true, _) => label::query(&label::selector(name, Component::Data)),
        (_, true) => label::query(&label::selector(name, Component::Duke)),
        (false, false) => format!("{}={name}", label::PIPELINE),
    };
    let mut all = vec![
        "logs".to_owned(),
        format!("--selector={selector}"),
        "--prefix".to_owned(),
        "--ignore-errors".to_owned(),
        format!("--max-log-requests={STREAMS_MAX}"),
    ];
    all.extend(follow.then(|| "--follow".to_owned()));
    all.extend(previous.then(|| "--previous".to_owned()));
    all.extend(tail.map(|lines| format!("--tail={lines}")));
    all.extend(since.as_ref().map(|since| format!("--since={since}")));
    all.extend(words.iter().cloned());
    all
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::plugin::commands::arguments::{Arguments, Command};

    fn asked(line: &str) -> String {
        let arguments = Arguments::parse_from(line.split(' '));
        let Command::Logs(arguments) = arguments.command else {
            panic!("{line}");
        };
        words("oolong", &arguments).join("\n")
    }

    #[test]
    fn kubectl_is_asked_for_the_pods_that_were_meant() {
        let all = asked("kubectl-pipeline logs");
        let dukes = asked("kubectl-pipeline logs oolong --dukes -f --tail -1 -n tea");
        let data =
            asked("kubectl-pipeline logs --data -p --since=3h -- --all-containers --timestamps");
        insta::assert_snapshot!([all, dukes, data].join("\n\n"));
    }
}
