//! Ports and loopback addresses for tests that run in parallel.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU32, Ordering};

use socket2::{Domain, Socket, Type};

/// The ports lie below the ephemeral range, so that no outgoing connection takes one while its server restarts.
const LOWEST_PORT: u32 = 12_000;
const PORTS: u32 = 20_000;
/// Each process has a block of this many addresses in 127.0.0.0/8.
const BLOCK: u32 = 1_024;
const BLOCKS: u32 = 16_000;

/// This port on 127.0.0.1.
pub fn local(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

/// An unused port on 127.0.0.1, different at each call.
pub fn free_port() -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let is_free = |port: &u16| {
        // The probe does not listen, so it blocks no server even if a child that is being spawned still holds it.
        let probe = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        probe.set_reuse_address(true).unwrap();
        probe.bind(&local(*port).into()).is_ok()
    };
    let mut candidates = (0..PORTS).map(|_| {
        let turn = std::process::id() * 307 + NEXT.fetch_add(1, Ordering::Relaxed);
        u16::try_from(LOWEST_PORT + turn % PORTS).unwrap()
    });
    candidates.find(is_free).expect("a port is free")
}

/// A loopback address that no other test uses, so that its server can listen on the standard ports.
pub fn unique_ip() -> Ipv4Addr {
    static NEXT: AtomicU32 = AtomicU32::new(1);
    let host = NEXT.fetch_add(1, Ordering::Relaxed);
    assert!(host < BLOCK, "this process has used all its addresses");
    let first = Ipv4Addr::new(127, 1, 0, 0).to_bits();
    Ipv4Addr::from_bits(first + std::process::id() % BLOCKS * BLOCK + host)
}
