//! Steps as lines of a transcript.

use crate::controller::plan::{
    Plan,
    step::{Action, ApiRequest, DukeCommand, ServerCommand, Step},
};

/// A plan's steps, one line each.
pub(in super::super) fn lines(plan: &Plan) -> Vec<String> {
    plan.steps.iter().map(line).collect()
}

/// A step as a line of a transcript.
#[expect(clippy::too_many_lines, reason = "one short arm per action")]
fn line(step: &Step) -> String {
    let name = step.action.name();
    match &step.action {
        Action::Api(
            ApiRequest::Adopt { object, .. }
            | ApiRequest::Apply(object)
            | ApiRequest::Create(object),
        ) => {
            format!("{name} {}", object.id())
        }
        Action::Api(ApiRequest::RefreshSlice { name: slice, .. }) => format!("{name} {slice}"),
        Action::Api(ApiRequest::DeleteObject { id, .. }) => format!("{name} {id}"),
        Action::Api(
            ApiRequest::DeletePod { name: pod, .. } | ApiRequest::RenewFiles { name: pod, .. },
        ) => {
            format!("{name} {pod}")
        }
        Action::Duke(duke, DukeCommand::FailOver { to, .. }) => {
            let to = to.map_or_else(String::new, |to| format!(" to {}", to.ip()));
            format!("{name} by {}{to}", duke.ip())
        }
        Action::Api(ApiRequest::LabelPod {
            name: pod, role, ..
        }) => format!("{name} {pod} {}", role.unwrap_or("nothing")),

        Action::Api(ApiRequest::RecordSeed { status, .. }) => format!(
            "{name} {} generation {} epoch {}",
            status.last_master.as_ref().map_or("", |last| &last.pod),
            status.seed_generation.unwrap_or(0),
            status.epoch.unwrap_or(0)
        ),
        Action::Duke(duke, DukeCommand::SeedDuke { seed, .. }) => format!(
            "{name} {} {} generation {} epoch {}",
            duke.ip(),
            seed.master.ip(),
            seed.generation,
            seed.epoch
        ),
        Action::Server(node, ServerCommand::Replicate { master, .. }) => {
            format!("{name} {} {master}", node.ip())
        }
        Action::Server(
            node,
            ServerCommand::SetClientAccess {
                access,
                reads_config,
            },
        ) => {
            let right = if *reads_config { " +config|get" } else { "" };
            format!("{name} {} {access:?}{right}", node.ip())
        }
        Action::Server(
            node,
            ServerCommand::DeleteUser { name: user } | ServerCommand::SetUser { name: user, .. },
        ) => {
            format!("{name} {} {user}", node.ip())
        }
        Action::Duke(server, DukeCommand::SetDuke { option: key, value })
        | Action::Server(
            server,
            ServerCommand::SetNode {
                directive: key,
                value,
                ..
            },
        ) => format!("{name} {} {key} {value}", server.ip()),
        Action::Server(node, ServerCommand::SetTls { directives }) => {
            let names: Vec<&str> = directives.iter().map(|(key, _)| key.as_str()).collect();
            format!("{name} {} {}", node.ip(), names.join(" "))
        }
        Action::Duke(duke, DukeCommand::TellNodes { version, nodes }) => {
            let ips: Vec<String> = nodes.iter().map(|node| node.ip().to_string()).collect();
            format!("{name} {} {version}: {}", duke.ip(), ips.join(" "))
        }
        Action::Duke(duke, DukeCommand::TellRoster { roster }) => {
            let ids = roster.members.iter().map(|one| format!(" {}", one.id));
            let (ids, ip) = (ids.collect::<String>(), duke.ip());
            let (generation, number, quorum) = (roster.generation, roster.number, roster.quorum);
            format!("{name} {ip} {generation}.{number}: {quorum} of{ids}")
        }
        Action::Api(request) => format!("{name} {}", request.target().unwrap().name),
        Action::Server(address, _) | Action::Duke(address, _) => format!("{name} {}", address.ip()),
    }
}
