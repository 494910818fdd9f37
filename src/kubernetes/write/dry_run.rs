//! Asks the API server whether it would admit a pod and its PVC. Nothing is stored.
//!
//! A request that RBAC denies counts as admitted, because the operator may still have the role of an earlier release, which allows
//! none of these requests.

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, ResourceQuota};
use kube::{
    ResourceExt as _,
    api::{ListParams, PostParams},
};

use super::Writer;
use crate::kubernetes::{
    admission::{Trial, Verdict, judge, quota},
    error::{is_conflict, is_denied_by_rbac},
    request::Api,
};

impl Writer<'_> {
    /// Fails if the API server gives no verdict, as when it is overloaded.
    pub(crate) async fn dry_run(&self, trial: &Trial) -> kube::Result<Verdict> {
        let parameters = PostParams {
            dry_run: true,
            ..PostParams::default()
        };
        let quotas = Api::<ResourceQuota>::namespaced(self.client.clone(), self.namespace);
        let quotas = match quotas.list(&ListParams::default()).await {
            Err(error) if is_denied_by_rbac(&error) => Vec::new(),
            listed => listed?.items,
        };
        let names = trial.replaced.iter();
        let cached = names.map(|name| self.caches.pods.get(self.namespace, name));
        let replaced: Vec<_> = cached.collect();
        let mut pod = trial.pod.clone();
        // Policies reject pods without a controller, and only the running Dukes know theirs.
        if let Some(old) = replaced
            .iter()
            .flatten()
            .find(|it| !it.owner_references().is_empty())
        {
            pod.metadata.owner_references = Some(old.owner_references().to_vec());
        }
        for owner in pod.owner_references_mut() {
            // This would need a permission on the owner's finalizers.
            owner.block_owner_deletion = None;
        }
        let created = self.pods().create(&parameters, &pod).await;
        let usage = quota::of_pod(created.as_ref().unwrap_or(&pod));
        let usage_of = |old: Option<&Pod>| old.map(quota::of_pod).unwrap_or_default();
        let freed: Vec<_> = replaced.iter().map(|it| usage_of(it.as_deref())).collect();
        let verdict = judge(rejection(created.err())?.as_deref(), usage, &freed, &quotas);
        let Some(claim) = trial.claim.as_ref().filter(|_| verdict.is_ok()) else {
            return Ok(verdict);
        };
        let claims = Api::<PersistentVolumeClaim>::namespaced(self.client.clone(), self.namespace);
        let rejected = rejection(claims.create(&parameters, claim).await.err())?;
        let old = self.caches.claims.get(self.namespace, &claim.name_any());
        let freed = old.map(|it| quota::of_claim(&it)).unwrap_or_default();
        Ok(judge(
            rejected.as_deref(),
            quota::of_claim(claim),
            &[freed],
            &quotas,
        ))
    }
}

/// The message with which admission rejected an object, if it did.
fn rejection(error: Option<kube::Error>) -> kube::Result<Option<String>> {
    // The name is checked after admission.
    let Some(error) = error.filter(|it| !is_conflict(it) && !is_denied_by_rbac(it)) else {
        return Ok(None);
    };
    if let kube::Error::Api(status) = &error {
        if status.message.contains("does not support dry run") {
            return Ok(None);
        }
        // A webhook chooses its own code. One that is down rejects real pods too.
        if matches!(status.code, 400 | 403 | 422) || status.message.contains("webhook") {
            return Ok(Some(status.message.clone()));
        }
    }
    Err(error)
}

#[cfg(test)]
mod tests {
    use hyper::{Method, Request, Response};
    use kube::{Client, client::Body};
    use serde_json::json;

    use super::*;
    use crate::kubernetes::{ownership::Owner, store::Caches};

    const DENIED: (u16, &str) = (403, "pods is forbidden: User \"operator\" cannot do this");
    const FULL: (u16, &str) = (
        403,
        "exceeded quota: a, requested: pods=1, used: pods=6, limited: pods=6",
    );
    const TOO_LARGE: (u16, &str) = (
        403,
        "maximum storage usage per PersistentVolumeClaim is 1Gi",
    );
    const EXISTS: (u16, &str) = (409, "already exists");

    /// Runs a trial against an API server that gives these errors for the pod and the PVC, and lists no quotas.
    async fn outcome(of_pod: (u16, &'static str), of_claim: (u16, &'static str)) -> &'static str {
        let (service, mut server) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        tokio::spawn(async move {
            while let Some((request, reply)) = server.next_request().await {
                let is_dry = request
                    .uri()
                    .query()
                    .is_some_and(|it| it.contains("dryRun=All"));
                assert!(is_dry || request.method() == Method::GET);
                let (code, message) = match request.uri().path().rsplit('/').next().unwrap() {
                    "pods" => of_pod,
                    "persistentvolumeclaims" => of_claim,
                    _ => DENIED,
                };
                let status = json!({ "kind": "Status", "status": "Failure", "code": code, "message": message });
                let body = Body::from(status.to_string().into_bytes());
                reply.send_response(Response::builder().status(code).body(body).unwrap());
            }
        });
        let client = Client::new(service, "tea");
        let labels = json!({ "kubernetes.lol/pipeline": "tea" });
        let old = json!([{ "metadata": { "name": "old", "namespace": "tea", "labels": labels } }]);
        let list = |plural: &str| {
            if plural == "pods" {
                old.to_string().into_bytes()
            } else {
                b"[]".to_vec()
            }
        };
        let writer = Writer {
            client: &client,
            caches: &Caches::of(client.clone(), list),
            namespace: "tea",
            owner: Owner {
                pipeline: "tea",
                uid: "1",
            },
        };
        let trial = Trial {
            key: String::new(),
            pod: Pod::default(),
            replaced: vec!["old".to_owned()],
            claim: Some(PersistentVolumeClaim::default()),
        };
        match Box::pin(writer.dry_run(&trial)).await {
            Ok(Ok(())) => "admitted",
            Ok(Err(_)) => "rejected",
            Err(_) => "unknown",
        }
    }

    #[tokio::test]
    async fn only_admission_rejects_a_successor() {
        for (of_pod, of_claim, expected) in [
            (DENIED, DENIED, "admitted"),
            (FULL, EXISTS, "admitted"),
            (
                (400, "admission webhook \"a\" does not support dry run"),
                EXISTS,
                "admitted",
            ),
            (
                (
                    403,
                    "exceeded quota: a, requested: pods=1, used: pods=7, limited: pods=6",
                ),
                EXISTS,
                "rejected",
            ),
            ((403, "violates PodSecurity"), EXISTS, "rejected"),
            ((500, "failed calling webhook \"a\""), EXISTS, "rejected"),
            (EXISTS, TOO_LARGE, "rejected"),
            ((500, "etcdserver: request timed out"), EXISTS, "unknown"),
            (EXISTS, (429, "too many requests"), "unknown"),
        ] {
            assert_eq!(
                outcome(of_pod, of_claim).await,
                expected,
                "{of_pod:?} {of_claim:?}"
            );
        }
    }
}
