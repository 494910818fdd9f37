//! The CEL rules at the root of a `ShardedPipeline`. Rules on single fields come with the template's schema.

use kube::core::{Message, Rule};

use super::NAME_MAX;
use crate::api::{
    rule,
    spec::{backup, external, follow},
};

const TEMPLATE: &str = "self.spec.template";

/// All rules.
pub(in crate::api) fn all() -> Vec<Rule> {
    let name_length = Rule::new(format!("self.metadata.name.size() <= {NAME_MAX}"))
        .field_path(".metadata.name")
        .message(Message::Message(format!(
            "metadata.name: must be at most {NAME_MAX} characters, because the names of the \
             shards include it"
        )));
    let own = [
        name_length,
        rule::name_shape(),
        rule::name_ending(),
        rule::shard::tls_is_fixed("spec.template"),
        Rule::new(format!("!has({TEMPLATE}.shard)"))
            .field_path(".spec.template.shard")
            .message("is set by the operator; remove it"),
        Rule::new(format!(
            "!has({TEMPLATE}.bootstrap) || has(oldSelf.spec.template.bootstrap)"
        ))
        .field_path(".spec.template.bootstrap")
        .message("can only be set at creation; restore into a new ShardedPipeline"),
        restore_stays(),
        external::auth_rule("spec.template"),
        external::tls_rule("spec.template"),
        external::ranges_rule("spec.template"),
    ];
    let inherited = [
        rule::password_or_none(),
        backup::store_or_class(),
        rule::storage::volumes_stay(),
        rule::storage::default_claim_is_fixed(),
        rule::storage::volumes_do_not_shrink(),
        rule::storage::hibernation(),
        rule::storage::hibernation_of_default_storage(),
        follow::standby_stays().message(
            "cannot be removed before promotion; set spec.template.standby.promote to WhenFenced \
             or Force first",
        ),
    ];
    own.into_iter()
        .chain(inherited.map(for_template))
        .chain(rule::shard::of_template(TEMPLATE))
        .collect()
}

/// Forbids removing the source of an unfinished restore, because the shards that have not begun would start empty.
fn restore_stays() -> Rule {
    Rule::new(format!(
        "!has(oldSelf.status) || !has(oldSelf.status.restore) || \
         oldSelf.status.restore.stage in ['Surveying', 'Done'] || has({TEMPLATE}.bootstrap) || \
         (!has(oldSelf.spec.template.bootstrap) && \
         {TEMPLATE}.?backup.?restoreWhenEmpty.orValue(false))"
    ))
    .field_path(".spec.template")
    .message(
        "the source of a restore cannot be removed while the shards hold a part of it; correct it, \
         or delete the ShardedPipeline and its PVCs",
    )
}

/// Rewrites a rule about a Pipeline's `spec` so that it applies to `spec.template`.
fn for_template(mut rule: Rule) -> Rule {
    for root in ["self", "oldSelf"] {
        let (from, to) = (format!("{root}.spec."), format!("{root}.spec.template."));
        rule.rule = rule.rule.replace(&from, &to);
    }
    rule.field_path = rule
        .field_path
        .map(|path| path.replacen(".spec.", ".spec.template.", 1));
    rule
}
