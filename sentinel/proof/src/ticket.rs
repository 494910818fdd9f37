//! Authenticates the operator's HTTP requests to an agent, where a single request leaves no room for a challenge.
//!
//! A ticket is an HMAC of the agent's address, keyed with the agents' password. A process that receives one after taking over that
//! address cannot use it at any other agent. An eavesdropper can replay a ticket, but has already seen the response. A ticket must
//! therefore never authorise a change.

use std::net::IpAddr;

use hmac::{Hmac, Mac as _};
use sha2::Sha256;

use crate::{keyed, read_proof, write_proof};

/// The prefix of each ticket in a query string.
const PARAMETER: &str = "ticket=";
/// The number of query parameters that are checked. Only two passwords are valid at a time.
const TICKETS_MAX: usize = 4;

/// A query string with one ticket per password for the agent at `host`: `ticket=…&ticket=…`.
#[must_use]
pub fn query(host: IpAddr, passwords: &[impl AsRef<str>]) -> String {
    let ticket = |password: &str| write_proof(mac(host, password).finalize().into_bytes().into());
    let tickets = passwords.iter().map(|it| ticket(it.as_ref()));
    let parameters: Vec<String> = tickets.map(|it| format!("{PARAMETER}{it}")).collect();
    parameters.join("&")
}

/// Whether a query string has a valid ticket for the agent at `host`. An empty password never matches.
#[must_use]
pub fn is_in(query: &str, host: IpAddr, passwords: &[impl AsRef<str>]) -> bool {
    let parameters = query.split('&').take(TICKETS_MAX);
    let mut tickets = parameters.filter_map(|it| read_proof(it.strip_prefix(PARAMETER)?));
    tickets.any(|ticket| {
        let mut known = passwords.iter().map(AsRef::as_ref);
        known.any(|it| !it.is_empty() && mac(host, it).verify_slice(&ticket).is_ok())
    })
}

/// The message of an [exchange](crate::Exchange) begins with a digit, so a ticket and a proof cannot be confused.
fn mac(host: IpAddr, password: &str) -> Hmac<Sha256> {
    keyed(password.as_bytes()).chain_update(format!("ticket for {host}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ticket_is_good_for_one_agent_that_knows_one_of_its_passwords() {
        let [here, there] = ["10.0.0.1", "10.0.0.2"].map(|host| host.parse().unwrap());
        let shown = query(here, &["next", "present"]);
        assert!(is_in(&shown, here, &["present", "former"]));
        assert!(!shown.contains("next") && !shown.contains("present"));
        assert!(!is_in(&shown, there, &["present"]));
        assert!(!is_in(&shown, here, &["former"]));
        assert!(!is_in(&query(here, &[""]), here, &[""]));
        assert!(!is_in("", here, &["present"]));
    }
}
