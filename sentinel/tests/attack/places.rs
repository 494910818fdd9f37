//! Strangers that take every place there is: the operator, other Dukes and agents get in all the same.

use std::collections::VecDeque;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};

use duke_testkit::managed::{OPERATOR_PASSWORD, connect_as_agent};
use duke_testkit::wire::Wire;
use socket2::{Domain, Socket, Type};

use crate::victim::{PATIENCE, Victim, wait_for};

/// Places for anybody.
const PLACES: usize = 20;
/// Connections a stranger keeps at a time: more than there are places of any kind.
const HELD: usize = 200;

/// Connects from an address that is not the group's; none if that was refused.
fn intrude(address: SocketAddr) -> Option<TcpStream> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    let own = SocketAddr::from((Ipv4Addr::new(127, 0, 0, 66), 0));
    socket.bind(&own.into()).unwrap();
    socket.connect(&address.into()).ok()?;
    Some(socket.into())
}

#[test]
fn strangers_cannot_use_up_the_places_of_the_group() {
    let duke = Victim::managed_duke("places", &format!("maxclients {PLACES}"));
    let address = duke.address();
    let mut held = VecDeque::new();
    let mut early = Wire::login(address, PATIENCE, "operator", OPERATOR_PASSWORD).unwrap();
    wait_for("strangers to have all places", || {
        let mut stranger = intrude(address).unwrap();
        let mut said = Vec::new();
        stranger.write_all(b"PING\r\n").unwrap();
        let mut first = [0];
        stranger.read_exact(&mut first).unwrap();
        if first == *b"+" {
            held.push_back(stranger);
            return false;
        }
        // It has to log in, and did not.
        stranger.read_to_end(&mut said).unwrap();
        assert_eq!(said, b"ERR max number of clients reached\r\n");
        true
    });
    assert!(held.len() < PLACES);
    let over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !over.load(Ordering::Relaxed) {
                held.extend(intrude(address));
                if held.len() > HELD {
                    // Never those that have a place of their own.
                    drop(held.remove(PLACES));
                }
            }
        });
        let mut friends = Vec::new();
        for round in 0..30 {
            let friend = if round % 2 == 0 {
                Wire::login(address, PATIENCE, "operator", OPERATOR_PASSWORD)
            } else {
                connect_as_agent(address)
            };
            let mut friend = friend.unwrap();
            friend.ask(&["PING"]).unwrap();
            friends.push(friend);
        }
        for friend in &mut friends {
            friend.ask(&["PING"]).unwrap();
        }
        early.ask(&["DUKE", "STATUS"]).unwrap();
        over.store(true, Ordering::Relaxed);
    });
    drop(held);
    wait_for("places to be free again", || duke.answers());
    crate::unharmed(&duke);
}
