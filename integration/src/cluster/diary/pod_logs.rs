//! The logs of a namespace's pods and of the operator, kept beyond their pods: kubelets remove them with these.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

use crate::cluster::{Cluster, operator::DEPLOYMENT};

/// Logs that are held open, by the names that they are saved under.
#[derive(Debug, Default)]
pub struct PodLogs(BTreeMap<String, File>);

impl PodLogs {
    /// Opens those that have come since the last call. What is gone again before it is opened is missed.
    pub fn hold(&mut self, cluster: &Cluster, namespace: &str) {
        let (operator, place) = DEPLOYMENT;
        let wanted = [format!("{namespace}_"), format!("{place}_{operator}-")];
        let pods = (1..=cluster.nodes()).flat_map(|node| entries(&cluster.pod_logs(node)));
        // Kubelets write `<namespace>_<pod>_<uid>/<container>/<restart>.log`.
        for (pod, folder) in pods.filter(|(pod, _)| wanted.iter().any(|it| pod.starts_with(it))) {
            for (container, folder) in entries(&folder) {
                for (restart, path) in entries(&folder) {
                    if let Ok(file) = File::open(path) {
                        let name = format!("{pod}-{container}-{restart}");
                        self.0.entry(name).or_insert(file);
                    }
                }
            }
        }
    }

    /// Copies them into a folder.
    ///
    /// # Errors
    /// When that cannot be written to.
    pub fn save(self, folder: &Path) -> Result<()> {
        for (name, mut log) in self.0 {
            let copied =
                File::create(folder.join(&name)).and_then(|mut to| io::copy(&mut log, &mut to));
            copied.with_context(|| format!("saving {name} in {}", folder.display()))?;
        }
        Ok(())
    }
}

/// Name and path of all that is in a folder; nothing if that is gone.
fn entries(folder: &Path) -> Vec<(String, PathBuf)> {
    let found = fs::read_dir(folder).into_iter().flatten().flatten();
    let named = found.map(|it| (it.file_name().to_string_lossy().into_owned(), it.path()));
    named.collect()
}
