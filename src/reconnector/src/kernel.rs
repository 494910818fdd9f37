//! The Linux kernel facilities that the reconnector uses, and a self-test that this kernel and these privileges provide them.

pub(crate) mod conntrack;
pub(crate) mod namespace;
mod netlink;
pub(crate) mod probe;
pub(crate) mod sockets;

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
};

use anyhow::{Context as _, Result, ensure};
use socket2::{Domain, Socket, Type};

use self::namespace::Namespace;

/// Uses each facility once. An error names the missing capability or kernel option.
pub(crate) fn prove() -> Result<()> {
    Namespace::of_node()?
        .run(|| Ok(()))
        .context("cannot enter a network namespace, which needs root with CAP_SYS_ADMIN")?;
    abort_own_connection().context(
        "cannot abort a connection, which needs CAP_NET_ADMIN and a kernel with CONFIG_INET_DIAG_DESTROY",
    )?;
    // The table can be large and a failed test is repeated, so this comes last.
    conntrack::select(|_, _| false).map(drop).context(
        "cannot read the connection tracking table, which needs CAP_NET_ADMIN and a kernel with CONFIG_NF_CT_NETLINK",
    )
}

fn abort_own_connection() -> Result<()> {
    let (socket, address) = connect_to_itself()?;
    let found = sockets::list()?.into_iter().find(|it| it.local == address);
    found.context("the kernel does not list it")?.abort()?;
    let error = socket.take_error()?.map(|it| it.kind());
    ensure!(
        error == Some(io::ErrorKind::ConnectionAborted),
        "it stayed open"
    );
    Ok(())
}

/// A TCP connection that needs no listening port.
fn connect_to_itself() -> io::Result<(Socket, SocketAddr)> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
    let address = socket.local_addr()?;
    socket.connect(&address)?;
    let address = address.as_socket().ok_or(io::ErrorKind::InvalidData)?;
    Ok((socket, address))
}
