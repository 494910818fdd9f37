//! Passwords, TLS, permissions and network policies.

mod cert_manager;
mod encryption;
mod encryption_load;
mod passwords;
mod reused_address;
mod rights;
mod rotation;
mod rotation_faults;
mod rotation_load;
mod secret_lost;
mod secrets;
mod strangers;
