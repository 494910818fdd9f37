//! The processes of a group: its data servers and its Dukes, each at an address of its own on loopback.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    process::Stdio,
};

use anyhow::{Context, Result};
use pipeline_operator::api::{DUKE_PORT, REDIS_PORT};
use tokio::process::{Child, Command};

use super::protection::{PASSWORD, Protection, write};
use crate::place;

const SERVER: &str = "redis-server";

/// A data server.
#[derive(Debug)]
pub(super) struct Server {
    /// By its plain port, as the Dukes know it, also when it listens at another one.
    pub(super) address: SocketAddr,
    pub(super) child: Child,
    folder: PathBuf,
}

impl Server {
    pub(super) fn start(ip: Ipv4Addr, folder: &Path, protection: &Protection) -> Result<Self> {
        let folder = place::folder(folder.join(format!("server-{ip}")))?;
        let home = folder.display();
        let login = protection.login();
        let users = format!(
            "user default on {login} ~* &* +@all -replicaof -slaveof -failover -shutdown -debug -acl\n\
             user duke on >{PASSWORD} resetkeys resetchannels -@all +ping +info +multi +exec +replicaof \
             +client|setname +client|kill +client|pause +client|unpause\n\
             user replica on >{PASSWORD} resetkeys resetchannels -@all +ping +psync +replconf\n\
             user operator on >{PASSWORD} ~* &* +@all\n"
        );
        let conf = format!(
            "{}bind {ip}\ndir {home}\nreplicaof 127.0.0.1 1\naclfile {home}/users.acl\n\
             masteruser replica\nmasterauth {PASSWORD}\nrepl-diskless-sync yes\nrepl-diskless-sync-delay 0\n\
             repl-ping-replica-period 1\nsave \"\"\n",
            protection.server_conf()
        );
        write(&folder.join("users.acl"), &users)?;
        write(&folder.join("redis.conf"), &conf)?;
        Ok(Self {
            address: SocketAddr::from((ip, REDIS_PORT)),
            child: spawn_server(&folder)?,
            folder,
        })
    }

    /// Starts it again after it has ended.
    pub(super) fn restart(&mut self) -> Result<()> {
        self.child = spawn_server(&self.folder)?;
        Ok(())
    }
}

/// A Duke.
#[derive(Debug)]
pub(super) struct Duke {
    pub(super) address: SocketAddr,
    pub(super) child: Child,
}

impl Duke {
    pub(super) fn start(
        ip: Ipv4Addr,
        folder: &Path,
        program: &Path,
        protection: &Protection,
    ) -> Result<Self> {
        let folder = place::folder(folder.join(format!("duke-{ip}")))?;
        let home = folder.display();
        let users = place::folder(folder.join("users"))?;
        for user in ["duke", "operator", "peer"] {
            write(&users.join(user), PASSWORD)?;
        }
        let conf = format!(
            "port {DUKE_PORT}\nbind {ip}\ndir {home}\nduke group mymaster\nduke state {home}/duke.state\n\
             duke users {home}/users\n\
             sentinel down-after-milliseconds mymaster 1000\nsentinel failover-timeout mymaster 10000\n\
             sentinel parallel-syncs mymaster 1\n{}",
            protection.duke_conf()
        );
        let path = folder.join("duke.conf");
        write(&path, &conf)?;
        let arguments = [
            "--sentinel".to_owned(),
            "announce-ip".to_owned(),
            ip.to_string(),
        ];
        Ok(Self {
            address: SocketAddr::from((ip, DUKE_PORT)),
            child: spawn(program, &path, &arguments, &folder.join("log"))?,
        })
    }
}

fn spawn_server(folder: &Path) -> Result<Child> {
    spawn(
        Path::new(SERVER),
        &folder.join("redis.conf"),
        &[],
        &folder.join("log"),
    )
}

/// Starts a program that ends with this one.
fn spawn(program: &Path, conf: &Path, arguments: &[String], log: &Path) -> Result<Child> {
    let log = fs::File::options()
        .create(true)
        .append(true)
        .open(log)
        .with_context(|| format!("opening {}", log.display()))?;
    Command::new("setpriv")
        .args(["--pdeathsig", "KILL"])
        .arg(program)
        .arg(conf)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(log.try_clone().context("sharing the log")?)
        .stderr(log)
        .kill_on_drop(true)
        .spawn()
        .with_context(|| format!("starting {}", program.display()))
}
