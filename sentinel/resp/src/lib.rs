//! Encodes and decodes the Redis wire protocol, RESP2 and RESP3, and reads the text of `INFO` and `CLUSTER NODES`.
//!
//! The decoders reject malformed and oversized input. The crate does no I/O, reads no clock and never panics on any input. It also
//! holds the facts about servers on which the agent and the operator must agree, in [`mark`] and [`valkey`].

#![cfg_attr(
    not(test),
    deny(
        clippy::arithmetic_side_effects,
        clippy::as_conversions,
        clippy::indexing_slicing
    )
)]

#[doc(hidden)]
pub mod cluster_nodes;
mod frame;
mod front;
#[doc(hidden)]
pub mod glob;
pub mod info;
mod inline;
pub mod mark;
mod number;
mod reply;
mod request;
#[doc(hidden)]
pub mod slots;
pub mod valkey;

pub use bytes::{Buf, Bytes, BytesMut};

pub use frame::{Frame, Protocol, encode, encode_command};
pub use front::peek;
pub use inline::{UnbalancedQuotes, split_words};
pub use reply::{ReplyDecoder, ReplyError, ReplyLimit};
pub use request::{RequestDecoder, RequestError, RequestLimit, footprint};
