//! The operator against real servers, which listen on loopback addresses of this process. Needs
//! `redis-server` on `PATH`.

mod data;
mod encryption;
mod login;
mod server;
mod users;
