//! A store in layout version 1 must stay readable. Never regenerate the fixture: add one for a new version.
//!
//! Redis 7.0 wrote it. It has a backup with `a` in the list `steps`, then `RPUSH steps b`, a failover, `RPUSH steps c`,
//! `FLUSHALL` and `RPUSH steps d`.

use jiff::SignedDuration;
use pipeline_mover_api::restore::Target;

use crate::bed::Bed;

#[test]
fn layout_version_1_is_listed_and_restored() {
    let mut bed = Bed::new("");
    bed.config.store.url = format!(
        "file://{}/tests/fixtures/store-v1",
        env!("CARGO_MANIFEST_DIR")
    );
    let catalogue = bed.catalogue();
    assert_eq!(catalogue.owner.unwrap().name, "shop");
    assert_eq!((catalogue.backups.len(), catalogue.ranges.len()), (1, 1));
    for (target, expected) in [
        (Target::LatestBackup, "a"),
        (
            Target::Time(catalogue.flushes[0].time - SignedDuration::from_millis(1)),
            "abc",
        ),
        (Target::BeforeLastFlush, "abc"),
        (Target::LatestTime, "d"),
    ] {
        let steps: Vec<String> = bed.restore(target).query("LRANGE steps 0 -1").unwrap();
        assert_eq!(steps.concat(), expected);
    }
}
