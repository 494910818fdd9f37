# ACL users in addition to `default`.
#
# `reader` can read `app:*`, `worker` can run all but dangerous commands on it, and `audit` uses raw
# ACL rules. No user can change replication, configuration or ACLs.
apiVersion: v1
kind: Secret
metadata:
  name: shared-users
stringData:
  reader: reader-password
  worker: worker-password
  worker-next: next-worker-password
  audit: audit-password
---
apiVersion: kubernetes.lol/v1
kind: Pipeline
metadata:
  name: shared
spec:
  auth:
    users:
      - name: reader
        passwordSecret: { name: shared-users, keys: [reader] }
        commands: { allow: ["@read", "@connection"] }
        keys: { readOnly: ["app:*"] }
      - name: worker
        passwordSecret: { name: shared-users, keys: [worker, worker-next] }
        commands: { allow: ["@all"], deny: ["@dangerous", function] }
        keys: { readWrite: ["app:*"], writeOnly: ["log:*"] }
        channels: { patterns: ["app:*"] }
      - name: audit
        passwordSecret: { name: shared-users, keys: [audit] }
        permissions: +@read +info %R~*
