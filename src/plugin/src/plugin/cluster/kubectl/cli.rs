//! Builds the `kubectl exec` arguments that start a logged-in client in the master's pod. Pure.
//!
//! The password must not appear in a process list, locally or in the pod. A first `exec` therefore writes it from standard input
//! to a file in the pod's `/dev/shm` that only the server's user can read. A second one moves it into the client's environment,
//! and deletes the file before the client starts. If a command is interrupted between the two, a later one deletes its file.

use anyhow::{Context as _, bail};
use k8s_openapi::{
    ByteString,
    api::core::v1::{Pod, Secret},
};

use crate::{
    api::{REDIS_TLS_PORT, image, label::Component},
    render::tls,
};

/// Deletes password files that are older than a minute, and writes standard input to a new one.
const DEPOSIT: &str = "umask 077; find /dev/shm -name 'pipeline-cli.*' -mmin +1 -delete 2>/dev/null; \
                       set -C; cat >\"$1\"";

/// Starts a program with the password from the file in the first argument.
const WITH_PASSWORD: &str = "file=$1; shift; REDISCLI_AUTH=$(cat \"$file\"); rm -f \"$file\"; \
                             export REDISCLI_AUTH; exec \"$@\"";

/// How clients log in, according to the binding Secret.
#[derive(Clone, Default, Eq, PartialEq)]
pub(crate) struct Login {
    user: Option<String>,
    password: Option<Vec<u8>>,
    is_encrypted: bool,
    /// Whether the client has to follow redirections to other shards.
    pub(crate) is_sharded: bool,
}

impl Login {
    /// Reads the Secret.
    ///
    /// # Errors
    /// When its password cannot be handed to a client.
    pub(crate) fn read(secret: &Secret) -> anyhow::Result<Self> {
        let value = |key: &str| {
            let data = secret.data.as_ref()?;
            data.get(key).map(|ByteString(bytes)| bytes.clone())
        };
        let text = |key: &str| value(key).and_then(|bytes| String::from_utf8(bytes).ok());
        let password = value("password").filter(|it| !it.is_empty());
        if password.as_ref().is_some_and(|bytes| bytes.contains(&0)) {
            bail!(
                "the password contains a zero byte, which redis-cli cannot send; list another password first in spec.auth.secret.keys"
            );
        }
        Ok(Self {
            user: text("username").filter(|_| password.is_some()),
            password,
            is_encrypted: text("ssl").as_deref() == Some("true"),
            is_sharded: false,
        })
    }

    /// The password to write into the pod before the client starts.
    pub(crate) fn password(&self) -> Option<&[u8]> {
        self.password.as_deref()
    }
}

/// A new random path in the pod's `/dev/shm`.
pub(crate) fn new_file() -> String {
    format!("/dev/shm/pipeline-cli.{:016x}", rand::random::<u64>())
}

/// The master's pod, and the client that its image has.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Place {
    pod: String,
    program: &'static str,
}

impl Place {
    /// Reads the pod.
    ///
    /// # Errors
    /// When it has no data server.
    pub(crate) fn read(pod: &Pod) -> anyhow::Result<Self> {
        let name = pod.metadata.name.clone().unwrap_or_default();
        let mut containers = pod.spec.iter().flat_map(|spec| &spec.containers);
        let server = containers
            .find(|container| container.name == Component::Data.as_str())
            .with_context(|| format!("{name} has no data server"))?;
        let program = match image::server_program(server.image.as_deref().unwrap_or_default()) {
            "valkey-server" => "valkey-cli",
            _ => "redis-cli",
        };
        Ok(Self { pod: name, program })
    }

    fn exec(&self, options: Option<&str>) -> Vec<String> {
        let container = format!("--container={}", Component::Data.as_str());
        let words = ["exec", &self.pod, &container];
        let words = words.into_iter().chain(options).chain(["--"]);
        words.map(str::to_owned).collect()
    }

    /// The arguments that write standard input to a file in the pod.
    pub(crate) fn deposit(&self, file: &str) -> Vec<String> {
        let mut words = self.exec(Some("--stdin"));
        words.extend(["sh", "-c", DEPOSIT, "sh", file].map(str::to_owned));
        words
    }

    /// The arguments that kill a process in the server's container.
    pub(crate) fn kill(&self, process_id: u64) -> Vec<String> {
        let mut words = self.exec(None);
        words.extend(["sh", "-c", &format!("kill -KILL {process_id}")].map(str::to_owned));
        words
    }

    /// The arguments that start the client, followed by the user's own. `file` holds the password, if there is one.
    pub(crate) fn open(
        &self,
        login: &Login,
        file: Option<&str>,
        is_terminal: bool,
        added: &[String],
    ) -> Vec<String> {
        // A single command gets no standard input, or it would consume the rest of the calling script.
        let reads = added.first().is_none_or(|word| word.starts_with('-'));
        let mut words = self.exec(match (is_terminal, reads) {
            (true, _) => Some("-it"),
            (false, true) => Some("--stdin"),
            (false, false) => None,
        });
        if let Some(file) = file {
            words.extend(["sh", "-c", WITH_PASSWORD, "sh", file].map(str::to_owned));
        }
        words.push(self.program.to_owned());
        words.extend(login.is_sharded.then(|| "-c".to_owned()));
        if login.is_encrypted && login.is_sharded {
            // A redirection leads to another pod, which the socket cannot reach.
            words.extend([
                "--tls".to_owned(),
                "-p".to_owned(),
                REDIS_TLS_PORT.to_string(),
            ]);
            for (option, file) in [
                ("--cacert", tls::AUTHORITY),
                ("--cert", tls::CERTIFICATE),
                ("--key", tls::KEY),
            ] {
                words.extend([option.to_owned(), format!("{}/{file}", tls::FOLDER)]);
            }
        } else if login.is_encrypted {
            // The Unix socket needs no certificate, so it also works after that has expired.
            words.extend(["-s", tls::SOCKET].map(str::to_owned));
        }
        if let (Some(user), Some(_)) = (&login.user, file) {
            words.extend(["--user".to_owned(), user.clone()]);
        }
        words.extend(added.iter().cloned());
        words
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn secret(data: &[(&str, &str)]) -> Secret {
        let bytes = |(key, text): &(&str, &str)| ((*key).to_owned(), ByteString((*text).into()));
        Secret {
            data: Some(data.iter().map(bytes).collect()),
            ..Secret::default()
        }
    }

    fn place(image: &str) -> Place {
        let pod = json!({
            "metadata": { "name": "pipeline-oolong-1" },
            "spec": { "containers": [
                { "name": "agent", "image": "docker.io/valkey/agent" },
                { "name": "pipeline", "image": image },
            ] },
        });
        Place::read(&serde_json::from_value(pod).unwrap()).unwrap()
    }

    fn lines(words: &[String]) -> String {
        words.join("\n")
    }

    #[test]
    fn a_client_is_logged_in_without_a_password_on_any_command_line() {
        let login = Login::read(&secret(&[
            ("username", "default"),
            ("password", "canary"),
            ("ssl", "true"),
        ]));
        let (login, place) = (login.unwrap(), place("docker.io/library/redis:7.0"));
        assert_eq!(login.password(), Some(&b"canary"[..]));
        let file = "/dev/shm/pipeline-cli.abc";
        let opened = place.open(&login, Some(file), true, &[]);
        let all = [lines(&place.deposit(file)), lines(&opened)].join("\n\n");
        assert!(!all.contains("canary"), "{all}");
        insta::assert_snapshot!(all);
    }

    #[test]
    fn a_shards_client_follows_redirections_also_with_tls() {
        for (ssl, expected) in [
            ("false", "valkey-cli -c GET"),
            (
                "true",
                "valkey-cli -c --tls -p 6380 --cacert /etc/pipeline-tls/ca.crt",
            ),
        ] {
            let mut login = Login::read(&secret(&[("ssl", ssl)])).unwrap();
            login.is_sharded = true;
            let words = place("valkey:9.1").open(&login, None, false, &["GET".to_owned()]);
            assert!(words.join(" ").contains(expected), "{words:?}");
        }
    }

    #[test]
    fn an_open_group_needs_no_shell() {
        let login = Login::read(&secret(&[("ssl", "false")])).unwrap();
        let place = place("docker.io/valkey/valkey:8.1");
        let command = ["GET", "-it"].map(str::to_owned);
        let piped = ["--pipe".to_owned()];
        let all = [
            lines(&place.open(&login, None, false, &command)),
            lines(&place.open(&login, None, false, &piped)),
            lines(&place.open(&login, None, true, &command)),
        ];
        insta::assert_snapshot!(all.join("\n\n"));
    }

    #[test]
    fn an_empty_password_needs_no_login() {
        let login = Login::read(&secret(&[("username", "default"), ("password", "")]));
        assert!(login.unwrap() == Login::default());
    }

    #[test]
    fn a_password_that_no_client_takes_is_refused_with_a_remedy() {
        let refusal = Login::read(&secret(&[("password", "a\0b")])).err().unwrap();
        assert!(refusal.to_string().contains("zero byte"), "{refusal}");
    }

    /// What the shells in the pod do, done here.
    #[test]
    fn the_password_gets_to_the_client_and_stays_nowhere() {
        use std::{
            io::Write as _,
            process::{Command, Stdio},
        };
        let password = "two words, $HOME and 'quotes\"";
        let mut shell = Command::new("sh");
        let file = new_file();
        shell.args(["-c", DEPOSIT, "sh", &file]);
        let mut laid = shell.stdin(Stdio::piped()).spawn().unwrap();
        let mut stdin = laid.stdin.take().unwrap();
        stdin.write_all(password.as_bytes()).unwrap();
        drop(stdin);
        assert!(laid.wait().unwrap().success());
        assert!(std::path::Path::new(&file).exists(), "{file}");
        let mut client = Command::new("sh");
        client.args([
            "-c",
            WITH_PASSWORD,
            "sh",
            &file,
            "printenv",
            "REDISCLI_AUTH",
        ]);
        let said = client.output().unwrap();
        assert_eq!(
            String::from_utf8(said.stdout).unwrap(),
            format!("{password}\n")
        );
        assert!(!std::path::Path::new(&file).exists(), "{file}");
    }
}
