//! `pipeline-mover link` between real servers and Sentinels on loopback. Needs `redis-server` on `PATH`.

#![cfg(test)]

mod access;
mod benchmark;
mod cluster;
mod fence;
mod fixture;
mod following;
mod guard;
mod logins;
mod translation;
