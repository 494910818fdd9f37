//! Reads from the node's connection tracking table which pod is behind a connection to a Service.

use std::{collections::BTreeMap, io, net::SocketAddr};

use netlink_packet_core::NLM_F_DUMP;
use netlink_packet_netfilter::{
    NetfilterHeader, NetfilterMessage, NetfilterMessageInner, NetfilterProtoFamily,
    conntrack::{ConntrackAttribute, ConntrackMessage, IPTuple, ProtoTuple, Protocol, Tuple},
};
use netlink_sys::protocols::NETLINK_NETFILTER;

use super::netlink;

/// The actual server of each connection, keyed by the client's address and the address that it dialled.
pub(crate) type Translations = BTreeMap<(SocketAddr, SocketAddr), SocketAddr>;

/// The tracked TCP connections for which `is_relevant(dialled, server)` holds.
pub(crate) fn select(
    is_relevant: impl Fn(SocketAddr, SocketAddr) -> bool,
) -> io::Result<Translations> {
    let header = NetfilterHeader::new(NetfilterProtoFamily::Unspec, 0, 0);
    let request = NetfilterMessage::new(header, ConntrackMessage::Get(Vec::new()));
    let mut translations = Translations::new();
    netlink::request(NETLINK_NETFILTER, NLM_F_DUMP, request, |reply| {
        translations.extend(
            translation(&reply).filter(|((_, dialled), server)| is_relevant(*dialled, *server)),
        );
    })?;
    Ok(translations)
}

fn translation(entry: &NetfilterMessage) -> Option<((SocketAddr, SocketAddr), SocketAddr)> {
    let NetfilterMessageInner::Conntrack(ConntrackMessage::New(attributes)) = &entry.inner else {
        return None;
    };
    let (mut original, mut reply) = (None, None);
    for attribute in attributes {
        if let ConntrackAttribute::CtaTupleOrig(tuple) = attribute {
            original = tcp_ends(tuple);
        } else if let ConntrackAttribute::CtaTupleReply(tuple) = attribute {
            reply = tcp_ends(tuple);
        }
    }
    Some((original?, reply?.0))
}

/// The source and the destination of one direction.
fn tcp_ends(tuple: &[Tuple]) -> Option<(SocketAddr, SocketAddr)> {
    let [Tuple::Ip(addresses), Tuple::Proto(ports), ..] = tuple else {
        return None;
    };
    let (
        [
            IPTuple::SourceAddress(source),
            IPTuple::DestinationAddress(destination),
        ],
        [
            ProtoTuple::Protocol(Protocol::Tcp),
            ProtoTuple::SourcePort(source_port),
            ProtoTuple::DestinationPort(destination_port),
        ],
    ) = (addresses.as_slice(), ports.as_slice())
    else {
        return None;
    };
    let destination = SocketAddr::new(*destination, *destination_port);
    Some((SocketAddr::new(*source, *source_port), destination))
}
