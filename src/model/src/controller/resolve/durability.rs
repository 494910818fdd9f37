//! Validates `spec.durability`, and adds the server directives that its guarantees depend on.

use super::Problems;
use crate::api::{
    Durability,
    directive::{self, Directive},
    gate,
    resolved::{Data, Duke, Storage, default_durability},
    rule,
};

/// The directives for `AckedDurable`. Without the first, no write is durable. The second only makes confirmations fast.
const LOGGED: [&str; 2] = ["appendonly yes", "appendfsync always"];

/// Resolves the durability class, and adds the directives that it needs to `data`.
pub(super) fn resolve(
    wanted: Option<Durability>,
    data: &mut Data,
    problems: &mut Problems,
) -> Durability {
    let durability = wanted.unwrap_or_else(|| default_durability(data.replicas));
    if durability == Durability::Synchronous && data.replicas < gate::PODS_MIN {
        problems.add("spec.durability", rule::TOO_FEW_FOR_SYNCHRONOUS);
    } else if durability.is_confirmed() && data.replicas < 2 {
        problems.add("spec.durability", rule::NO_CONFIRMATION);
    }
    if durability == Durability::AckedDurable {
        if !matches!(data.storage, Storage::Claim(_)) {
            let why = "AckedDurable needs a group that was created with PVCs \
                (spec.pipeline.storage); choose Acked for this one";
            problems.add("spec.durability", why);
        }
        log_writes(data, problems);
    }
    durability
}

/// Lowers `busy-reply-threshold` for Dukes with a short `down-after-milliseconds`. A master that runs a long script must answer
/// `BUSY` before they replace it, or the script's acknowledged writes are lost.
pub(super) fn report_scripts_in_time(data: &mut Data, duke: &Duke) {
    let names = ["busy-reply-threshold", "lua-time-limit"];
    let is_custom = data
        .custom
        .iter()
        .any(|it| names.contains(&it.name.as_str()));
    let down_after = duke.settings.get("down-after-milliseconds");
    if let Some(down_after) = down_after.filter(|it| **it < 1_000 && !is_custom) {
        let line = format!("busy-reply-threshold {}", down_after * 2);
        data.custom.extend(directive::parse(&line).ok().flatten());
    }
}

/// Adds the [`LOGGED`] directives unless the user has set them, and rejects the value `no` for either.
fn log_writes(data: &mut Data, problems: &mut Problems) {
    for line in LOGGED {
        let Ok(Some(needed)) = directive::parse(line) else {
            unreachable!("'{line}' is a directive");
        };
        let same = |given: &&Directive| given.name == needed.name;
        match data.custom.iter().rfind(same) {
            None => data.custom.push(needed),
            Some(given) if given.value.eq_ignore_ascii_case("no") => {
                let name = &needed.name;
                let why = format!(
                    "AckedDurable needs an AOF with fsync; remove '{name} no', or choose Acked"
                );
                problems.add("spec.pipeline.customConfig", why);
            }
            Some(_) => {}
        }
    }
}
