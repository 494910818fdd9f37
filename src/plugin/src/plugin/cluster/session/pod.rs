//! Derives temporary mover pods from what the group already runs, so that they are admitted, scheduled and pulled like it. Pure.

use std::collections::BTreeMap;

use anyhow::Context as _;
use k8s_openapi::{
    api::{
        batch::v1::CronJob,
        core::v1::{
            Affinity, Container, EmptyDirVolumeSource, Pod, PodSpec, PodTemplateSpec,
            ResourceRequirements, Volume,
        },
    },
    apimachinery::pkg::{api::resource::Quantity, apis::meta::v1::ObjectMeta},
};
use kube::{Resource as _, ResourceExt as _};
use pipeline_mover_api::{
    CONFIG_ENV, Group, PROGRAM, Service, Store, backup,
    session::{Live, Server},
};

use crate::{
    api::{
        Pipeline, REDIS_PORT, REDIS_TLS_PORT, image,
        label::{self, Component},
        mover::{COMPONENT, TASK, Task, UNDO_TASK},
        quantity,
    },
    controller::resolve::{Defaults, resolve},
    render::{self, client::PASSWORD, server_config::USERS_FOLDER, tls, user::Identity},
};

/// Values of the task label. The operator ignores these pods, but moves no slots while one undoes writes in a shard.
pub(crate) const WRITES: &str = "writes";
pub(crate) const UNDO: &str = UNDO_TASK;
pub(crate) const LIST: &str = "list";
pub(crate) const MEMORY: &str = "memory";
pub(crate) const TOP: &str = "top";
const DRILL: &str = "drill";
/// The tasks that change nothing, so that several can run at once.
pub(super) const READERS: [&str; 3] = [WRITES, MEMORY, TOP];

const FOLDER: &str = "/scratch";
const PASSWORD_FOLDER: &str = "/etc/pipeline-client";
/// The container of a data pod that has the operator's image.
const INSTALLER: &str = "installer";
/// The mover's own memory in a scratch pod.
const MOVER_BYTES: u64 = 256 << 20;
/// The directives without which a server cannot load the group's data.
const DATA_DIRECTIVES: [&str; 3] = ["databases", "loadmodule", "proto-max-bulk-len"];
/// The prefixes of those that tune encodings, without which the data can need several times the memory.
const ENCODING_DIRECTIVES: [&str; 7] = [
    "hash-max-",
    "hll-",
    "list-compress-",
    "list-max-",
    "set-max-",
    "stream-node-",
    "zset-max-",
];

/// A pod that runs `pipeline-mover serve`.
pub(crate) struct Worker {
    pub(crate) pod: Pod,
    pub(crate) live: Live,
}

/// A worker that can also read the store and start a server.
pub(crate) struct StoreWorker {
    pub(crate) pod: Pod,
    pub(crate) live: Live,
    pub(crate) store: Store,
    pub(crate) server: Server,
}

/// A pod from a template. It belongs to the Pipeline, if that exists.
pub(crate) fn from_template(template: PodTemplateSpec, pipeline: &Pipeline, task: &str) -> Pod {
    let mut metadata = template.metadata.unwrap_or_default();
    metadata.generate_name = Some(format!("{task}-{}-", pipeline.name_any()));
    metadata.owner_references = pipeline.owner_ref(&()).map(|owner| vec![owner]);
    let labels = metadata.labels.get_or_insert_default();
    labels.insert(TASK.to_owned(), task.to_owned());
    let spec = template.spec.map(|spec| PodSpec {
        restart_policy: Some("Never".to_owned()),
        ..spec
    });
    Pod {
        metadata,
        spec,
        status: None,
    }
}

pub(crate) fn mover(pod: &mut Pod) -> anyhow::Result<&mut Container> {
    let mut containers = pod.spec.iter_mut().flat_map(|spec| &mut spec.containers);
    let found = containers.find(|it| it.name == COMPONENT);
    found.context("the pod template has no mover container")
}

fn container<'a>(pod: &'a Pod, name: &str) -> Option<&'a Container> {
    let spec = pod.spec.as_ref()?;
    let mut all = spec
        .containers
        .iter()
        .chain(spec.init_containers.iter().flatten());
    all.find(|it| it.name == name)
}

fn command(pod: &Pod, verb: &str) -> anyhow::Result<Vec<String>> {
    let program = container(pod, COMPONENT).and_then(|it| it.command.as_ref()?.first());
    let program = program.context("the mover container has no command")?;
    Ok([program, verb, FOLDER].map(str::to_owned).into())
}

/// What `kubectl exec` runs to reach a worker.
pub(super) fn connect_command(pod: &Pod) -> anyhow::Result<Vec<String>> {
    command(pod, "connect")
}

fn mount(pod: &mut Pod, volume: Volume, path: &str, read_only: bool) -> anyhow::Result<()> {
    let mounts = mover(pod)?.volume_mounts.get_or_insert_default();
    mounts.push(render::pod::mount(&volume.name, path, read_only));
    let spec = pod.spec.get_or_insert_default();
    spec.volumes.get_or_insert_default().push(volume);
    Ok(())
}

/// Makes a pod serve a request. Only one that `logs_in` gets the clients' password.
fn serving(
    mut pod: Pod,
    pipeline: &Pipeline,
    group: Group,
    logs_in: bool,
) -> anyhow::Result<Worker> {
    mover(&mut pod)?.command = Some(command(&pod, "serve")?);
    let folder = render::pod::empty_volume("scratch", EmptyDirVolumeSource::default());
    mount(&mut pod, folder, FOLDER, false)?;
    let mut live = Live {
        master: Service {
            host: pipeline.names().data(),
            port: REDIS_PORT,
            tls_port: REDIS_TLS_PORT,
        },
        group,
        password_files: Vec::new(),
    };
    if let Some(auth) = pipeline.spec.auth.as_ref().filter(|_| logs_in) {
        let (secret, keys) = match &auth.secret {
            Some(own) => (
                own.name.clone(),
                own.keys.iter().map(String::as_str).collect(),
            ),
            None => (pipeline.names().auth_secret(), vec![PASSWORD]),
        };
        let files = keys
            .iter()
            .map(|key| format!("{PASSWORD_FOLDER}/{key}").into());
        live.password_files = files.collect();
        let volume = render::pod::secret_volume("client-password", secret, &keys);
        mount(&mut pod, volume, PASSWORD_FOLDER, true)?;
    }
    Ok(Worker { pod, live })
}

/// The writer of a drill.
pub(crate) fn drill(
    pipeline: &Pipeline,
    master: &Pod,
    image: Option<&str>,
) -> anyhow::Result<Worker> {
    let group = Group {
        password_file: None,
        tls_folder: Some(tls::FOLDER.into()),
    };
    serving(
        like_data_pod(pipeline, master, image, DRILL)?,
        pipeline,
        group,
        true,
    )
}

/// The pod of `memory` or `top`, which logs in as a replica. Only `top` also logs in as a client.
pub(crate) fn inspector(
    pipeline: &Pipeline,
    data: &Pod,
    image: Option<&str>,
    task: &str,
) -> anyhow::Result<Worker> {
    let mut pod = like_data_pod(pipeline, data, image, task)?;
    let key = Identity::Replica.key();
    let users = render::pod::secret_volume("users", pipeline.names().users_secret(), &[key]);
    mount(&mut pod, users, USERS_FOLDER, true)?;
    let group = Group {
        password_file: Some(format!("{USERS_FOLDER}/{key}").into()),
        tls_folder: Some(tls::FOLDER.into()),
    };
    serving(pod, pipeline, group, task == TOP)
}

/// The operator's image, under the constraints of a data pod.
pub(crate) fn like_data_pod(
    pipeline: &Pipeline,
    master: &Pod,
    image: Option<&str>,
    task: &str,
) -> anyhow::Result<Pod> {
    let installer =
        container(master, INSTALLER).context("the master's pod has no installer container")?;
    let amounts = |cpu: &str| {
        let pairs = [("cpu", cpu), ("memory", "64Mi")];
        Some(BTreeMap::from(pairs.map(|(name, it)| {
            (name.to_owned(), Quantity(it.to_owned()))
        })))
    };
    let writer = Container {
        name: COMPONENT.to_owned(),
        command: Some(vec![format!("/{PROGRAM}")]),
        image: image.map(str::to_owned).or_else(|| installer.image.clone()),
        image_pull_policy: installer.image_pull_policy.clone(),
        // A quota can require limits. Throttling would count as a write gap.
        resources: Some(ResourceRequirements {
            requests: amounts("50m"),
            limits: amounts("500m"),
            claims: None,
        }),
        security_context: installer.security_context.clone(),
        termination_message_policy: installer.termination_message_policy.clone(),
        ..Container::default()
    };
    let data = master.spec.clone().unwrap_or_default();
    let inherited = &pipeline.spec.inherited_metadata;
    let mut labels = inherited.labels.clone();
    labels.extend(Task::Backup.labels(&pipeline.name_any()));
    labels.extend([label::pod_name(&pipeline.name_any())]);
    let template = PodTemplateSpec {
        metadata: Some(ObjectMeta {
            labels: Some(labels),
            annotations: Some(inherited.annotations.clone()),
            ..ObjectMeta::default()
        }),
        spec: Some(PodSpec {
            affinity: data.affinity.map(|it| Affinity {
                node_affinity: it.node_affinity,
                ..Affinity::default()
            }),
            automount_service_account_token: Some(false),
            containers: vec![writer],
            enable_service_links: Some(false),
            image_pull_secrets: data.image_pull_secrets,
            node_selector: data.node_selector,
            security_context: data.security_context,
            service_account_name: data.service_account_name,
            tolerations: data.tolerations,
            ..PodSpec::default()
        }),
    };
    let mut pod = from_template(template, pipeline, task);
    if let Some(volume) = data
        .volumes
        .into_iter()
        .flatten()
        .find(|it| it.name == tls::VOLUME)
    {
        mount(&mut pod, volume, tls::FOLDER, true)?;
    }
    Ok(pod)
}

/// A pod like a backup Job's, which has the server's image and the store's credentials. `data` is any data pod.
pub(crate) fn with_store(
    pipeline: &Pipeline,
    cron_job: &CronJob,
    data: Option<&Pod>,
    task: &str,
) -> anyhow::Result<StoreWorker> {
    let template = render::backup::job(cron_job)
        .spec
        .unwrap_or_default()
        .template;
    let mut pod = from_template(template, pipeline, task);
    let main = mover(&mut pod)?;
    let variable = main.env.iter().flatten().find(|it| it.name == CONFIG_ENV);
    let text = variable
        .and_then(|it| it.value.as_deref())
        .unwrap_or_default();
    let config: backup::Config =
        serde_json::from_str(text).context("reading the CronJob's configuration")?;
    let resolved = resolve(pipeline, &Defaults::default())?;
    let directives = resolved.data.custom.iter();
    let directives = directives.filter(|it| {
        let is_encoding = ENCODING_DIRECTIVES
            .iter()
            .any(|prefix| it.name.starts_with(prefix));
        is_encoding || DATA_DIRECTIVES.contains(&it.name.as_str())
    });
    let server = Server {
        program: image::server_program(main.image.as_deref().unwrap_or_default()).to_owned(),
        directives: directives.map(|it| it.line.clone()).collect(),
        module_folders: resolved
            .data
            .module_folders
            .iter()
            .map(Into::into)
            .collect(),
    };
    if let Some(data) = data {
        add_module_volumes(&mut pod, data, &server.directives)?;
    }
    let Worker { pod, live } = serving(pod, pipeline, config.group, !READERS.contains(&task))?;
    Ok(StoreWorker {
        pod,
        live,
        store: config.store,
        server,
    })
}

/// Copies the volumes from which a data pod loads modules, and the init containers that fill them.
fn add_module_volumes(pod: &mut Pod, data: &Pod, directives: &[String]) -> anyhow::Result<()> {
    let server = container(data, Component::Data.as_str());
    let mut mounts = server
        .and_then(|it| it.volume_mounts.clone())
        .unwrap_or_default();
    mounts.retain(|mount| {
        let mut paths = directives.iter().filter_map(|line| line.split_once('/'));
        paths.any(|(_, path)| format!("/{path}").starts_with(&mount.mount_path))
    });
    let is_needed = |name: &str| mounts.iter().any(|mount| mount.name == name);
    let (from, to) = (
        data.spec.clone().unwrap_or_default(),
        pod.spec.get_or_insert_default(),
    );
    let volumes = from
        .volumes
        .into_iter()
        .flatten()
        .filter(|it| is_needed(&it.name));
    to.volumes.get_or_insert_default().extend(volumes);
    for mut filler in from.init_containers.into_iter().flatten() {
        let own = filler.volume_mounts.get_or_insert_default();
        own.retain(|it| is_needed(&it.name));
        if !own.is_empty() {
            to.init_containers.get_or_insert_default().push(filler);
        }
    }
    mover(pod)?
        .volume_mounts
        .get_or_insert_default()
        .extend(mounts);
    Ok(())
}

impl StoreWorker {
    /// Gives the pod room for a copy of the data: `size`, or what a data pod has and the mover needs.
    pub(crate) fn reserve_memory(&mut self, data: &Pod, size: Option<&str>) -> anyhow::Result<()> {
        let parse = |text: &str| {
            let bytes = quantity::bytes(&Quantity(text.to_owned()));
            bytes.context("--scratch-memory must be a size such as 8Gi")
        };
        let size = size.map(parse).transpose()?;
        let server = container(data, Component::Data.as_str());
        let theirs = server
            .and_then(|it| it.resources.clone())
            .unwrap_or_default();
        let ours = mover(&mut self.pod)?.resources.get_or_insert_default();
        for (ours, theirs) in [
            (&mut ours.requests, theirs.requests),
            (&mut ours.limits, theirs.limits),
        ] {
            let usual = quantity::memory(theirs.as_ref()).map(|bytes| bytes + MOVER_BYTES);
            let ours = ours.get_or_insert_default();
            ours.remove("memory");
            ours.extend(
                size.or(usual)
                    .map(|bytes| ("memory".to_owned(), Quantity(bytes.to_string()))),
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::api::label;

    fn pipeline() -> Pipeline {
        let spec = json!({
            "auth": { "secret": { "name": "logins", "keys": ["new", "old"] } },
            "pipeline": {
                "config": { "databases": 64, "set-max-intset-entries": 9, "maxmemory": "1gb" },
                "modules": { "load": [{ "path": "/modules/json.so" }] },
            },
        });
        serde_json::from_value(json!({ "metadata": { "name": "shop", "uid": "1" }, "spec": spec }))
            .unwrap()
    }

    fn master() -> Pod {
        let mounts = json!([{ "name": "data", "mountPath": "/data" }, { "name": "modules", "mountPath": "/modules" }]);
        let pod = json!({ "metadata": {}, "spec": {
            "nodeName": "one", "securityContext": { "runAsNonRoot": true },
            "initContainers": [{ "name": "fetch", "volumeMounts": mounts }, { "name": "tune" }],
            "containers": [
                { "name": "installer", "image": "mirror/operator:1", "securityContext": { "allowPrivilegeEscalation": false } },
                { "name": "pipeline", "volumeMounts": mounts, "resources": { "limits": { "memory": "1Gi" } } },
            ],
            "volumes": [{ "name": "data" }, { "name": "modules" }, { "name": "tls" }, { "name": "users" }],
        } });
        serde_json::from_value(pod).unwrap()
    }

    fn names(list: &Value) -> Vec<&str> {
        let all = list.as_array().unwrap().iter();
        all.map(|it| it["name"].as_str().unwrap()).collect()
    }

    #[test]
    fn a_drill_runs_the_groups_image_with_only_the_clients_credentials() {
        let Worker { pod, live } = drill(&pipeline(), &master(), None).unwrap();
        assert_eq!(
            pod.labels()[label::PIPELINE],
            "shop",
            "network policies admit this label"
        );
        assert_eq!(Task::of(pod.labels()), None);
        assert_eq!(live.password_files.len(), 2);
        assert_eq!(
            connect_command(&pod).unwrap(),
            ["/pipeline-mover", "connect", FOLDER]
        );
        let spec = json!(pod.spec);
        assert_eq!(
            names(&spec["volumes"]),
            ["tls", "scratch", "client-password"]
        );
        assert_eq!(spec["containers"][0]["image"], "mirror/operator:1");
        assert_eq!(spec["securityContext"]["runAsNonRoot"], true);
        assert!(spec["nodeName"].is_null());
    }

    #[test]
    fn only_top_gets_the_clients_password_in_addition_to_the_replicas() {
        let volumes = |task| {
            let worker = inspector(&pipeline(), &master(), None, task).unwrap();
            let spec = json!(worker.pod.spec);
            assert_eq!(
                spec["volumes"][1]["secret"]["items"],
                json!([{ "key": "replica", "path": "replica" }])
            );
            names(&spec["volumes"]).join(" ")
        };
        assert_eq!(volumes(MEMORY), "tls users scratch");
        assert_eq!(volumes(TOP), "tls users scratch client-password");
    }

    #[test]
    fn a_scratch_server_gets_the_groups_modules_and_memory() {
        let service = json!({ "host": "h", "port": 1, "tlsPort": 2 });
        let owner = json!({ "namespace": "n", "name": "shop", "uid": "1" });
        let config = json!({ "store": { "url": "s3://b" }, "owner": owner, "replicas": service, "keepDays": 1 });
        let main = json!({
            "name": COMPONENT, "image": "valkey:9", "command": ["/launch/pipeline-mover", "backup"],
            "env": [{ "name": CONFIG_ENV, "value": config.to_string() }], "resources": { "limits": { "memory": "64Mi" } },
        });
        let template = json!({ "spec": { "template": { "spec": { "containers": [main] } } } });
        let cron_job =
            json!({ "metadata": {}, "spec": { "schedule": "", "jobTemplate": template } });
        let cron_job = serde_json::from_value(cron_job).unwrap();
        let mut worker = with_store(&pipeline(), &cron_job, Some(&master()), UNDO).unwrap();
        worker.reserve_memory(&master(), None).unwrap();
        assert_eq!(
            (&*worker.server.program, worker.server.directives.len()),
            ("valkey-server", 3)
        );
        let spec = json!(worker.pod.spec);
        assert_eq!(
            names(&spec["volumes"]),
            ["modules", "scratch", "client-password"]
        );
        assert_eq!(names(&spec["initContainers"]), ["fetch"]);
        assert_eq!(
            spec["containers"][0]["resources"]["limits"]["memory"],
            (1280_u64 << 20).to_string()
        );
        assert!(worker.reserve_memory(&master(), Some("8GB")).is_err());
        let reader = with_store(&pipeline(), &cron_job, None, WRITES).unwrap();
        assert_eq!(names(&json!(reader.pod.spec)["volumes"]), ["scratch"]);
    }
}
