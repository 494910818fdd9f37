//! Names and labels of the pods that run `pipeline-mover`, the program that takes backups, archives writes, restores data and
//! links a standby to its source.

#![expect(missing_docs, reason = "the remaining names explain themselves")]

use std::collections::BTreeMap;

use super::{
    label::{self, Component},
    names::Names,
};

/// The component label of mover pods, and the name of their container.
pub const COMPONENT: &str = "mover";
/// The label that holds a mover's [`Task`].
pub const TASK: &str = "kubernetes.lol/task";
/// The value of [`TASK`] on the plugin's pods for `undo` and `restore --in-place`.
pub const UNDO_TASK: &str = "undo";
/// Annotation of mover pods and backup Jobs: the location of their backup store.
pub(crate) const STORE: &str = "kubernetes.lol/store";

/// What a mover pod does.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Task {
    Backup,
    Archive,
    Restore,
    Link,
}

impl Task {
    /// The subcommand, which is also the value of [`TASK`].
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Backup => "backup",
            Self::Archive => "archive",
            Self::Restore => "restore",
            Self::Link => "link",
        }
    }

    /// The task of an object with these labels.
    #[must_use]
    pub fn of(labels: &BTreeMap<String, String>) -> Option<Self> {
        labels.get(label::COMPONENT).filter(|it| *it == COMPONENT)?;
        let name = labels.get(TASK)?;
        let all = [Self::Backup, Self::Archive, Self::Restore, Self::Link];
        all.into_iter().find(|task| task.as_str() == name)
    }

    /// The name of the task's objects, such as `backup-<NAME>`.
    #[must_use]
    pub fn name(self, names: &Names) -> String {
        format!("{}-{}", self.as_str(), names.pipeline())
    }

    /// The labels that select the task's pods.
    #[must_use]
    pub fn selector(self, pipeline: &str) -> BTreeMap<String, String> {
        let labels = [
            (label::PIPELINE, pipeline),
            (label::COMPONENT, COMPONENT),
            (TASK, self.as_str()),
        ];
        labels
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into()
    }

    /// All labels of the task's objects and pods.
    #[must_use]
    pub fn labels(self, pipeline: &str) -> BTreeMap<String, String> {
        let mut labels = label::all(pipeline, Component::Data);
        labels.extend(self.selector(pipeline));
        labels.insert("app.kubernetes.io/component".into(), COMPONENT.into());
        labels
    }
}
