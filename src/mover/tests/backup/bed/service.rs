//! A TCP proxy that stands in for a Service.

use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::{io, thread};

pub(crate) fn at(port: u16) -> pipeline_mover_api::Service {
    pipeline_mover_api::Service {
        host: Ipv4Addr::LOCALHOST.to_string(),
        port,
        tls_port: port,
    }
}

pub(crate) struct Service {
    pub(crate) port: u16,
    endpoint: Arc<Mutex<Option<u16>>>,
}

impl Service {
    pub(crate) fn to(endpoint: u16) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let service = Self {
            port: listener.local_addr().unwrap().port(),
            endpoint: Arc::new(Mutex::new(Some(endpoint))),
        };
        let endpoint = Arc::clone(&service.endpoint);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if let Some(port) = *endpoint.lock().unwrap()
                    && let Ok(server) = TcpStream::connect((Ipv4Addr::LOCALHOST, port))
                {
                    copy(client.try_clone().unwrap(), server.try_clone().unwrap());
                    copy(server, client);
                }
            }
        });
        service
    }

    /// Existing connections remain.
    pub(crate) fn select(&self, endpoint: Option<u16>) {
        *self.endpoint.lock().unwrap() = endpoint;
    }
}

fn copy(mut from: TcpStream, mut to: TcpStream) {
    thread::spawn(move || {
        io::copy(&mut from, &mut to).ok();
        to.shutdown(Shutdown::Both)
    });
}
