//! The command `status`: one group in detail, or a list of groups.

use jiff::Timestamp;

use super::{
    arguments::StatusArguments,
    groups,
    screen::{Overview, sharded},
};
use crate::plugin::{
    cluster::{
        Cluster,
        capacity::{Capacity, Pages},
        group::Group,
    },
    output::{say, terminal, written},
};

pub(super) async fn run(cluster: &Cluster, arguments: &StatusArguments) -> anyhow::Result<()> {
    let group = match arguments.name.as_deref() {
        None if arguments.all_namespaces => None,
        None => Box::pin(Group::only(cluster)).await?,
        name => Some(Box::pin(Group::resolve(cluster, name)).await?),
    };
    let Some(group) = group else {
        return Box::pin(groups::run(
            cluster,
            arguments.all_namespaces,
            arguments.output,
        ))
        .await;
    };
    let pipelines = group.pipelines(cluster).await?;
    let pages = Box::pin(Pages::read(&cluster.client, &cluster.namespace, &pipelines)).await;
    say(&match &group {
        Group::Pipeline(pipeline) => {
            let mut overview = Overview::of(pipeline, &cluster.pods(&group.name()).await?);
            overview.memory = Capacity::of(pipeline, &pages);
            match arguments.output {
                Some(format) => written(&overview, format)?,
                None => terminal::coloured(overview.text(Timestamp::now()), overview.phase),
            }
        }
        Group::Sharded(parent) => {
            let overview =
                sharded::Overview::of(parent, &pipelines).with_memory(&pipelines, &pages);
            match arguments.output {
                Some(format) => written(&overview, format)?,
                None => terminal::coloured(overview.text(), overview.colour()),
            }
        }
    })
}
