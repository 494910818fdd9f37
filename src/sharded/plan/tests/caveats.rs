//! What the status adds about a cluster that is `Ready`.

use super::model::World;

#[test]
fn a_fenced_cluster_reports_that_it_rejects_writes() {
    let mut world = World::ready(2);
    world.seen.parent.spec.template.read_only = true;
    world.reconcile(usize::MAX);
    world.settle();
    let reason = world.plan().status.phase_reason.unwrap();
    assert!(reason.contains("reject writes"), "{reason}");
}
