//! The Redis wire protocol, both dialects, as bytes in and values out.
//!
//! Decides what is well-formed and what is too large; does no input or output, holds no clock and
//! never panics, whatever bytes it is given.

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
mod inline;
mod number;
mod reply;
mod request;
#[doc(hidden)]
pub mod slots;

pub use bytes::{Buf, Bytes, BytesMut};

pub use frame::{Frame, Protocol, encode, encode_command};
pub use front::peek;
pub use inline::{UnbalancedQuotes, split_words};
pub use reply::{ReplyDecoder, ReplyError, ReplyLimit};
pub use request::{RequestDecoder, RequestError, RequestLimit, footprint};
