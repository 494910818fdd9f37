//! The operator against real servers, which listen on loopback addresses of this process. Needs
//! `redis-server` on `PATH`.

mod confinement;
mod data;
mod encryption;
mod login;
mod published;
mod refusals;
mod server;
mod users;
