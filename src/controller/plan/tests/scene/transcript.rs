//! Steps as lines of a transcript.

use crate::controller::plan::{
    Plan,
    step::{Action, Step},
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
        Action::Adopt { object, .. } | Action::Apply(object) | Action::Create(object) => {
            format!("{name} {}", object.id())
        }
        Action::Maintain(it) => format!("{name} {}", it.name),
        Action::RefreshSlice { name: slice, .. } => format!("{name} {slice}"),
        Action::DeleteObject { id, .. } => format!("{name} {id}"),
        Action::DeletePod { name: pod, .. } | Action::RenewFiles { name: pod, .. } => {
            format!("{name} {pod}")
        }
        Action::FailOver { duke, to, .. } => {
            let to = to.map_or_else(String::new, |to| format!(" to {}", to.ip()));
            format!("{name} by {}{to}", duke.ip())
        }
        Action::LabelPod {
            name: pod, role, ..
        } => format!("{name} {pod} {}", role.unwrap_or("nothing")),
        Action::Promote { node, .. } | Action::TellPasswords { node, .. } => {
            format!("{name} {}", node.ip())
        }
        Action::RecordSeed { status, .. } => format!(
            "{name} {} generation {} epoch {}",
            status.last_master.as_ref().map_or("", |last| &last.pod),
            status.seed_generation.unwrap_or(0),
            status.epoch.unwrap_or(0)
        ),
        Action::SeedDuke { duke, seed, .. } => format!(
            "{name} {} {} generation {} epoch {}",
            duke.ip(),
            seed.master.ip(),
            seed.generation,
            seed.epoch
        ),
        Action::Replicate { node, master, .. } => format!("{name} {} {master}", node.ip()),
        Action::SetClientAccess {
            node,
            access,
            reads_config,
        } => {
            let right = if *reads_config { " +config|get" } else { "" };
            format!("{name} {} {access:?}{right}", node.ip())
        }
        Action::DeleteUser { node, name: user }
        | Action::SetUser {
            node, name: user, ..
        } => {
            format!("{name} {} {user}", node.ip())
        }
        Action::SetDuke {
            duke: server,
            option: key,
            value,
        }
        | Action::SetNode {
            node: server,
            directive: key,
            value,
            ..
        } => format!("{name} {} {key} {value}", server.ip()),
        Action::SetTls { node, directives } => {
            let names: Vec<&str> = directives.iter().map(|(key, _)| key.as_str()).collect();
            format!("{name} {} {}", node.ip(), names.join(" "))
        }
        Action::TellExternal { duke, .. } => format!("{name} {}", duke.ip()),
        Action::TellNodes {
            duke,
            version,
            nodes,
        } => {
            let ips: Vec<String> = nodes.iter().map(|node| node.ip().to_string()).collect();
            format!("{name} {} {version}: {}", duke.ip(), ips.join(" "))
        }
        Action::TellRoster { duke, roster } => {
            let ids = roster.members.iter().map(|one| format!(" {}", one.id));
            let (ids, ip) = (ids.collect::<String>(), duke.ip());
            let (generation, number, quorum) = (roster.generation, roster.number, roster.quorum);
            format!("{name} {ip} {generation}.{number}: {quorum} of{ids}")
        }
    }
}
