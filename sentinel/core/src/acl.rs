//! Redis access control lists: the commands that a sentinel has, and the rules that permit a user to run them.
//!
//! This module knows neither the configuration nor the clients. The `sentinel.conf` parser uses it to validate `user`
//! lines, and standalone mode uses it to enforce them.

pub(crate) mod catalogue;
mod selector;
mod user;

pub(crate) use self::{
    selector::Selector,
    user::{User, merged},
};
