//! `kubectl pipeline import`: reads a file or asks a running deployment, and prints the result.

use std::{path::Path, process::ExitCode};

use anyhow::{Context as _, ensure};
use jiff::Timestamp;
use kube::api::ObjectMeta;

use super::arguments::source::{ImportArguments, Output};
use crate::plugin::{
    cluster::{Cluster, group::Group},
    output::{progress::note, say},
    source::{
        choices::Hints,
        import::{self, Import, Request, Running, default_name},
        manifest,
        survey::{self, Survey},
    },
};

/// The exit code of an import that could not keep everything. Wrong arguments end with 2.
const SOMETHING_LEFT_OUT: u8 = 3;

/// Only a Service needs the `cluster`.
pub(super) async fn run(
    cluster: impl Future<Output = anyhow::Result<Cluster>>,
    arguments: &ImportArguments,
) -> anyhow::Result<ExitCode> {
    let source = arguments.source.as_deref();
    let service = source.and_then(Path::to_str).and_then(survey::service_name);
    let request = Request {
        name: (arguments.name.as_deref()).unwrap_or_else(|| service.map_or("redis", default_name)),
        follow: arguments.follow,
        shards: arguments.shards,
        one_pod: arguments.one_pod,
        memory: arguments.choices.memory,
        image: arguments.choices.image.as_deref(),
    };
    let import = if let Some(service) = service {
        Box::pin(from_service(&cluster.await?, service, arguments, request)).await?
    } else {
        let choices = &arguments.choices;
        ensure!(
            arguments.config.is_none()
                && choices.without_users.is_empty()
                && choices.hints == Hints::default(),
            "--config, --secret, --user and --without-user describe a running source; name it as service/NAME"
        );
        import::run(&manifest::read_text(source)?, request)?
    };
    say(&match arguments.output {
        Output::Manifest => import.yaml()?,
        Output::Values => import.values()?,
    })?;
    for line in import.notes.iter().map(String::as_str).chain(import.hint) {
        note(line);
    }
    if import.omitted.is_empty() {
        return Ok(ExitCode::SUCCESS);
    }
    note("Review these settings:");
    for omission in &import.omitted {
        note(&format!("  {omission}"));
    }
    Ok(ExitCode::from(SOMETHING_LEFT_OUT))
}

async fn from_service(
    cluster: &Cluster,
    name: &str,
    arguments: &ImportArguments,
    request: Request<'_>,
) -> anyhow::Result<Import> {
    let service = survey::service(cluster, name).await?;
    if let Some(group) = survey::group_of(&service) {
        ensure!(
            !request.follow && request.shards.is_none(),
            "service/{name} leads to the group {group}; to move that into shards, pass its manifest: \
             kubectl get pipeline {group} -o yaml | kubectl pipeline import --shards 3 --name NAME --follow"
        );
        let found = Box::pin(Group::find(cluster, group)).await?;
        return Ok(as_it_is(found.with_context(|| {
            format!("the group {group} of service/{name} is gone")
        })?));
    }
    let config = arguments.config.as_deref();
    let config = config.map(|it| manifest::read_text(Some(it))).transpose()?;
    let survey = Box::pin(Survey::of(cluster, &service, &arguments.choices.hints)).await?;
    let source = Running {
        survey: &survey,
        choices: &arguments.choices,
        config: config.as_deref(),
        now: Timestamp::now(),
    };
    let (mut import, needs) = import::from_running(source, request)?;
    import.notes.insert(0, survey.summary());
    for secret in needs.secrets {
        let why = format!(
            "create it with {}; migrate does that for you",
            secret.description
        );
        import.omit(format!("Secret/{}", secret.name), why);
    }
    for obstacle in needs.obstacles {
        import.omit(format!("service/{name}"), obstacle);
    }
    Ok(import)
}

/// A group that has taken the Service over, for the user's repository.
fn as_it_is(group: Group) -> Import {
    let bare = |it: &ObjectMeta| ObjectMeta {
        name: it.name.clone(),
        namespace: it.namespace.clone(),
        ..ObjectMeta::default()
    };
    let stored = group.as_pipeline();
    let has_class = stored.status.iter().any(|it| it.class.is_some());
    let mut import = Import {
        written: has_class.then(|| stored.spec.as_written()),
        ..Import::default()
    };
    import.notes.push(format!(
        "The Service leads to the group {}, which is printed as it is.",
        group.name()
    ));
    match group {
        Group::Pipeline(mut it) => {
            (it.metadata, it.status) = (bare(&it.metadata), None);
            import.pipelines.push(*it);
        }
        Group::Sharded(mut it) => {
            (it.metadata, it.status) = (bare(&it.metadata), None);
            import.clusters.push(*it);
        }
    }
    import
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{api::Pipeline, kubernetes::decode::Decode as _};

    #[test]
    fn a_group_with_a_class_is_printed_without_the_built_in_number_of_pods() {
        let object = json!({ "metadata": { "name": "shop" }, "spec": {}, "status": { "class": { "name": "preview" } } });
        let import = as_it_is(Group::Pipeline(
            Pipeline::decode_value(&object).unwrap().into(),
        ));
        assert!(!import.yaml().unwrap().contains("replicas"));
        assert!(import.values().is_err());
    }
}
