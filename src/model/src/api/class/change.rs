//! Decides which parts of a changed class reach a running group. Pure.

use serde_json::{Value, json};

use super::{Revision, layer::remove, limits};
use crate::api::{BackupSpec, Durability, ModulesSpec, PipelineSpec, spec::backup::KEEP_DAYS};

/// The fields that clients depend on, that say where the data lies, or that only turn a protection off.
const FIXED: [&str; 21] = [
    "/auth",
    "/automaticFailover",
    "/binding",
    "/bindings",
    "/defaultUserPermissions",
    "/discovery",
    "/duke/command",
    "/duke/disruptionBudget",
    "/duke/masterNames",
    "/duke/users",
    "/internalTls",
    "/networking",
    "/noPassword",
    "/pipeline/command",
    "/pipeline/disruptionBudget",
    "/pipeline/storage/emptyDir",
    "/pipeline/storage/keepAfterDeletion",
    "/pipeline/storage/persistentVolumeClaim",
    "/pipeline/storage/storageClassName",
    "/services",
    "/tls",
];

/// The directives that decide which keys a server keeps, and how they reach its disk.
const DIRECTIVES: [&str; 8] = [
    "appendfsync",
    "appendonly",
    "databases",
    "maxmemory",
    "maxmemory-policy",
    "min-replicas-to-write",
    "rename-command",
    "save",
];

/// Whether the step from one effective spec to another gives something up.
type Loses = fn(&PipelineSpec, &PipelineSpec) -> bool;

/// The fields that keep their former value if the group would lose something.
const GUARDED: [(&[&str], Loses); 12] = [
    (&["/backup"], |old, new| {
        old.backup.is_some() && new.backup.is_none()
    }),
    // Other credentials may not exist in the group's namespace.
    (&["/backup/store"], |old, new| {
        backups(old, new, |old, new| old.store != new.store)
    }),
    (&["/backup/keepDays"], |old, new| {
        backups(old, new, |old, new| {
            new.keep_days.unwrap_or(KEEP_DAYS) < old.keep_days.unwrap_or(KEEP_DAYS)
        })
    }),
    (
        &[
            "/backup/continuous",
            "/backup/restoreWhenEmpty",
            "/backup/suspend",
        ],
        |old, new| {
            backups(old, new, |old, new| {
                (old.continuous.is_some() && new.continuous.is_none())
                    || (old.restore_when_empty && !new.restore_when_empty)
                    || (new.suspend && !old.suspend)
            })
        },
    ),
    (&["/pipeline/replicas", "/duke/replicas"], |old, new| {
        new.pipeline.replicas < old.pipeline.replicas || new.duke.replicas < old.duke.replicas
    }),
    (&["/durability"], |old, new| {
        old.durability != new.durability
            && (old.durability.is_some_and(Durability::is_confirmed)
                || new.durability == Some(Durability::Async))
    }),
    (
        &["/hardAntiAffinity", "/pipeline/hardAntiAffinity"],
        |old, new| is_spread(old) && !is_spread(new),
    ),
    // The default image may be too old for the data.
    (&["/pipeline/image"], |old, new| {
        old.pipeline.image.is_some() && new.pipeline.image.is_none()
    }),
    (&["/pipeline/modules"], |old, _| {
        old.pipeline.modules != ModulesSpec::default()
    }),
    (&["/pipeline/resources"], |old, new| {
        limits::memory(old).is_some() && limits::memory(new).is_none()
    }),
    (&["/pipeline/storage/size"], |old, new| {
        limits::volume(old).is_none() || limits::volume(new) < limits::volume(old)
    }),
    (
        &["/pipeline/config", "/pipeline/customConfig"],
        |old, new| {
            let differs =
                |name: &&str| old.pipeline.directive(name) != new.pipeline.directive(name);
            DIRECTIVES.iter().any(differs)
        },
    ),
];

fn backups(
    old: &PipelineSpec,
    new: &PipelineSpec,
    loses: fn(&BackupSpec, &BackupSpec) -> bool,
) -> bool {
    let both = old.backup.as_ref().zip(new.backup.as_ref());
    both.is_some_and(|(old, new)| loses(old, new))
}

fn is_spread(spec: &PipelineSpec) -> bool {
    let of_data_pods = spec.pipeline.hard_anti_affinity;
    of_data_pods.unwrap_or(spec.hard_anti_affinity)
}

impl Revision {
    /// This revision as a running group takes it after `before`. `effective` gives the group's effective spec with a revision.
    ///
    /// Whether the data fits a lower memory limit or another image depends on the servers, so the planner decides that.
    ///
    /// # Errors
    /// If a default does not have the type of its field in the spec.
    pub fn after(
        mut self,
        before: Option<&Self>,
        effective: impl Fn(Option<&Self>) -> serde_json::Result<PipelineSpec>,
    ) -> serde_json::Result<Self> {
        let former = before.map_or_else(|| Ok(json!({})), |it| it.defaults.parse())?;
        let old = effective(before)?;
        // A field that the group's own spec sets to the same value is taken, so that the spec can drop it later.
        let (was, would_be) = (json!(old), json!(effective(Some(&self))?));
        let changed = FIXED
            .into_iter()
            .filter(|it| was.pointer(it) != would_be.pointer(it));
        self.hold(&changed.collect::<Vec<_>>(), &former)?;
        for (fields, loses) in GUARDED {
            if loses(&old, &effective(Some(&self))?) {
                self.hold(fields, &former)?;
            }
        }
        Ok(self)
    }

    /// Keeps the volume size of a failed `trial` that this revision replaces, if the PVCs have a `capacity` above its own size.
    ///
    /// # Errors
    /// If a default does not have the type of its field in the spec.
    pub fn instead_of(
        mut self,
        trial: &Self,
        capacity: Option<u64>,
        effective: impl Fn(Option<&Self>) -> serde_json::Result<PipelineSpec>,
    ) -> serde_json::Result<Self> {
        let size = limits::volume(&effective(Some(&self))?);
        if size < capacity && size < limits::volume(&effective(Some(trial))?) {
            self.hold(&["/pipeline/storage/size"], &trial.defaults.parse()?)?;
        }
        Ok(self)
    }

    /// Gives the fields at these JSON pointers their `former` values.
    fn hold(&mut self, pointers: &[&str], former: &Value) -> serde_json::Result<()> {
        let mut defaults: Value = self.defaults.parse()?;
        for pointer in pointers {
            let kept = former.pointer(pointer);
            if defaults.pointer(pointer) == kept {
                continue;
            }
            let path: Vec<&str> = pointer.split('/').skip(1).collect();
            match kept {
                Some(value) => {
                    let field = path.iter().fold(&mut defaults, |at, name| &mut at[*name]);
                    field.clone_from(value);
                }
                None => remove(&mut defaults, pointer),
            }
            self.held.push(path.join("."));
        }
        self.defaults = defaults.to_string();
        Ok(())
    }
}
