//! What the operator shows to an agent to be told a page by HTTP, where there is no room for an exchange.
//!
//! A ticket is an HMAC of the agent's address, with the agents' password as its key: whoever gets one because it has taken
//! over that address is let in by no other agent. Who overhears one can use it again, and has overheard the page, too. So
//! nothing may be changed for a ticket.

use std::net::IpAddr;

use hmac::{Hmac, Mac as _};
use sha2::Sha256;

use crate::{keyed, read_proof, write_proof};

/// What stands before each ticket in a query.
const PARAMETER: &str = "ticket=";
/// No more of a query is looked at: two passwords are valid at a time.
const TICKETS_MAX: usize = 4;

/// The query of a URL, with one ticket for the agent at `host` by each of these passwords: `ticket=…&ticket=…`.
#[must_use]
pub fn query(host: IpAddr, passwords: &[impl AsRef<str>]) -> String {
    let ticket = |password: &str| write_proof(mac(host, password).finalize().into_bytes().into());
    let tickets = passwords.iter().map(|it| ticket(it.as_ref()));
    let parameters: Vec<String> = tickets.map(|it| format!("{PARAMETER}{it}")).collect();
    parameters.join("&")
}

/// Whether a query has a ticket for the agent at `host` by one of these passwords. An empty one is none.
#[must_use]
pub fn is_in(query: &str, host: IpAddr, passwords: &[impl AsRef<str>]) -> bool {
    let parameters = query.split('&').take(TICKETS_MAX);
    let mut tickets = parameters.filter_map(|it| read_proof(it.strip_prefix(PARAMETER)?));
    tickets.any(|ticket| {
        let mut known = passwords.iter().map(AsRef::as_ref);
        known.any(|it| !it.is_empty() && mac(host, it).verify_slice(&ticket).is_ok())
    })
}

/// What an [exchange](crate::Exchange) proves begins with a digit, so that neither passes for the other.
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
