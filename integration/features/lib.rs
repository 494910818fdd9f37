//! An empty crate whose dependencies give every development build the same features.
//!
//! Cargo resolves features from the selected packages, so `cargo test -p X` would compile shared libraries again for each `X`.
//! The testbed and the tests of the large packages depend on this crate. Shipped programs do not.
