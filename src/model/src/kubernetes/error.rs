//! Classifies the errors of the API server. Pure.

use kube::core::response::StatusCause;

fn status_code(error: &kube::Error) -> Option<u16> {
    if let kube::Error::Api(status) = error {
        Some(status.code)
    } else {
        None
    }
}

/// Whether the API server answered 409.
#[must_use]
pub fn is_conflict(error: &kube::Error) -> bool {
    status_code(error) == Some(409)
}

/// Whether the API server answered 404.
#[must_use]
pub fn is_gone(error: &kube::Error) -> bool {
    status_code(error) == Some(404)
}

/// Whether a disruption budget refused an eviction, because another pod was evicted or the budget has only just been written.
#[must_use]
pub fn is_budget_spent(error: &kube::Error) -> bool {
    let kube::Error::Api(status) = error else {
        return false;
    };
    let causes = status.details.iter().flat_map(|details| &details.causes);
    let names_budget = |cause: &StatusCause| cause.reason == "DisruptionBudget";
    status.code == 429 && causes.into_iter().any(names_budget)
}

/// Whether an eviction failed because several disruption budgets select the pod, which blocks every eviction of it. Only
/// the error message identifies this case.
#[must_use]
pub fn has_two_budgets(error: &kube::Error) -> bool {
    let kube::Error::Api(status) = error else {
        return false;
    };
    status.code == 500 && status.message.contains("more than one PodDisruptionBudget")
}

/// Whether RBAC denied the request. Quotas and admission policies use the same code and reason, so only the message
/// distinguishes them.
#[must_use]
pub fn is_denied_by_rbac(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 403 && status.message.contains("is forbidden: User "))
}

/// The quota's name and amounts, if a `ResourceQuota` refused the request. Takes text, because events and conditions quote such errors.
#[must_use]
pub fn exceeded_quota(message: &str) -> Option<&str> {
    Some(message.split_once("exceeded quota: ")?.1)
}

/// Whether the API server does not serve the kind. A 404 for a missing object or namespace names it, and this one does not.
#[must_use]
pub fn is_unknown_kind(error: &kube::Error) -> bool {
    let kube::Error::Api(status) = error else {
        return false;
    };
    let details = status.details.as_ref();
    status.code == 404 && details.is_none_or(|details| details.name.is_empty())
}

#[cfg(test)]
mod tests {
    use kube::core::Status;

    use super::*;

    #[test]
    fn an_exceeded_quota_is_not_an_rbac_denial() {
        let is_denied = |cause: &str| {
            let status = Status::failure(
                &format!("cronjobs.batch is forbidden: {cause}"),
                "Forbidden",
            );
            is_denied_by_rbac(&kube::Error::Api(status.with_code(403).boxed()))
        };
        assert!(is_denied(
            r#"User "operator" cannot create resource "cronjobs""#
        ));
        assert!(!is_denied("exceeded quota: jobs"));
    }

    #[test]
    fn a_kind_that_is_not_there_is_told_from_an_object_that_is_not() {
        let answer = |text: &str| {
            let status: Status = serde_json::from_str(text).unwrap();
            kube::Error::Api(status.boxed())
        };
        let object =
            answer(r#"{ "code": 404, "details": { "name": "tea", "kind": "namespaces" } }"#);
        assert!(!is_unknown_kind(&object));
        for kind in [r#"{ "code": 404 }"#, r#"{ "code": 404, "details": {} }"#] {
            assert!(is_unknown_kind(&answer(kind)));
        }
        assert!(!is_unknown_kind(&answer(r#"{ "code": 403 }"#)));
    }
}
