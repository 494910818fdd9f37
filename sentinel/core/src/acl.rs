//! Redis's access control lists: the commands a sentinel has, and the rules that say which of them a user may run.
//!
//! Knows no configuration and no client: the parser of sentinel.conf checks `user` lines by it, and open groups enforce them.

pub(crate) mod catalogue;
mod selector;
mod user;

pub(crate) use self::{
    selector::Selector,
    user::{User, merged},
};
