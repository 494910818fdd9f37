//! What the tests with real servers share: a server that goes away with its test, and the operator's login to it.

use std::{fs, path::PathBuf, process::Child};

use pipeline_operator::{
    redis_client::Credentials,
    render::{Known, Passwords, RANDOM_BYTES, user::Identity},
};

/// A server that runs, and the folder with its files.
pub(crate) struct Running {
    pub(crate) folder: PathBuf,
    pub(crate) process: Child,
}

impl Drop for Running {
    fn drop(&mut self) {
        // Already gone is just as well.
        drop(self.process.kill());
        drop(self.process.wait());
        drop(fs::remove_dir_all(&self.folder));
    }
}

/// The passwords of the group's own users.
pub(crate) fn passwords() -> Passwords {
    Passwords::complete(Known::default(), &[7; RANDOM_BYTES])
}

/// The operator, without TLS.
pub(crate) fn operator() -> Credentials {
    let identity = Identity::Operator;
    Credentials {
        user: identity.key().to_owned(),
        password: passwords().of(identity).to_owned(),
        ..Credentials::default()
    }
}
