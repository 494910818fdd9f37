//! Checks that the standby's servers can take over from the source's master: RDB format, memory, modules and commands. No I/O.

use std::collections::BTreeSet;

use pipeline_mover_api::{
    RdbFormat,
    link::{Cause, Check, Finding, MISSING_COMMANDS, Problem, Target},
};

use super::commands::missing;
use crate::client::Info;

const MIB: u64 = 1 << 20;

/// Refuses a source whose RDB format or commands the standby may not understand.
///
/// A server discards its data before it finds a snapshot unreadable, so it must never receive one.
pub(super) fn compatibility(source: &Info, target: &Target) -> Result<(), Problem> {
    let refuse = |message| {
        let cause = Cause::IncompatibleSource;
        Err(Problem { cause, message })
    };
    let valkey = source.get("valkey_version");
    let version = valkey
        .or_else(|| source.get("redis_version"))
        .unwrap_or_default();
    let (theirs, ours) = (series(version), series(&target.version));
    let written = RdbFormat::of_release(valkey.is_some(), version);
    let formats = RdbFormat::of_release(target.valkey, &target.version).zip(written);
    let is_readable = formats.is_none_or(|(ours, written)| ours.reads(written));
    // A later series of one family can keep the format and still add commands.
    let has_newer_commands = valkey.is_some() == target.valkey && theirs > ours;
    if (is_readable && !has_newer_commands) || is_translated(source, target) {
        return Ok(());
    }
    let name = |is_valkey| if is_valkey { "Valkey" } else { "Redis" };
    let source = format!("{} {}.{}", name(valkey.is_some()), theirs.0, theirs.1);
    let is_translatable = target.valkey && written.is_some_and(|it| it.is_foreign_to(true));
    let alternative = if is_translatable {
        ", or to Valkey 9 or newer"
    } else {
        ""
    };
    refuse(format!(
        "{} {} cannot replicate from {source}; set spec.pipeline.image to {source} or newer{alternative}",
        name(target.valkey),
        target.version
    ))
}

fn is_translated(source: &Info, target: &Target) -> bool {
    // Valkey reports itself as Redis 7.2 here.
    let written = RdbFormat::of_release(false, source.get("redis_version").unwrap_or_default());
    let formats = RdbFormat::of_release(target.valkey, &target.version).zip(written);
    formats.is_some_and(|(ours, written)| ours.reads_translated(written))
}

fn series(version: &str) -> (u32, u32) {
    let mut numbers = version.split('.').map_while(|number| number.parse().ok());
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}

/// Reports a source whose data exceeds the standby's `maxmemory`. A replica ignores that limit, so the problem would show
/// only after promotion.
pub(super) fn memory(source: &Info, target: &Target) -> Option<Finding> {
    let buffers = [
        "mem_clients_normal",
        "mem_clients_slaves",
        "mem_replication_backlog",
        "mem_aof_buffer",
    ];
    let buffers = buffers.iter().filter_map(|key| source.number(key)).sum();
    let data = source.number("used_memory")?.saturating_sub(buffers);
    (target.maxmemory > 0 && data > target.maxmemory).then(|| Finding {
        check: Check::Memory,
        message: format!(
            "the source's data exceeds maxmemory ({} MiB), so the new master would evict keys or refuse writes; \
             raise the memory limit or maxmemory ({} MiB of maxmemory is enough)",
            target.maxmemory / MIB,
            data.div_ceil(MIB).next_power_of_two()
        ),
    })
}

pub(super) fn modules(source: &Info, target: &Target) -> Option<Finding> {
    // Redis 8 always has modules. A translation stops at their data, whichever modules the standby has.
    if is_translated(source, target) {
        return None;
    }
    let mut missing: Vec<&str> = source
        .records("module")
        .filter_map(|module| module.get("name").copied())
        .filter(|name| !target.modules.iter().any(|loaded| loaded == name))
        .collect();
    missing.sort_unstable();
    (!missing.is_empty()).then(|| Finding {
        check: Check::Modules,
        message: format!(
            "the standby lacks the source's modules {}, and cannot replicate their data; add them to spec.pipeline.modules",
            missing.join(", ")
        ),
    })
}

/// Reports commands that the source's clients use and Valkey lacks. Only data is translated, so those clients would fail
/// after the promotion.
pub(super) fn commands(source: &Info, used: &BTreeSet<String>, target: &Target) -> Option<Finding> {
    if !is_translated(source, target) {
        return None;
    }
    let names = missing(used, series(&target.version));
    // Reuses `Modules`, because an operator that was rolled back could not parse a new variant of `Check`.
    (!names.is_empty()).then(|| Finding {
        check: Check::Modules,
        message: format!(
            "{MISSING_COMMANDS}: {}. They will fail after the promotion, and the data cannot return to Redis. Change the \
             applications first; CONFIG RESETSTAT on the source's master then clears this warning",
            names.join(", ")
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_must_be_readable_or_translatable() {
        for (source, valkey, version, expected) in [
            ("redis_version:6.2.6", false, "7.0.15", true),
            ("redis_version:7.2.9", false, "7.2.1", true),
            ("redis_version:8.10.0", false, "8.8.0", false),
            ("redis_version:7.2.4", true, "9.1.0", true),
            ("redis_version:7.4.0", true, "9.1.0", true),
            ("redis_version:7.4.0", true, "8.1.0", false),
            (
                "redis_version:7.2.4\nvalkey_version:8.1.0",
                false,
                "7.2.0",
                true,
            ),
            (
                "redis_version:7.2.4\nvalkey_version:8.1.0",
                false,
                "7.0.0",
                false,
            ),
            (
                "redis_version:7.2.4\nvalkey_version:9.0.0",
                false,
                "8.8.0",
                false,
            ),
            (
                "redis_version:7.2.4\nvalkey_version:9.0.0",
                true,
                "8.1.0",
                false,
            ),
        ] {
            let target = Target {
                valkey,
                version: version.to_owned(),
                ..Target::default()
            };
            let result = compatibility(&Info::parse(source), &target);
            assert_eq!(result.is_ok(), expected, "{source} to {target:?}");
        }
    }

    #[test]
    fn buffers_do_not_count_as_data() {
        let source = Info::parse("used_memory:300\nmem_replication_backlog:100");
        let fits = |maxmemory| {
            memory(
                &source,
                &Target {
                    maxmemory,
                    ..Target::default()
                },
            )
            .is_none()
        };
        assert_eq!([0, 199, 200].map(fits), [true, false, true]);
    }

    #[test]
    fn missing_modules_are_named() {
        let source =
            Info::parse("module:name=search,ver=1\nmodule:name=bf,ver=1\nmodule:name=ReJSON,ver=2");
        let target = Target {
            modules: vec!["bf".to_owned()],
            ..Target::default()
        };
        let message = modules(&source, &target).unwrap().message;
        assert!(message.contains("modules ReJSON, search,"), "{message}");
    }

    #[test]
    fn commands_are_compared_only_if_the_data_is_translated() {
        let used = BTreeSet::from(["DELEX", "GET"].map(str::to_owned));
        for (source, valkey, version, warns) in [
            ("redis_version:8.8.0", true, "9.1.0", true),
            ("redis_version:8.8.0", false, "8.8.0", false),
            (
                "redis_version:7.2.4\nvalkey_version:9.2.0",
                true,
                "9.2.0",
                false,
            ),
        ] {
            let target = Target {
                valkey,
                version: version.to_owned(),
                ..Target::default()
            };
            let finding = commands(&Info::parse(source), &used, &target);
            let is_named = finding.map(|it| it.message.contains("lacks: DELEX. "));
            assert_eq!(is_named, warns.then_some(true), "{source}");
        }
    }
}
