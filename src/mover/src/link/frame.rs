//! Helpers that extract text from RESP replies.

use duke_resp::Frame;

pub(super) fn text(frame: &Frame) -> Option<&str> {
    str::from_utf8(frame.as_text()?).ok()
}

/// A value in a flat list of names and values.
pub(super) fn field<'a>(pairs: &'a Frame, name: &str) -> Option<&'a str> {
    let mut pairs = pairs.as_array()?.as_chunks::<2>().0.iter();
    text(&pairs.find(|[key, _]| text(key) == Some(name))?[1])
}
