//! A master, its replica, a store, and the mover's subcommands configured for them.

pub(crate) mod mover;
pub(crate) mod process;
pub(crate) mod server;
pub(crate) mod service;

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use pipeline_mover_api::catalogue::{self, Backup, Catalogue};
use pipeline_mover_api::restore::Target;
use pipeline_mover_api::{Cause, Failure, Group, Owner, Store, archive, backup, restore};
use tempfile::TempDir;

use self::mover::{Archiver, Job, LOOPBACK, Restorer};
use self::{server::Server, service::Service};

pub(crate) struct Bed {
    pub(crate) master: Server,
    pub(crate) replica: Server,
    pub(crate) replicas: Service,
    pub(crate) config: backup::Config,
    folder: TempDir,
}

impl Bed {
    /// The servers hold 1,000 keys.
    pub(crate) fn new(directives: &str) -> Self {
        let folder = TempDir::new().unwrap();
        let path = folder.path();
        fs::create_dir(path.join("volume")).unwrap();
        symlink("volume", path.join("store")).unwrap();
        fs::write(path.join("password"), "secret").unwrap();
        let master = Server::start(directives);
        master.run("DEBUG POPULATE 1000");
        let replica = master.add_replica(directives);
        let replicas = Service::to(replica.port);
        let config = backup::Config {
            store: Store {
                url: format!("file://{}/store/shop", path.display()),
                ..Store::default()
            },
            owner: Owner {
                namespace: "default".into(),
                name: "shop".into(),
                uid: "1".into(),
            },
            group: Group {
                password_file: Some(path.join("password")),
                tls_folder: Some(path.join("tls")),
            },
            replicas: service::at(replicas.port),
            master: Some(service::at(master.port)),
            keep_days: 7,
            report_file: Some(mover::REPORT.into()),
            inherits: false,
            kept_data: None,
            shard_index: None,
            release: Vec::new(),
        };
        Self {
            master,
            replica,
            replicas,
            config,
            folder,
        }
    }

    /// Switches to a new prefix of the bucket that `cargo testbed mover` provides.
    pub(crate) fn use_bucket(&mut self) {
        let store =
            std::env::var("MOVER_TEST_STORE").expect("run this through `cargo testbed mover`");
        let store: Store = serde_json::from_str(&store).unwrap();
        self.config.store = Store {
            url: format!("{}/{}", store.url, rand::random::<u64>()),
            ..store
        };
    }

    /// The file of an object in the store.
    pub(crate) fn object(&self, key: &str) -> PathBuf {
        self.folder.path().join("volume/shop").join(key)
    }

    pub(crate) fn dump(&self, backup: &Backup) -> PathBuf {
        self.object(&format!("base/{}/dump.rdb", backup.id))
    }

    pub(crate) fn segments(&self) -> Vec<PathBuf> {
        let files = fs::read_dir(self.object("stream/000000000")).unwrap();
        let mut files: Vec<_> = files.map(|file| file.unwrap().path()).collect();
        files.sort();
        files
    }

    pub(crate) fn set_store_available(&self, available: bool) {
        let link = self.folder.path().join("link");
        symlink(if available { "volume" } else { "password" }, &link).unwrap();
        fs::rename(link, self.folder.path().join("store")).unwrap();
    }

    pub(crate) fn start_backup(&self) -> Job {
        Job::start(&self.config, "")
    }

    #[track_caller]
    pub(crate) fn back_up(&self) -> Backup {
        self.replica.catch_up(&self.master);
        let completed = self.start_backup().finish().unwrap();
        assert_eq!(completed.prune_failure, None);
        completed.backup
    }

    pub(crate) fn catalogue(&self) -> Catalogue {
        match mover::list(&self.config.store) {
            catalogue::Report::Listed(catalogue) => catalogue,
            catalogue::Report::Failed(failure) => panic!("{failure}"),
        }
    }

    pub(crate) fn start_archiver(&self, interval_millis: u64) -> Archiver {
        let config = archive::Config {
            master: None,
            ..mover::archive_config(self.config.clone(), interval_millis)
        };
        Archiver::start("archive", &config)
    }

    /// Starts an archiver and takes the backup that it requests.
    pub(crate) fn archive(&self) -> Archiver {
        let archiver = self.start_archiver(100);
        self.back_up_for(&archiver);
        archiver
    }

    pub(crate) fn back_up_for(&self, archiver: &Archiver) {
        archiver.wait("a backup is requested", |status| status.needs_backup_since);
        self.back_up();
        archiver.wait("the backup is noticed", |status| {
            status.needs_backup_since.is_none().then_some(())
        });
    }

    /// Promotes `successor`. The replica follows it.
    pub(crate) fn fail_over(&mut self, successor: Server) {
        self.master = successor;
        self.master.run("REPLICAOF NO ONE");
        self.replica.follow(self.master.port);
        self.replica.catch_up(&self.master);
    }

    pub(crate) fn start_restore(&self, target: Target) -> Restorer {
        let backup::Config { store, group, .. } = self.config.clone();
        Restorer::start(
            "restore",
            &restore::Config {
                store,
                target,
                group,
                listen: LOOPBACK,
                heir: None,
                shard: None,
            },
        )
    }

    /// A new master with the restored data.
    pub(crate) fn restore(&self, target: Target) -> Server {
        let server = Server::start("");
        self.start_restore(target).fill(&server);
        server.run("REPLICAOF NO ONE");
        server
    }

    #[track_caller]
    pub(crate) fn assert_restores_latest(&self) {
        assert_eq!(
            self.restore(Target::LatestTime).contents(),
            self.master.contents()
        );
    }

    /// Returns the server that tried.
    #[track_caller]
    pub(crate) fn assert_restore_fails(&self, target: Target, cause: Cause, text: &str) -> Server {
        let (restorer, server) = (self.start_restore(target), Server::start(""));
        server.follow(restorer.port());
        assert_failure(
            &restorer.wait("the restore fails", |status| status.failure),
            cause,
            text,
        );
        assert_eq!(restorer.status().end, None);
        server
    }
}

#[track_caller]
pub(crate) fn assert_failure(failure: &Failure, cause: Cause, text: &str) {
    assert!(
        failure.cause == cause && failure.message.contains(text),
        "{failure:?}"
    );
}
