//! Shows the backups that are held because data was lost after them, and asks before they are released.

use crate::{
    api::{HeldBackup, Pipeline},
    plugin::output::{progress::note, prompt::agree, table},
};

pub(super) const EXPLANATION: &str = "Data was lost after these backups, so they do not expire. \
    Release them with: kubectl pipeline backup NAME --release\n";

pub(super) fn table(held: &[HeldBackup]) -> Option<String> {
    let rows = held.iter().map(|it| {
        let lost = match it.lost_keys {
            0 => "-".to_owned(),
            keys => format!("~{keys}"),
        };
        let [time, until] = [&it.time, &it.until].map(|time| time.0.to_string());
        [it.id.clone(), time, until, lost]
    });
    table::table(["HELD BACKUP", "TIME", "LOSS BEFORE", "LOST KEYS"], rows)
}

/// The IDs that `--release` releases. They are those that the user saw, so a loss that the new backup finds stays held.
pub(super) async fn to_release(
    pipelines: &[Pipeline],
    release: bool,
    yes: bool,
) -> anyhow::Result<Vec<String>> {
    if !release {
        return Ok(Vec::new());
    }
    let stored = pipelines
        .iter()
        .filter_map(|it| it.status.as_ref()?.backup.as_ref());
    let held: Vec<_> = stored.flat_map(|it| it.held.clone()).collect();
    if let Some(table) = table(&held) {
        note(&format!(
            "{table}These backups and their archive will be deleted once they are older than keepDays, which may be now."
        ));
        agree(yes).await?;
    } else {
        note("No backup is held.");
    }
    Ok(held.into_iter().map(|it| it.id).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn only_the_option_releases_and_it_covers_every_shard() {
        let shards = ["a", "b"].map(|id| {
            let time = "2027-01-01T03:00:00Z";
            let held = json!([{ "id": id, "time": time, "until": time, "lostKeys": 0 }]);
            let status = json!({ "backup": { "store": "s", "held": held } });
            serde_json::from_value(json!({ "metadata": {}, "spec": {}, "status": status })).unwrap()
        });
        assert!(to_release(&shards, false, true).await.unwrap().is_empty());
        assert_eq!(to_release(&shards, true, true).await.unwrap(), ["a", "b"]);
    }
}
