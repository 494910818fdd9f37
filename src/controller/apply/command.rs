//! Sends the commands for data servers, their agents and Dukes.

use std::net::SocketAddr;

use super::{Executor, cluster};
use crate::{
    api::access::CLIENT_USER,
    controller::{
        observe::{ANSWER_LIMIT, delay_stop, prepare_switchover},
        plan::step::{DukeCommand, ServerCommand},
    },
    redis_client::{Connection, Credentials, Error, duke, node},
    render::user::Identity,
};

impl Executor<'_> {
    pub(super) async fn command_server(
        &self,
        address: SocketAddr,
        user: &Credentials,
        command: &ServerCommand,
    ) -> Result<(), Error> {
        let limit = ANSWER_LIMIT;
        match command {
            ServerCommand::Cluster { verb, .. } => cluster::send(address, user, verb).await,
            ServerCommand::DelayStop { uses_tls } => {
                delay_stop(address, user, *uses_tls).await;
                Ok(())
            }
            ServerCommand::DeleteUser { name } => {
                node::delete_user(address, user, name, limit).await
            }
            ServerCommand::Promote { expected } => {
                node::promote(address, user, expected, limit).await
            }
            ServerCommand::Replicate {
                run_id,
                master,
                demotes,
            } => node::replicate(address, user, (run_id, *demotes), *master, limit).await,
            ServerCommand::ResetClientRights { rights } => {
                let rules = format!("clearselectors resetkeys resetchannels {rights}");
                node::set_user(address, user, CLIENT_USER, &rules, limit).await
            }
            ServerCommand::SetClientAccess {
                access,
                reads_config,
            } => node::set_client_access(address, user, access, *reads_config, limit).await,
            ServerCommand::SetNode {
                directive, value, ..
            } => {
                let set = |connection| node::set_config(connection, directive, value);
                self.connections.ask(address, user, limit, set).await
            }
            ServerCommand::SetTls { directives } => {
                let told = node::set_together(address, user, directives, limit).await;
                // The kubelet can take a minute to update the files. The command is repeated until the server accepts it.
                told.or_else(|error| error.answer().map(|_| ()).ok_or(error))
            }
            ServerCommand::SetUser {
                name,
                user: desired,
                ..
            } => node::set_user(address, user, name, &desired.rules(), limit).await,
            ServerCommand::TellPasswords { passwords } => {
                let known = Identity::AT_SERVERS.map(|who| (who.key(), passwords.access(who)));
                let of_shard = self.shard_user();
                let of_shard = of_shard
                    .as_deref()
                    .map(|it| (it, passwords.access(Identity::Replica)));
                let known: Vec<_> = of_shard.into_iter().chain(known).collect();
                let shown = passwords.of(Identity::Replica);
                node::set_own_users(address, user, &known, shown, limit).await
            }
        }
    }
}

pub(super) async fn duke(
    address: SocketAddr,
    user: &Credentials,
    command: &DukeCommand,
) -> Result<(), Error> {
    let limit = ANSWER_LIMIT;
    match command {
        DukeCommand::AssignSlots(spec) => {
            duke::slots::assign(&Connection::open(address, user, limit).await?, spec).await
        }
        DukeCommand::FailOver { from, to } => {
            prepare_switchover(*from, user).await;
            duke::hand_over(address, user, (*from, *to), limit).await
        }
        DukeCommand::SeedDuke {
            seed,
            quorum,
            members,
        } => duke::seed(address, user, *seed, (*quorum, members), limit).await,
        DukeCommand::SetDuke { option, value } => {
            duke::set(address, user, option, value, limit).await
        }
        DukeCommand::TellExternal { addresses } => {
            duke::tell_external(address, user, addresses, limit).await
        }
        DukeCommand::TellNodes { version, nodes } => {
            duke::tell_nodes(address, user, *version, nodes, limit).await
        }
        DukeCommand::TellRoster { roster } => duke::tell_roster(address, user, roster, limit).await,
    }
}
