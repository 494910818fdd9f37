//! Fields on their way from the template to the shards.

use serde_json::json;

use super::model::World;

#[test]
fn the_shards_follow_an_unknown_field_of_the_template_unless_it_is_invalid() {
    let mut world = World::ready(2);
    for (template, invalid, expected) in [
        (json!({ "later": { "a": 1 } }), None, json!({ "a": 1 })),
        (json!({ "later": { "b": 2 } }), None, json!({ "b": 2 })),
        (json!({}), Some("invalid".to_owned()), json!({ "b": 2 })),
        (json!({}), None, json!(null)),
    ] {
        let edited = World::new(&json!({ "template": template })).observed.parent;
        world.observed.parent.spec.template = edited.spec.template;
        world.observed.invalid = invalid;
        world.reconcile(usize::MAX);
        for index in 0..2 {
            let shard = json!(world.observed.shards[&index]);
            assert_eq!(shard["spec"]["later"], expected);
        }
        assert_eq!(world.plan().writes, []);
    }
}

#[test]
fn the_first_shard_gets_the_binding_template_only_for_bindings() {
    let entry = json!({ "user": "app", "secretName": "app" });
    for (bindings, expected) in [(json!([]), [0, 0]), (json!([entry]), [1, 0])] {
        let template =
            json!({ "binding": { "template": { "URL": "$(uri)" } }, "bindings": bindings });
        let edited = World::new(&json!({ "template": template })).observed.parent;
        let mut world = World::ready(2);
        world.observed.parent.spec.template = edited.spec.template;
        world.reconcile(usize::MAX);
        let keys = [0, 1].map(|index| world.observed.shards[&index].spec.binding.template.len());
        assert_eq!(keys, expected);
    }
}
