//! The group's passwords, and the operator's login to a server.

use pipeline_operator::{
    redis_client::Credentials,
    render::{Known, Passwords, RANDOM_BYTES, user::Identity},
};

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
