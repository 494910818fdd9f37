//! Converts a store's errors to failures for a Pipeline's status, without credentials or details that change at each retry.

use std::error::Error;
use std::fmt::Display;
use std::{io, iter};

use pipeline_mover_api::{Cause, Failure};

/// `object_store` has no public type for an HTTP error, so its text decides. The first match wins.
const SIGNS: [(&str, Cause); 7] = [
    ("QuotaExceeded", Cause::StoreFull),
    ("507 Insufficient Storage", Cause::StoreFull),
    ("401 Unauthorized", Cause::StoreAccessDenied),
    ("403 Forbidden", Cause::StoreAccessDenied),
    ("ExpiredToken", Cause::StoreAccessDenied),
    ("InvalidToken", Cause::StoreAccessDenied),
    // Callers handle missing objects themselves.
    ("404 Not Found", Cause::BucketNotFound),
];

pub(crate) fn failure(action: &str, key: &str, error: &(dyn Error + 'static)) -> Failure {
    // The outer errors add the URL, which can contain a token, and timings, which would change the status on every retry.
    let root = iter::successors(Some(error), |&error| error.source())
        .last()
        .unwrap_or(error);
    let text = summary(&root.to_string());
    let cause = match root.downcast_ref::<io::Error>().map(io::Error::kind) {
        Some(
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge,
        ) => Cause::StoreFull,
        Some(io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem) => {
            Cause::StoreAccessDenied
        }
        _ => SIGNS
            .iter()
            .find(|(sign, _)| text.contains(sign))
            .map_or(Cause::StoreUnavailable, |(_, cause)| *cause),
    };
    Failure::new(cause, format!("Cannot {action} {key} in the store: {text}"))
}

/// Reduces an XML response to its code and message. The rest can repeat the request, with its session token.
fn summary(text: &str) -> String {
    let element = |tag: &str| text.split_once(tag)?.1.split(['<', '\n']).next();
    let head = text
        .split(['<', '?'])
        .next()
        .map(|head| head.trim_end_matches([':', ' ']));
    let parts: Vec<_> = [head, element("<Code>"), element("<Message>")]
        .into_iter()
        .flatten()
        .collect();
    parts.join(": ")
}

pub(crate) fn damaged(key: &str, why: impl Display) -> Failure {
    Failure::new(Cause::ObjectDamaged, format!("Cannot use {key}: {why}"))
}

pub(crate) fn newer_layout(key: &str, version: u32) -> Failure {
    Failure::new(
        Cause::UnsupportedFormat,
        format!("{key} has layout version {version}, which this operator does not support"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_is_reported_without_the_request_that_it_repeats() {
        let response = "403 Forbidden: <?xml version=\"1.0\"?><Error><Code>SignatureDoesNotMatch</Code>\
            <Message>Wrong key</Message><CanonicalRequest>x-amz-security-token:secret</CanonicalRequest></Error>";
        let expected =
            "Cannot read a in the store: 403 Forbidden: SignatureDoesNotMatch: Wrong key";
        assert_eq!(
            failure("read", "a", &io::Error::other(response)),
            Failure::new(Cause::StoreAccessDenied, expected)
        );
    }

    #[test]
    fn an_exhausted_quota_is_not_mistaken_for_wrong_credentials() {
        let error = io::Error::other("403 Forbidden: <Error><Code>QuotaExceeded</Code></Error>");
        assert_eq!(failure("write", "a", &error).cause, Cause::StoreFull);
    }
}
