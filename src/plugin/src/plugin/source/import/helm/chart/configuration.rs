//! Converts the directives that the charts write into `redis.conf` to one set for all data pods. Pure.

use serde_json::Value;

use crate::plugin::source::import::{conversion::Conversion, omission::Omissions, server, tree};

/// The charts' default for the common configuration.
const COMMON: &str = "appendonly yes\nsave \"\"";

/// Converts the configuration files and server flags.
pub(super) fn convert(job: &mut Conversion, master: &str, has_sentinels: bool) {
    // An empty value replaces the default too.
    let is_set = job.peek("commonConfiguration").is_some();
    let mut common = is_set.then(|| server::directives(job, "commonConfiguration").join("\n"));
    // With Sentinel, the charts include the common file after the replicas' file, but still before the flags.
    if has_sentinels {
        let first = server::directives(job, "replica.configuration").join("\n");
        common = Some(format!("{first}\n{}", common.as_deref().unwrap_or(COMMON)));
    }
    let [of_master, of_replicas] = [master, "replica"].map(|section| {
        let mut text = server::directives(job, &tree::join(section, "configuration")).join("\n");
        let flags: Vec<Value> = job
            .take(&tree::join(section, "extraFlags"))
            .unwrap_or_default();
        for flag in flags.iter().map(tree::text) {
            match flag.strip_prefix("--") {
                Some(directive) => text.extend(["\n", directive]),
                None if flag.is_empty() => text.push_str(" \"\""),
                None => text.extend([" ", &flag]),
            }
        }
        Some(text)
    });
    let lines = merge(common, of_master, of_replicas, &mut job.omitted);
    job.set("pipeline.customConfig", lines);
}

/// Merges the lines for all servers, of which later ones take precedence. Where the master and the replicas differ, the replicas'
/// value is used, unless the master's enables persistence.
fn merge(
    common: Option<String>,
    of_master: Option<String>,
    of_replicas: Option<String>,
    omitted: &mut Omissions,
) -> Vec<String> {
    let common = common.unwrap_or_else(|| COMMON.to_owned());
    let (of_master, of_replicas) = (
        of_master.unwrap_or_default(),
        of_replicas.unwrap_or_default(),
    );
    let (of_master, mut of_replicas) = (lines(&of_master), lines(&of_replicas));
    of_replicas.retain(|line| !of_master.contains(line));
    for line in &of_master {
        let differs = |other: &String| name(other) == name(line) && other != line;
        if !of_replicas.iter().any(differs) {
            continue;
        }
        let counts = if persists(line) {
            of_replicas.retain(|other| !differs(other));
            "the master's value is used, because it persists data"
        } else {
            "the replicas' value is used"
        };
        let why = format!("differs between master and replicas; {counts}");
        omitted.add(format!("configuration, {}", name(line)), why);
    }
    let all = lines(&common).into_iter().chain(of_master);
    all.chain(of_replicas).collect()
}

/// The lines that are neither empty nor comments.
fn lines(text: &str) -> Vec<String> {
    let lines = text.lines().map(str::trim);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(str::to_owned).collect()
}

fn name(line: &str) -> String {
    let word = line.split_whitespace().next();
    word.unwrap_or_default().to_lowercase()
}

/// Whether a line enables the AOF or snapshots.
fn persists(line: &str) -> bool {
    let value = line.split_whitespace().nth(1).unwrap_or_default();
    match name(line).as_str() {
        "appendonly" => value.eq_ignore_ascii_case("yes"),
        "save" => !value.trim_matches(['"', '\'']).is_empty(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_differs_is_told_and_data_stays_on_disks() {
        let mut omitted = Omissions::default();
        let own = |text: &str| Some(text.to_owned());
        let (master, replicas) = ("appendonly yes\nhz 10", "appendonly no\nhz 20\ntimeout 5");
        let merged = merge(own("# all"), own(master), own(replicas), &mut omitted);
        assert_eq!(merged, ["appendonly yes", "hz 10", "hz 20", "timeout 5"]);
        assert_eq!(omitted.0.len(), 2, "{omitted:?}");
        assert_eq!(merge(None, None, None, &mut omitted), lines(COMMON));
    }
}
