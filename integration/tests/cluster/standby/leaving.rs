//! A group's data moves to a plain server, as the guide says.

use std::fs;

use anyhow::{Context, Result};
use integration::place;

use super::scene::{self, Application, Move};
use crate::bed::Bed;

const PAGE: &str = "docs/leaving.md";

/// The Service `app` stands for the address that the application is configured with.
const MANIFESTS: &str = r#"
apiVersion: v1
kind: Secret
metadata: { name: shop-auth }
stringData: { password: "tea & biscuits" }
---
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata: { name: shop }
spec:
  auth: { secret: { name: shop-auth } }
  pipeline: { replicas: 1, image: "docker.io/library/redis:7.2.17", resources: { limits: { memory: 256Mi } } }
  duke: { replicas: 0 }
---
apiVersion: v1
kind: Service
metadata: { name: app }
spec:
  selector: { statefulset.kubernetes.io/pod-name: pipeline-shop-0 }
  ports: [{ port: 6379 }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: redis }
spec:
  selector: { matchLabels: { app: redis } }
  template:
    metadata: { labels: { app: redis } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 999, seccompProfile: { type: RuntimeDefault } }
      volumes: [{ name: data, emptyDir: {} }]
      containers:
        - name: redis
          image: docker.io/library/redis:7.2.17
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          command: [redis-server, --dir, /data, --requirepass, $(REDISCLI_AUTH)]
          env: [{ name: REDISCLI_AUTH, valueFrom: { secretKeyRef: { name: shop-auth, key: password } } }]
          volumeMounts: [{ name: data, mountPath: /data }]
          readinessProbe: { tcpSocket: { port: 6379 }, periodSeconds: 1 }
"#;

const START: &str = r"
kubectl rollout status deployment/redis --timeout=5m
kubectl wait pipeline/shop --for=condition=Ready --timeout=5m
";

const ADD_USER: &str = "kubectl patch pipeline shop --type merge --patch-file user.yaml";
const POINT: &str = "kubectl set selector service app app=redis";

#[tokio::test(flavor = "multi_thread")]
async fn a_group_is_left_for_a_plain_server_as_the_guide_says() -> Result<()> {
    let bed = Bed::get().await?;
    let mut shop = Move::begin(&bed, "leaving", MANIFESTS).await?;
    shop.typed(START).await?;
    shop.start(Application::of_service("redis-py", "app", 6379))
        .await?;

    let page = fs::read_to_string(place::workspace().join(PAGE))?;
    let user = page
        .split_once("```yaml\n")
        .and_then(|it| it.1.split_once("```"));
    let (user, _) = user.context("the page has no manifest")?;
    fs::write(shop.folder.path().join("user.yaml"), user)?;
    let mut steps = scene::blocks(PAGE)?;
    steps.insert(1, ADD_USER.to_owned());
    steps.insert(steps.len() - 1, POINT.to_owned());
    shop.typed(&steps.join("\n")).await?;

    shop.await_writes().await?;
    shop.has_writes_in("ask deployment/redis KEYS 'write:*'")
        .await?;
    shop.group.end().await
}
