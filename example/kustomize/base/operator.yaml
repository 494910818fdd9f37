# Made by `UPDATE=1 cargo test --test generated`; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    servicebinding.io/provisioned-service: "true"
  name: pipeline.kubernetes.lol
spec:
  group: kubernetes.lol
  names:
    kind: Pipeline
    plural: pipeline
    shortNames:
    - pl
    singular: pipeline
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.master
      name: Master
      type: string
    - jsonPath: .status.replicasColumn
      name: Replicas
      type: string
    - jsonPath: .status.dukesColumn
      name: Dukes
      type: string
    - jsonPath: .status.phase
      name: Status
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.epoch
      name: Epoch
      priority: 1
      type: integer
    - jsonPath: .status.failovers[0].time
      name: Last Failover
      priority: 1
      type: date
    - jsonPath: .status.serverVersion
      name: Version
      priority: 1
      type: string
    - jsonPath: .status.backup.backups[0].time
      name: Last Backup
      priority: 1
      type: date
    - jsonPath: .status.phaseReason
      name: Reason
      priority: 1
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: >-
          A highly available Redis or Valkey replication group with its own failover
          sentinels.
        properties:
          metadata:
            properties:
              name:
                type: string
            type: object
          spec:
            default: {}
            description: >-
              The desired state of a Pipeline. `{}` runs three data pods with volumes and a
              password, and three Dukes.
            properties:
              auth:
                description: |-
                  Client authentication, applied without restarts. Defaults to `{}`, which generates a password
                  for the user `default` in the Secret `pipeline-<NAME>-auth`.
                nullable: true
                properties:
                  allowConfigGet:
                    description: |-
                      Allows `CONFIG GET` for the user `default` and for users with `replication`, as Spring
                      Session needs it. The command reveals the replication password. Defaults to false.
                    type: boolean
                  discovery:
                    description: |-
                      With `Password`, Dukes also require a password of the user `default`. A change restarts the
                      Dukes one at a time. Defaults to `Open`.
                    enum:
                    - Open
                    - Password
                    type: string
                  secret:
                    description: >-
                      Your Secret with the passwords of the user `default`. Defaults to a generated
                      password.
                    nullable: true
                    properties:
                      keys:
                        default:
                        - password
                        description: >-
                          Keys that hold passwords. All are valid at once, which allows rotation without
                          downtime.
                        items:
                          maxLength: 253
                          type: string
                        maxItems: 16
                        type: array
                      name:
                        description: Name of a Secret in the Pipeline's namespace.
                        maxLength: 253
                        type: string
                    required:
                    - name
                    type: object
                    x-kubernetes-validations:
                    - message: name and keys must not be empty; omit keys to use 'password'
                      rule: self.name.size() > 0 && self.keys.size() > 0
                  users:
                    description: >-
                      Additional ACL users, applied without restarts. Removing a user closes its
                      connections.
                    items:
                      description: An ACL user. Anything that is not granted is denied.
                      properties:
                        channels:
                          description: Pub/Sub channels that the user may access.
                          properties:
                            patterns:
                              description: Channel patterns for publishing and subscribing.
                              items:
                                maxLength: 256
                                type: string
                              maxItems: 32
                              type: array
                          type: object
                        commands:
                          description: |-
                            Commands that the user may run. Those that control replication, configuration or ACLs are
                            always denied. Unless the user may read and write all keys, categories omit the commands
                            that ignore key patterns, such as `MONITOR` and `FLUSHDB`; grant those by name.
                          properties:
                            allow:
                              description: Allowed commands (`get`), subcommands (`client|list`) and categories (`@read`).
                              items:
                                maxLength: 64
                                type: string
                              maxItems: 64
                              type: array
                            deny:
                              description: Exceptions to `allow`, in the same form.
                              items:
                                maxLength: 64
                                type: string
                              maxItems: 64
                              type: array
                          type: object
                        keys:
                          description: Key patterns that the user may access, such as `app:*`.
                          properties:
                            readOnly:
                              description: Keys that may be read.
                              items:
                                maxLength: 256
                                type: string
                              maxItems: 32
                              type: array
                            readWrite:
                              description: Keys that may be read and written.
                              items:
                                maxLength: 256
                                type: string
                              maxItems: 32
                              type: array
                            writeOnly:
                              description: Keys that may be written.
                              items:
                                maxLength: 256
                                type: string
                              maxItems: 32
                              type: array
                          type: object
                        name:
                          description: |-
                            User name: letters, digits and `-_.:@`. Reserved: agent, client, default, duke, exporter,
                            operator, peer, replica.
                          maxLength: 64
                          type: string
                        passwordSecret:
                          description: The Secret with the user's passwords.
                          properties:
                            keys:
                              default:
                              - password
                              description: >-
                                Keys that hold passwords. All are valid at once, which allows rotation without
                                downtime.
                              items:
                                maxLength: 253
                                type: string
                              maxItems: 16
                              type: array
                            name:
                              description: Name of a Secret in the Pipeline's namespace.
                              maxLength: 253
                              type: string
                          required:
                          - name
                          type: object
                          x-kubernetes-validations:
                          - message: name and keys must not be empty; omit keys to use 'password'
                            rule: self.name.size() > 0 && self.keys.size() > 0
                        permissions:
                          description: |-
                            Raw ACL rules, such as `+@read -keys %R~app:* &news`. Excludes `commands`, `keys` and
                            `channels`.
                          maxLength: 2048
                          type: string
                        replication:
                          description: |-
                            Let a standby replicate as this user, which then needs no other rights. The user can read
                            all data.
                          type: boolean
                      required:
                      - name
                      - passwordSecret
                      type: object
                      x-kubernetes-validations:
                      - message: "spec.auth.users: name must contain only letters, digits and -_.:@ and must not be a reserved name (agent, client, default, duke, exporter, operator, peer, replica)"
                        rule: >-
                          self.name.matches('^[A-Za-z0-9][-A-Za-z0-9_.:@]*$') && !(self.name in ['agent',
                          'client', 'default', 'duke', 'exporter', 'operator', 'peer', 'replica'])
                      - message: "spec.auth.users: set either commands.allow (with keys and channels) or permissions; a user has no permissions by default"
                        rule: "(has(self.permissions) && self.permissions != '') ? !(has(self.commands) || has(self.keys) || has(self.channels)) : (has(self.commands) && has(self.commands.allow) && self.commands.allow.size() > 0) || ((has(self.replication) && self.replication) && !(has(self.commands) || has(self.keys) || has(self.channels)))"
                      - message: "spec.auth.users.commands: each item must be one command (get), subcommand (client|list) or category (@read), without + or -"
                        rule: "!has(self.commands) || ((!has(self.commands.allow) || self.commands.allow.all(word, word.matches(r'^(@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)$'))) && (!has(self.commands.deny) || self.commands.deny.all(word, word.matches(r'^(@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)$'))))"
                      - message: "spec.auth.users.commands.allow: acl, client|kill, client|pause, client|unpause, cluster, config, debug, failover, module, psync, replconf, replicaof, shutdown, slaveof, sync can take control of the group and are denied to all applications; remove them"
                        rule: "!has(self.commands) || !has(self.commands.allow) || !self.commands.allow.exists(word, word.matches(r'(?i)^(acl|client\\|kill|client\\|pause|client\\|unpause|cluster|config|debug|failover|module|psync|replconf|replicaof|shutdown|slaveof|sync)(\\|[-a-z0-9_.]+)?$'))"
                      - message: "spec.auth.users: key and channel patterns must not contain whitespace; use ? to match a space"
                        rule: >-
                          (!has(self.keys) || !has(self.keys.readWrite) || self.keys.readWrite.all(text,
                          text.matches(r'^[^\pZ\p{Cc}]+$'))) && (!has(self.keys) ||
                          !has(self.keys.readOnly) || self.keys.readOnly.all(text, text.matches(r'^[^\pZ\p{Cc}]+$'))) &&
                          (!has(self.keys) || !has(self.keys.writeOnly) || self.keys.writeOnly.all(text,
                          text.matches(r'^[^\pZ\p{Cc}]+$'))) && (!has(self.channels) || !has(self.channels.patterns)
                          || self.channels.patterns.all(text, text.matches(r'^[^\pZ\p{Cc}]+$')))
                      - message: "spec.auth.users.permissions: must contain only rules for commands (+get -@admin), keys (~a %R~b) and channels (&c); put passwords in the Secret, and use another user instead of a selector"
                        rule: "!has(self.permissions) || self.permissions.matches(r'^\\s*(([-+](@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)|(~|&|%R~|%W~|%RW~)[^\\pZ\\p{Cc}]+|allchannels|allcommands|allkeys|nocommands|resetchannels|resetkeys)(\\s+|$))*$')"
                      - message: "spec.auth.users.permissions: acl, client|kill, client|pause, client|unpause, cluster, config, debug, failover, module, psync, replconf, replicaof, shutdown, slaveof, sync can take control of the group and are denied to all applications; remove them"
                        rule: "!has(self.permissions) || !self.permissions.matches(r'(?i)(^|\\s)\\+(acl|client\\|kill|client\\|pause|client\\|unpause|cluster|config|debug|failover|module|psync|replconf|replicaof|shutdown|slaveof|sync)(\\|[-a-z0-9_.]+)?(\\s|$)')"
                    maxItems: 32
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
              automaticFailover:
                description: |-
                  Replace a failed master without waiting for a switchover request. A change restarts the
                  Dukes. Defaults to `true`.
                nullable: true
                type: boolean
              backup:
                description: Scheduled backups and point-in-time recovery. Defaults to none.
                nullable: true
                properties:
                  continuous:
                    description: >-
                      Archive every write, for point-in-time recovery. `{}` enables it. Needs two
                      data pods.
                    nullable: true
                    properties:
                      intervalSeconds:
                        description: Seconds between uploads. Defaults to 1.
                        format: int32
                        maximum: 60.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                    type: object
                  keepDays:
                    description: |-
                      Retention in days. The newest older backup is kept too, and the last one before a loss of data.
                      Defaults to 7.
                    format: int32
                    maximum: 36500.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  podTemplate:
                    description: |-
                      Merged over those pods, whose container is `mover`. Node placement, pull Secrets and the
                      security context default to those of the data pods.
                    properties:
                      fixedIds:
                        description: |-
                          Set `runAsUser`, `runAsGroup` and `fsGroup` to 999 in data pods and 65532 in Duke pods. With
                          `false`, the platform or `spec.securityContext` must supply them. Defaults to `true`, except
                          for new groups on OpenShift.
                        nullable: true
                        type: boolean
                      metadata:
                        description: Labels and annotations of the pods.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: Additional annotations.
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            description: >-
                              Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                              and its other labels cannot be set.
                            type: object
                        type: object
                      spec:
                        description: |-
                          A partial Kubernetes pod spec. Containers merge by name: `pipeline`, `installer`, `duke` and
                          `exporter` accept `env`, `envFrom`, `volumeMounts`, `securityContext`, `livenessProbe` and
                          `startupProbe`; other names add sidecars. Unknown fields, and settings that would break the
                          group, make the Pipeline `Invalid`.
                        properties:
                          hostNetwork:
                            description: Must be false.
                            type: boolean
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                        - fieldPath: .hostNetwork
                          message: >-
                            the host network is not supported, because each pod needs its own IP address;
                            remove it
                          rule: "!has(self.hostNetwork) || !self.hostNetwork"
                    type: object
                  resources:
                    description: >-
                      Resources of the pods that use `store`. Defaults to requests of 50m CPU and
                      64Mi.
                    nullable: true
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  restoreWhenEmpty:
                    description: |-
                      Restore the newest state in `store` before serving, if the group is new or has lost all of its
                      data, and continue to back up to the same prefix. Defaults to `false`.
                    type: boolean
                  schedule:
                    description: Schedule in cron format. Defaults to `0 3 * * *`.
                    nullable: true
                    type: string
                  store:
                    description: >-
                      Where backups are kept. Each Pipeline needs its own prefix. Required, unless
                      the class has a store.
                    properties:
                      caSecret:
                        description: Secret whose `ca.crt` is trusted for the endpoint.
                        nullable: true
                        type: string
                      claimName:
                        description: An existing PVC to use instead of `url`.
                        nullable: true
                        type: string
                      endpoint:
                        description: HTTP or HTTPS URL of a compatible service. Defaults to the provider's.
                        nullable: true
                        type: string
                      path:
                        description: Directory on the PVC. Defaults to its root.
                        nullable: true
                        type: string
                      region:
                        description: S3 region.
                        nullable: true
                        type: string
                      secretName:
                        description: >-
                          Secret with the credentials, such as `AWS_ACCESS_KEY_ID` and
                          `AWS_SECRET_ACCESS_KEY`.
                        nullable: true
                        type: string
                      serviceAccountName:
                        description: >-
                          ServiceAccount of the pods. Without `secretName`, they use its workload
                          identity.
                        nullable: true
                        type: string
                      url:
                        description: "`s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or `az://CONTAINER/PREFIX`."
                        nullable: true
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of url and claimName
                      rule: has(self.url) != has(self.claimName)
                    - message: url needs secretName or serviceAccountName
                      rule: "!has(self.url) || has(self.secretName) || has(self.serviceAccountName)"
                  suspend:
                    description: Take backups only on request. The archive continues. Defaults to `false`.
                    type: boolean
                  timeZone:
                    description: Time zone of the schedule, such as `Europe/Berlin`. Defaults to `Etc/UTC`.
                    nullable: true
                    type: string
                type: object
              binding:
                description: >-
                  The Secret `pipeline-<NAME>-binding`, with connection details in Service
                  Binding format.
                properties:
                  enabled:
                    description: Create the Secret. `false` deletes it. Defaults to `true`.
                    type: boolean
                  template:
                    additionalProperties:
                      type: string
                    description: |-
                      Additional keys, such as `REDIS_URL: $(uri)/2`. `$(KEY)` expands to a built-in key of the
                      Secret, or to an empty string if the group has no such value.
                    type: object
                  tls:
                    description: |-
                      Whether binding Secrets name the TLS port while `spec.tls.plaintext` is `Allowed`. By default they keep
                      their port, which in a new group is the TLS port.
                    nullable: true
                    type: boolean
                type: object
              bindings:
                description: >-
                  Binding Secrets that each hold one ACL user's login. Removing an entry deletes
                  its Secret.
                items:
                  description: A binding Secret with the login of one ACL user.
                  properties:
                    generatePassword:
                      description: >-
                        Also create the user's `passwordSecret`, with a random password for each key.
                        Defaults to `false`.
                      type: boolean
                    secretName:
                      description: The Secret to create. The prefix `pipeline-` is reserved.
                      maxLength: 253
                      type: string
                    user:
                      description: A name in `auth.users`.
                      maxLength: 64
                      type: string
                  required:
                  - secretName
                  - user
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - secretName
                x-kubernetes-list-type: map
              bootstrap:
                description: >-
                  Restore a backup or an RDB file into a new Pipeline. Ignored once the restore
                  has finished.
                nullable: true
                properties:
                  backup:
                    description: >-
                      ID of a backup, or `latest`, to restore without the archive. Excludes `time`,
                      `before` and `rdb`.
                    nullable: true
                    type: string
                  before:
                    description: >-
                      Replay the archive up to just before `REPLICATION_ID:OFFSET`, or before
                      `lastFlush`.
                    nullable: true
                    type: string
                  podTemplate:
                    description: Merged over the template of that pod, whose container is `mover`.
                    properties:
                      fixedIds:
                        description: |-
                          Set `runAsUser`, `runAsGroup` and `fsGroup` to 999 in data pods and 65532 in Duke pods. With
                          `false`, the platform or `spec.securityContext` must supply them. Defaults to `true`, except
                          for new groups on OpenShift.
                        nullable: true
                        type: boolean
                      metadata:
                        description: Labels and annotations of the pods.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: Additional annotations.
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            description: >-
                              Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                              and its other labels cannot be set.
                            type: object
                        type: object
                      spec:
                        description: |-
                          A partial Kubernetes pod spec. Containers merge by name: `pipeline`, `installer`, `duke` and
                          `exporter` accept `env`, `envFrom`, `volumeMounts`, `securityContext`, `livenessProbe` and
                          `startupProbe`; other names add sidecars. Unknown fields, and settings that would break the
                          group, make the Pipeline `Invalid`.
                        properties:
                          hostNetwork:
                            description: Must be false.
                            type: boolean
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                        - fieldPath: .hostNetwork
                          message: >-
                            the host network is not supported, because each pod needs its own IP address;
                            remove it
                          rule: "!has(self.hostNetwork) || !self.hostNetwork"
                    type: object
                  rdb:
                    description: Path of any RDB file within the store.
                    nullable: true
                    type: string
                  resources:
                    description: Resources of the restore pod.
                    nullable: true
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  store:
                    description: The store to read from.
                    properties:
                      caSecret:
                        description: Secret whose `ca.crt` is trusted for the endpoint.
                        nullable: true
                        type: string
                      claimName:
                        description: An existing PVC to use instead of `url`.
                        nullable: true
                        type: string
                      endpoint:
                        description: HTTP or HTTPS URL of a compatible service. Defaults to the provider's.
                        nullable: true
                        type: string
                      path:
                        description: Directory on the PVC. Defaults to its root.
                        nullable: true
                        type: string
                      region:
                        description: S3 region.
                        nullable: true
                        type: string
                      secretName:
                        description: >-
                          Secret with the credentials, such as `AWS_ACCESS_KEY_ID` and
                          `AWS_SECRET_ACCESS_KEY`.
                        nullable: true
                        type: string
                      serviceAccountName:
                        description: >-
                          ServiceAccount of the pods. Without `secretName`, they use its workload
                          identity.
                        nullable: true
                        type: string
                      url:
                        description: "`s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or `az://CONTAINER/PREFIX`."
                        nullable: true
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of url and claimName
                      rule: has(self.url) != has(self.claimName)
                    - message: url needs secretName or serviceAccountName
                      rule: "!has(self.url) || has(self.secretName) || has(self.serviceAccountName)"
                  time:
                    description: |-
                      Replay the archive up to an RFC 3339 time. `latest`, the default if no target is set, restores
                      the end of the archive, or the last backup if that is newer or there is no archive.
                    nullable: true
                    type: string
                required:
                - store
                type: object
                x-kubernetes-validations:
                - message: set at most one of backup, time, before and rdb
                  rule: "(has(self.backup) ? 1 : 0) + (has(self.time) ? 1 : 0) + (has(self.before) ? 1 : 0) + (has(self.rdb) ? 1 : 0) <= 1"
              className:
                description: |-
                  The `PipelineClass` that supplies the fields that this spec omits. `""` names none. Defaults to the class that the group was
                  created with.
                maxLength: 253
                nullable: true
                type: string
              defaultUserPermissions:
                description: |-
                  ACL rules of the user `default`, such as `~* &* +@all -flushall`, applied without restarts. Anything that is not granted
                  is denied, as in `auth.users`. Defaults to all keys, channels and data commands.
                maxLength: 2048
                type: string
              discovery:
                description: How Sentinel and cluster clients find the data pods.
                nullable: true
                properties:
                  announce:
                    description: The kind of address that clients receive.
                    enum:
                    - IP
                    - Hostname
                    nullable: true
                    type: string
                  externalDelaySeconds:
                    description: |-
                      Seconds that a load balancer of `networking.external` gets to start working, from the creation of its Service. Until then
                      `Exposed` is False, and shards do not announce the address. Defaults to 300 for a load balancer with a hostname, as on
                      AWS, that is added to a running cluster of shards, and otherwise to 0.
                    format: int32
                    maximum: 3600.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                type: object
              duke:
                default: {}
                description: "The Dukes: sentinels that monitor the master and perform failover."
                properties:
                  affinity:
                    description: >-
                      Affinity of the Dukes. `podAntiAffinity` replaces the preference for separate
                      nodes.
                    nullable: true
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                preference:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                  type: object
                                type: array
                            required:
                            - nodeSelectorTerms
                            type: object
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                        type: object
                    type: object
                  command:
                    description: |-
                      Custom command that starts a Duke. It must read the generated configuration, as
                      `/duke /etc/duke/duke.conf --sentinel announce-ip $(POD_IP)` does.
                    items:
                      type: string
                    type: array
                  customConfig:
                    description: |-
                      `SENTINEL SET` options as `option value` lines, applied without restarts:
                      `down-after-milliseconds`, `failover-timeout` and `parallel-syncs`.
                    items:
                      maxLength: 256
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-validations:
                    - message: "spec.duke.customConfig: each item must be one line: an unquoted directive name, then its values"
                      rule: >-
                        self.all(line, !line.matches(r'[\r\n]') &&
                        line.matches(r'^\s*($|#|[A-Za-z][-_A-Za-z0-9]*($|\s))'))
                    - message: "spec.duke.customConfig: each line must be 'option number', where option is one of down-after-milliseconds, failover-timeout, parallel-syncs"
                      rule: >-
                        self.all(line,
                        line.matches(r'(?i)^\s*($|#|(down-after-milliseconds|failover-timeout|parallel-syncs)\s+[0-9]+\s*$)'))
                  disruptionBudget:
                    description: The disruption budget of the Duke pods.
                    properties:
                      enabled:
                        description: |-
                          Create the budget. Without it, node drains can evict all pods at once, including the last
                          copy of the data. Defaults to `true`.
                        type: boolean
                    type: object
                  downAfterMilliseconds:
                    description: |-
                      Time without a reply until the master counts as down, in milliseconds. Up to a quarter
                      shorter for a consistently fast master; crashes are detected at once. Defaults to `1000`.
                    format: int32
                    maximum: 2147483647.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  exporter:
                    description: |-
                      A `redis_exporter` sidecar in each Duke pod, for Redis Sentinel dashboards
                      (`redis_sentinel_*`). Dukes serve their own metrics without it. Incompatible with
                      `auth.discovery: Password` and `users`.
                    nullable: true
                    properties:
                      args:
                        description: |-
                          Exporter arguments. The operator sets addresses and credentials; the exporter's user cannot
                          read keys.
                        items:
                          type: string
                        type: array
                      disableProbes:
                        description: >-
                          Omit the exporter's liveness probe, which can fail under heavy load. Defaults
                          to `false`.
                        type: boolean
                      enabled:
                        description: Run the exporter. Defaults to `false`.
                        type: boolean
                      env:
                        description: Additional environment variables.
                        items:
                          properties:
                            name:
                              type: string
                            value:
                              type: string
                            valueFrom:
                              properties:
                                configMapKeyRef:
                                  properties:
                                    key:
                                      type: string
                                    name:
                                      type: string
                                    optional:
                                      type: boolean
                                  required:
                                  - key
                                  - name
                                  type: object
                                fieldRef:
                                  properties:
                                    apiVersion:
                                      type: string
                                    fieldPath:
                                      type: string
                                  required:
                                  - fieldPath
                                  type: object
                                fileKeyRef:
                                  properties:
                                    key:
                                      type: string
                                    optional:
                                      type: boolean
                                    path:
                                      type: string
                                    volumeName:
                                      type: string
                                  required:
                                  - key
                                  - path
                                  - volumeName
                                  type: object
                                resourceFieldRef:
                                  properties:
                                    containerName:
                                      type: string
                                    divisor:
                                      nullable: true
                                      x-kubernetes-int-or-string: true
                                    resource:
                                      type: string
                                  required:
                                  - resource
                                  type: object
                                secretKeyRef:
                                  properties:
                                    key:
                                      type: string
                                    name:
                                      type: string
                                    optional:
                                      type: boolean
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                          required:
                          - name
                          type: object
                        type: array
                      image:
                        description: |-
                          Exporter image. Defaults to `docker.io/oliver006/redis_exporter:v1.86.0`, or the operator's
                          `--exporter-image`.
                        maxLength: 512
                        minLength: 1
                        nullable: true
                        type: string
                      imagePullPolicy:
                        description: Image pull policy. Defaults to `IfNotPresent`.
                        enum:
                        - Always
                        - IfNotPresent
                        - Never
                        nullable: true
                        type: string
                      resources:
                        description: Resources of the exporter container. Defaults to requests of 10m CPU and 24Mi.
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                    type: object
                  failoverTimeoutMilliseconds:
                    description: Time limit of a failover attempt, in milliseconds. Defaults to `10000`.
                    format: int32
                    maximum: 2147483647.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  hardAntiAffinity:
                    description: Never schedule two Dukes on one node. Defaults to `spec.hardAntiAffinity`.
                    nullable: true
                    type: boolean
                  image:
                    description: Image that contains `/duke`. Defaults to the operator's `--duke-image`.
                    maxLength: 512
                    minLength: 1
                    nullable: true
                    type: string
                  imagePullPolicy:
                    description: Image pull policy. Defaults to `IfNotPresent`.
                    enum:
                    - Always
                    - IfNotPresent
                    - Never
                    nullable: true
                    type: string
                  imagePullSecrets:
                    description: Pull secrets for all images of the Duke pods.
                    items:
                      properties:
                        name:
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                  masterNames:
                    description: |-
                      Names under which Sentinel clients find the master, in addition to `mymaster`. A change
                      restarts the Dukes one at a time.
                    items:
                      pattern: ^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$
                      type: string
                    maxItems: 16
                    type: array
                  parallelSyncs:
                    description: Number of replicas that resynchronize at once after a failover. Defaults to `1`.
                    format: int32
                    maximum: 2147483647.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  podTemplate:
                    description: >-
                      Merged over the generated template of the Duke pods. A change causes a rolling
                      update.
                    properties:
                      fixedIds:
                        description: |-
                          Set `runAsUser`, `runAsGroup` and `fsGroup` to 999 in data pods and 65532 in Duke pods. With
                          `false`, the platform or `spec.securityContext` must supply them. Defaults to `true`, except
                          for new groups on OpenShift.
                        nullable: true
                        type: boolean
                      metadata:
                        description: Labels and annotations of the pods.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: Additional annotations.
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            description: >-
                              Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                              and its other labels cannot be set.
                            type: object
                        type: object
                      spec:
                        description: |-
                          A partial Kubernetes pod spec. Containers merge by name: `pipeline`, `installer`, `duke` and
                          `exporter` accept `env`, `envFrom`, `volumeMounts`, `securityContext`, `livenessProbe` and
                          `startupProbe`; other names add sidecars. Unknown fields, and settings that would break the
                          group, make the Pipeline `Invalid`.
                        properties:
                          hostNetwork:
                            description: Must be false.
                            type: boolean
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                        - fieldPath: .hostNetwork
                          message: >-
                            the host network is not supported, because each pod needs its own IP address;
                            remove it
                          rule: "!has(self.hostNetwork) || !self.hostNetwork"
                    type: object
                  quorum:
                    description: |-
                      Number of Dukes that must see the master down to start a failover. The election always needs
                      a majority. Defaults to a majority.
                    format: int32
                    nullable: true
                    type: integer
                  replicas:
                    description: |-
                      Number of Dukes: 1, or from 3 to 9. Prefer odd numbers: four tolerate no more failures than
                      three. With one data pod, 0 makes a group of one pod, which borrows a replica for updates
                      and drains. Defaults to `3`.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: "spec.duke.replicas: must be 0, 1, or between 3 and 9; 2 Dukes cannot tolerate a failure"
                      rule: self >= 0 && self <= 9 && self != 2
                  resources:
                    description: Resources of the Duke container. Defaults to requests of 50m CPU and 16Mi.
                    nullable: true
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  tolerations:
                    description: Tolerations of the Dukes. Defaults to `spec.tolerations`.
                    items:
                      properties:
                        effect:
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          format: int64
                          type: integer
                        value:
                          type: string
                      type: object
                    nullable: true
                    type: array
                  users:
                    description: |-
                      Logins for Sentinel clients, which give no access to the data. With any, the Dukes require one of them or a password of the
                      servers' user `default`. Adding the first or removing the last restarts the Dukes one at a time.
                    items:
                      description: A login that only the Dukes accept.
                      properties:
                        name:
                          description: "User name: letters, digits and `-_.:@`. Clients that send only a password log in as `default`."
                          maxLength: 64
                          pattern: ^[A-Za-z0-9][-A-Za-z0-9_.:@]*$
                          type: string
                        passwordSecret:
                          description: The Secret with the user's passwords.
                          properties:
                            keys:
                              default:
                              - password
                              description: >-
                                Keys that hold passwords. All are valid at once, which allows rotation without
                                downtime.
                              items:
                                maxLength: 253
                                type: string
                              maxItems: 16
                              type: array
                            name:
                              description: Name of a Secret in the Pipeline's namespace.
                              maxLength: 253
                              type: string
                          required:
                          - name
                          type: object
                          x-kubernetes-validations:
                          - message: name and keys must not be empty; omit keys to use 'password'
                            rule: self.name.size() > 0 && self.keys.size() > 0
                      required:
                      - name
                      - passwordSecret
                      type: object
                    maxItems: 32
                    type: array
                type: object
                x-kubernetes-validations:
                - message: "spec.duke.quorum: must be between 1 and spec.duke.replicas; omit it to use a majority"
                  rule: "!has(self.quorum) || (self.quorum >= 1 && self.quorum <= self.?replicas.orValue(3))"
              durability:
                description: |-
                  Which writes survive the loss of the master. With `Async`, a partitioned master keeps accepting
                  writes, which a failover discards. `Bounded` fences it, typically within a second. `Acked` also
                  keeps every write that half of the data pods, rounded down, acknowledged as replicas (`WAIT`);
                  it needs two data pods. `AckedDurable` keeps writes acknowledged on disk (`WAITAOF`) even if all
                  pods fail; it also needs volumes and Redis 7.2. `Synchronous` holds every reply until those
                  replicas have the write, so clients need no `WAIT`; it needs three data pods. Defaults to
                  `Bounded`, or `Async` with one data pod.
                enum:
                - Async
                - Bounded
                - Acked
                - AckedDurable
                - Synchronous
                nullable: true
                type: string
              hardAntiAffinity:
                description: |-
                  Never schedule two data pods, or two Dukes, on one node. Otherwise separate nodes are only
                  preferred. Defaults to `false`.
                type: boolean
              hibernated:
                description: Stop all pods and keep the PVCs, which it requires. Defaults to `false`.
                nullable: true
                type: boolean
              inheritedMetadata:
                description: |-
                  Labels and annotations for the pods and every object that the operator creates; not for
                  PVCs. A change causes a rolling update.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Additional annotations.
                    type: object
                  labels:
                    additionalProperties:
                      type: string
                    description: >-
                      Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                      and its other labels cannot be set.
                    type: object
                type: object
              internalTls:
                description: |-
                  TLS with a generated CA for the group's own traffic, while clients connect without it. The server image must be built with
                  TLS. It has no effect beside `tls`, and a change triggers a rolling update. Defaults to `true` in a new group.
                nullable: true
                type: boolean
              maintenance:
                description: What the operator may change without an edit of the spec.
                nullable: true
                properties:
                  autoUpdate:
                    description: >-
                      Apply operator upgrades and server patch releases by rolling update. Defaults
                      to `false`.
                    type: boolean
                  growTo:
                    description: >-
                      Grow memory and volumes up to these sizes before they are full, without a
                      restart.
                    nullable: true
                    properties:
                      memory:
                        description: >-
                          Largest memory limit, such as `8Gi`. Requires
                          `pipeline.resources.limits.memory`.
                        nullable: true
                        type: string
                      storage:
                        description: Largest PVC size, such as `50Gi`. Requires PVCs.
                        nullable: true
                        type: string
                    type: object
                  window:
                    description: When an automatic update may start. Defaults to any time.
                    nullable: true
                    properties:
                      durationMinutes:
                        description: How long it stays open, from 30 to 10080 minutes. Defaults to 240.
                        format: int32
                        nullable: true
                        type: integer
                      schedule:
                        description: When the window opens, in cron format, such as `0 2 * * 6`.
                        type: string
                      timeZone:
                        description: Time zone of the schedule, such as `Europe/Berlin`. Defaults to `Etc/UTC`.
                        nullable: true
                        type: string
                    required:
                    - schedule
                    type: object
                type: object
              monitoring:
                description: Objects for the Prometheus Operator, which must be installed.
                properties:
                  podMonitor:
                    description: The `PodMonitor` `pipeline-<NAME>`, which scrapes Dukes, agents and exporters.
                    properties:
                      enabled:
                        description: Create the `PodMonitor`. `false` deletes it. Defaults to `false`.
                        type: boolean
                      interval:
                        description: Scrape interval, such as `30s`. Defaults to the global Prometheus interval.
                        nullable: true
                        pattern: ^[1-9][0-9]*(ms|s|m|h)$
                        type: string
                      labels:
                        additionalProperties:
                          type: string
                        description: Labels that match the `podMonitorSelector` of your Prometheus.
                        type: object
                    type: object
                  prometheusRule:
                    description: |-
                      The `PrometheusRule` `pipeline-<NAME>`, with this group's alerts. Most also need the
                      operator's metrics.
                    properties:
                      enabled:
                        description: Create the `PrometheusRule`. `false` deletes it. Defaults to `false`.
                        type: boolean
                      labels:
                        additionalProperties:
                          type: string
                        description: Labels that match the `ruleSelector` of your Prometheus.
                        type: object
                    type: object
                type: object
              networking:
                description: Network settings.
                properties:
                  clusterDomain:
                    description: |-
                      The cluster's DNS domain. If set, announced hostnames and the hosts in binding Secrets end in it.
                      Generated certificates include both it and `cluster.local`.
                    maxLength: 100
                    nullable: true
                    pattern: ^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.)*[a-z]([-a-z0-9]{0,61}[a-z0-9])?$
                    type: string
                  external:
                    description: >-
                      Services for clients outside the cluster. Requires `spec.auth`. Defaults to
                      none.
                    nullable: true
                    properties:
                      allowPlaintext:
                        description: |-
                          Accepts that passwords and data leave the cluster unencrypted. Required when you add
                          external access without `tls`, or with `tls.plaintext: Allowed`. Defaults to false.
                        type: boolean
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations of the Services. Values may contain `{service}`.
                        type: object
                      expose:
                        description: |-
                          What to expose. `Sentinel` creates a Service for the Dukes and one per data pod, and
                          restarts the Dukes one at a time. Defaults to `[Master]`.
                        items:
                          description: A way for clients to connect.
                          enum:
                          - Master
                          - Replicas
                          - Sentinel
                          type: string
                        maxItems: 3
                        minItems: 1
                        type: array
                      externalTrafficPolicy:
                        description: |-
                          `Cluster`, or with load balancers `Local`, which preserves client addresses. Defaults to
                          `Cluster`.
                        maxLength: 7
                        nullable: true
                        pattern: ^(Cluster|Local)$
                        type: string
                      host:
                        description: |-
                          The DNS name or IP address that clients use; `{service}` stands for each Service's name.
                          Required with `NodePort`. Defaults to the load balancer's address.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      loadBalancerClass:
                        description: >-
                          The load balancer implementation. Kubernetes cannot change it on an existing
                          Service.
                        nullable: true
                        type: string
                      sourceRanges:
                        description: |-
                          CIDRs that the load balancers and network policies admit. With network policies, include
                          the nodes unless `externalTrafficPolicy` is `Local`. Required when you add external access;
                          `[0.0.0.0/0]` admits all IPv4 addresses, and `::/0` all IPv6 addresses.
                        items:
                          maxLength: 49
                          type: string
                        maxItems: 64
                        type: array
                      type:
                        description: The Services' type. Defaults to `LoadBalancer`.
                        enum:
                        - LoadBalancer
                        - NodePort
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: >-
                        type NodePort requires host; set it to a DNS name or IP address that leads to
                        the nodes
                      rule: "!has(self.type) || self.type != 'NodePort' || has(self.host)"
                  ipFamilies:
                    description: |-
                      IP families of all Services: `IPv4`, `IPv6` or both. Kubernetes cannot change the first
                      family of an existing Service. Defaults to the cluster's primary family.
                    items:
                      maxLength: 4
                      pattern: ^IPv[46]$
                      type: string
                    maxItems: 2
                    type: array
                  ipFamilyPolicy:
                    description: |-
                      IP family policy of all Services: `SingleStack`, `PreferDualStack` or `RequireDualStack`.
                      Defaults to `SingleStack`.
                    maxLength: 16
                    pattern: ^(SingleStack|PreferDualStack|RequireDualStack)?$
                    type: string
                  networkPolicy:
                    description: |-
                      Network policies that restrict ingress to the group's pods. The network plugin must enforce
                      them.
                    properties:
                      clients:
                        description: |-
                          Pods that may connect as clients. Each item needs a selector. Defaults to all pods in the
                          namespace.
                        items:
                          description: Pods whose labels match, in namespaces whose labels match.
                          properties:
                            namespaceSelector:
                              description: >-
                                Selects client namespaces; `{}` selects all. Defaults to the Pipeline's
                                namespace.
                              nullable: true
                              properties:
                                matchExpressions:
                                  description: >-
                                    matchExpressions is a list of label selector requirements. The requirements are
                                    ANDed.
                                  items:
                                    description: >-
                                      A label selector requirement is a selector that contains values, a key, and an
                                      operator that relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: >-
                                          operator represents a key's relationship to a set of values. Valid operators
                                          are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: >-
                                          values is an array of string values. If the operator is In or NotIn, the values
                                          array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                          array must be empty. This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: >-
                                    matchLabels is a map of {key,value} pairs. A single {key,value} in the
                                    matchLabels map is equivalent to an element of matchExpressions, whose key field is
                                    "key", the operator is "In", and the values array contains only "value". The
                                    requirements are ANDed.
                                  type: object
                              type: object
                            podSelector:
                              description: Selects client pods. Defaults to all pods.
                              nullable: true
                              properties:
                                matchExpressions:
                                  description: >-
                                    matchExpressions is a list of label selector requirements. The requirements are
                                    ANDed.
                                  items:
                                    description: >-
                                      A label selector requirement is a selector that contains values, a key, and an
                                      operator that relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: >-
                                          operator represents a key's relationship to a set of values. Valid operators
                                          are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: >-
                                          values is an array of string values. If the operator is In or NotIn, the values
                                          array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                          array must be empty. This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: >-
                                    matchLabels is a map of {key,value} pairs. A single {key,value} in the
                                    matchLabels map is equivalent to an element of matchExpressions, whose key field is
                                    "key", the operator is "In", and the values array contains only "value". The
                                    requirements are ANDed.
                                  type: object
                              type: object
                          type: object
                          x-kubernetes-validations:
                          - message: "spec.networking.networkPolicy.clients: each item needs podSelector or namespaceSelector; {} selects all"
                            rule: has(self.podSelector) || has(self.namespaceSelector)
                        maxItems: 32
                        type: array
                      enabled:
                        description: >-
                          Create the policies. They always admit the group's pods, the operator and
                          metrics scrapes. Defaults to `false`.
                        type: boolean
                      ipBlocks:
                        description: IP ranges that may connect in addition to `clients`.
                        items:
                          description: >-
                            IPBlock describes a particular CIDR (Ex. "192.168.1.0/24","2001:db8::/64") that
                            is allowed to the pods matched by a NetworkPolicySpec's podSelector. The except
                            entry describes CIDRs that should not be included within this rule.
                          properties:
                            cidr:
                              description: >-
                                cidr is a string representing the IPBlock Valid examples are "192.168.1.0/24"
                                or "2001:db8::/64"
                              type: string
                            except:
                              description: >-
                                except is a slice of CIDRs that should not be included within an IPBlock Valid
                                examples are "192.168.1.0/24" or "2001:db8::/64" Except values will be rejected
                                if they are outside the cidr range
                              items:
                                type: string
                              type: array
                          required:
                          - cidr
                          type: object
                        maxItems: 32
                        type: array
                    type: object
                type: object
                x-kubernetes-validations:
                - message: >-
                    two ipFamilies must differ, and need ipFamilyPolicy PreferDualStack or
                    RequireDualStack
                  rule: "!has(self.ipFamilies) || self.ipFamilies.size() < 2 || (self.ipFamilies[0] != self.ipFamilies[1] && has(self.ipFamilyPolicy) && self.ipFamilyPolicy.endsWith('DualStack'))"
              noPassword:
                description: >-
                  Let every client that reaches the servers read and write without a password.
                  Excludes `auth`. Defaults to `false`.
                type: boolean
              nodeAffinity:
                description: >-
                  Node affinity of all pods. `affinity.nodeAffinity` in `pipeline` or `duke`
                  overrides it.
                nullable: true
                properties:
                  preferredDuringSchedulingIgnoredDuringExecution:
                    items:
                      properties:
                        preference:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                            matchFields:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                          type: object
                        weight:
                          format: int32
                          type: integer
                      required:
                      - preference
                      - weight
                      type: object
                    type: array
                  requiredDuringSchedulingIgnoredDuringExecution:
                    properties:
                      nodeSelectorTerms:
                        items:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                            matchFields:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                          type: object
                        type: array
                    required:
                    - nodeSelectorTerms
                    type: object
                type: object
              paused:
                description: |-
                  Hold back changes to pods and volumes. Failover, routing and live settings continue. Defaults
                  to `false`.
                nullable: true
                type: boolean
              pipeline:
                default: {}
                description: "The data pods: one Redis or Valkey master and its replicas."
                properties:
                  affinity:
                    description: >-
                      Affinity of the data pods. `podAntiAffinity` replaces the preference for
                      separate nodes.
                    nullable: true
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                preference:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                  type: object
                                type: array
                            required:
                            - nodeSelectorTerms
                            type: object
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                        type: object
                    type: object
                  command:
                    description: |-
                      Command that the agent runs to start the server. It must read `/etc/pipeline/redis.conf`. If
                      it names that file, the agent restarts a crashed server; otherwise the container exits.
                      Defaults to `redis-server` or `valkey-server`.
                    items:
                      type: string
                    type: array
                  config:
                    additionalProperties:
                      description: >-
                        IntOrString is a type that can hold an int32 or a string.  When used in JSON or
                        YAML marshalling and unmarshalling, it produces or consumes the inner type. 
                        This allows you to have, for example, a JSON field that can accept a name or number.
                      x-kubernetes-int-or-string: true
                    description: |-
                      Directives of redis.conf as a map, which patches can merge. Applied like `customConfig`,
                      which it must not contradict. Quote `"yes"` and `"no"` in YAML.
                    maxProperties: 128
                    type: object
                    x-kubernetes-validations:
                    - messageExpression: "'remove ' + ('aclfile' in self ? 'aclfile, ' : '') + ('appenddirname' in self && self['appenddirname'] != 'appendonlydir' ? 'appenddirname, ' : '') + ('appendfilename' in self && self['appendfilename'] != 'appendonly.aof' ? 'appendfilename, ' : '') + ('bind' in self && self['bind'] != '* -::*' && self['bind'] != '0.0.0.0' ? 'bind, ' : '') + ('bind-source-addr' in self ? 'bind-source-addr, ' : '') + ('daemonize' in self && self['daemonize'] != 'no' ? 'daemonize, ' : '') + ('dbfilename' in self && self['dbfilename'] != 'dump.rdb' ? 'dbfilename, ' : '') + ('dir' in self && self['dir'] != './' && self['dir'] != '/data' ? 'dir, ' : '') + ('enable-debug-command' in self ? 'enable-debug-command, ' : '') + ('enable-module-command' in self ? 'enable-module-command, ' : '') + ('enable-protected-configs' in self ? 'enable-protected-configs, ' : '') + ('include' in self ? 'include, ' : '') + ('masterauth' in self ? 'masterauth, ' : '') + ('masteruser' in self ? 'masteruser, ' : '') + ('pidfile' in self ? 'pidfile, ' : '') + ('port' in self && self['port'] != 6379 && self['port'] != '6379' ? 'port, ' : '') + ('primaryauth' in self ? 'primaryauth, ' : '') + ('primaryuser' in self ? 'primaryuser, ' : '') + ('protected-mode' in self && self['protected-mode'] != 'no' ? 'protected-mode, ' : '') + ('rename-command' in self ? 'rename-command, ' : '') + ('replica-announce-ip' in self ? 'replica-announce-ip, ' : '') + ('replica-announce-port' in self ? 'replica-announce-port, ' : '') + ('replica-announced' in self && self['replica-announced'] != 'yes' ? 'replica-announced, ' : '') + ('replica-ignore-maxmemory' in self && self['replica-ignore-maxmemory'] != 'yes' ? 'replica-ignore-maxmemory, ' : '') + ('replica-read-only' in self && self['replica-read-only'] != 'yes' ? 'replica-read-only, ' : '') + ('replicaof' in self ? 'replicaof, ' : '') + ('requirepass' in self ? 'requirepass, ' : '') + ('slaveof' in self ? 'slaveof, ' : '') + ('supervised' in self && self['supervised'] != 'no' ? 'supervised, ' : '') + ('unixsocket' in self ? 'unixsocket, ' : '') + ('unixsocketperm' in self ? 'unixsocketperm, ' : '') + ('user' in self ? 'user, ' : '') + (self.exists(key, key.startsWith('cluster-')) ? 'cluster-*, ' : '') + (self.exists(key, key.startsWith('tls-')) ? 'tls-*, ' : '') + 'which the operator sets itself or which would break the group. Instead of cluster-enabled, create a ShardedPipeline'"
                      rule: "!('aclfile' in self || 'appenddirname' in self && self['appenddirname'] != 'appendonlydir' || 'appendfilename' in self && self['appendfilename'] != 'appendonly.aof' || 'bind' in self && self['bind'] != '* -::*' && self['bind'] != '0.0.0.0' || 'bind-source-addr' in self || 'daemonize' in self && self['daemonize'] != 'no' || 'dbfilename' in self && self['dbfilename'] != 'dump.rdb' || 'dir' in self && self['dir'] != './' && self['dir'] != '/data' || 'enable-debug-command' in self || 'enable-module-command' in self || 'enable-protected-configs' in self || 'include' in self || 'masterauth' in self || 'masteruser' in self || 'pidfile' in self || 'port' in self && self['port'] != 6379 && self['port'] != '6379' || 'primaryauth' in self || 'primaryuser' in self || 'protected-mode' in self && self['protected-mode'] != 'no' || 'rename-command' in self || 'replica-announce-ip' in self || 'replica-announce-port' in self || 'replica-announced' in self && self['replica-announced'] != 'yes' || 'replica-ignore-maxmemory' in self && self['replica-ignore-maxmemory'] != 'yes' || 'replica-read-only' in self && self['replica-read-only'] != 'yes' || 'replicaof' in self || 'requirepass' in self || 'slaveof' in self || 'supervised' in self && self['supervised'] != 'no' || 'unixsocket' in self || 'unixsocketperm' in self || 'user' in self || self.exists(key, key.startsWith('cluster-')) || self.exists(key, key.startsWith('tls-')))"
                  customConfig:
                    description: |-
                      Lines of redis.conf, one directive each. Applied with `CONFIG SET` where possible, otherwise
                      by a rolling update.
                    items:
                      maxLength: 1024
                      type: string
                      x-kubernetes-validations:
                      - messageExpression: "'remove ' + self + ', which the operator sets itself or which would break the group'"
                        rule: "!self.matches(r'(?i)^\\s*(aclfile|bind-source-addr|enable-debug-command|enable-module-command|enable-protected-configs|include|masterauth|masteruser|pidfile|primaryauth|primaryuser|rename-command|replica-announce-ip|replica-announce-port|replicaof|requirepass|slaveof|unixsocket|unixsocketperm|user|cluster-[-a-z0-9]*|tls-[-a-z0-9]*)(\\s|$)')"
                      - messageExpression: "'remove ' + self + ', which the operator sets itself or which would break the group'"
                        rule: "!self.matches(r'(?i)^\\s*(appenddirname|appendfilename|bind|daemonize|dbfilename|dir|port|protected-mode|replica-announced|replica-ignore-maxmemory|replica-read-only|supervised)(\\s|$)') || self.matches(r'(?i)^\\s*(appenddirname\\s+[\\x22\\x27]?appendonlydir|appendfilename\\s+[\\x22\\x27]?appendonly\\.aof|bind\\s+[\\x22\\x27]?\\*\\s+-::\\*|bind\\s+[\\x22\\x27]?0\\.0\\.0\\.0|daemonize\\s+[\\x22\\x27]?no|dbfilename\\s+[\\x22\\x27]?dump\\.rdb|dir\\s+[\\x22\\x27]?\\./|dir\\s+[\\x22\\x27]?/data|port\\s+[\\x22\\x27]?6379|protected-mode\\s+[\\x22\\x27]?no|replica-announced\\s+[\\x22\\x27]?yes|replica-ignore-maxmemory\\s+[\\x22\\x27]?yes|replica-read-only\\s+[\\x22\\x27]?yes|supervised\\s+[\\x22\\x27]?no)[\\x22\\x27]?\\s*$')"
                      - messageExpression: "'servers cannot read the size in ' + self + '; write kb for Ki, mb for Mi, gb for Gi, as in maxmemory 1gb'"
                        rule: "!self.matches(r'(?i)^\\s*(active-defrag-ignore-bytes|auto-aof-rewrite-min-size|client-output-buffer-limit|client-query-buffer-limit|hash-max-listpack-value|hash-max-ziplist-value|hll-sparse-max-bytes|maxmemory|maxmemory-clients|proto-max-bulk-len|repl-backlog-size|set-max-listpack-value|stream-node-max-bytes|zset-max-listpack-value|zset-max-ziplist-value)\\s(.*\\s)?[0-9.]+[KMGT]iB?(\\s|$)')"
                    maxItems: 128
                    type: array
                    x-kubernetes-validations:
                    - message: "spec.pipeline.customConfig: each item must be one line: an unquoted directive name, then its values"
                      rule: >-
                        self.all(line, !line.matches(r'[\r\n]') &&
                        line.matches(r'^\s*($|#|[A-Za-z][-_A-Za-z0-9]*($|\s))'))
                  disruptionBudget:
                    description: The disruption budget of the data pods.
                    properties:
                      enabled:
                        description: |-
                          Create the budget. Without it, node drains can evict all pods at once, including the last
                          copy of the data. Defaults to `true`.
                        type: boolean
                    type: object
                  exporter:
                    description: >-
                      A `redis_exporter` sidecar in each data pod, on port 9121 of the Service
                      `pipeline-<NAME>`.
                    nullable: true
                    properties:
                      args:
                        description: |-
                          Exporter arguments. The operator sets addresses and credentials; the exporter's user cannot
                          read keys.
                        items:
                          type: string
                        type: array
                      disableProbes:
                        description: >-
                          Omit the exporter's liveness probe, which can fail under heavy load. Defaults
                          to `false`.
                        type: boolean
                      enabled:
                        description: Run the exporter. Defaults to `false`.
                        type: boolean
                      env:
                        description: Additional environment variables.
                        items:
                          properties:
                            name:
                              type: string
                            value:
                              type: string
                            valueFrom:
                              properties:
                                configMapKeyRef:
                                  properties:
                                    key:
                                      type: string
                                    name:
                                      type: string
                                    optional:
                                      type: boolean
                                  required:
                                  - key
                                  - name
                                  type: object
                                fieldRef:
                                  properties:
                                    apiVersion:
                                      type: string
                                    fieldPath:
                                      type: string
                                  required:
                                  - fieldPath
                                  type: object
                                fileKeyRef:
                                  properties:
                                    key:
                                      type: string
                                    optional:
                                      type: boolean
                                    path:
                                      type: string
                                    volumeName:
                                      type: string
                                  required:
                                  - key
                                  - path
                                  - volumeName
                                  type: object
                                resourceFieldRef:
                                  properties:
                                    containerName:
                                      type: string
                                    divisor:
                                      nullable: true
                                      x-kubernetes-int-or-string: true
                                    resource:
                                      type: string
                                  required:
                                  - resource
                                  type: object
                                secretKeyRef:
                                  properties:
                                    key:
                                      type: string
                                    name:
                                      type: string
                                    optional:
                                      type: boolean
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                          required:
                          - name
                          type: object
                        type: array
                      image:
                        description: |-
                          Exporter image. Defaults to `docker.io/oliver006/redis_exporter:v1.86.0`, or the operator's
                          `--exporter-image`.
                        maxLength: 512
                        minLength: 1
                        nullable: true
                        type: string
                      imagePullPolicy:
                        description: Image pull policy. Defaults to `IfNotPresent`.
                        enum:
                        - Always
                        - IfNotPresent
                        - Never
                        nullable: true
                        type: string
                      resources:
                        description: Resources of the exporter container. Defaults to requests of 10m CPU and 24Mi.
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                    type: object
                  hardAntiAffinity:
                    description: Never schedule two data pods on one node. Defaults to `spec.hardAntiAffinity`.
                    nullable: true
                    type: boolean
                  image:
                    description: |-
                      Server image: Redis 7.0 or later, or Valkey. A group keeps the default that it was created
                      with. Defaults to `docker.io/library/redis:7.2.17`, or the operator's `--redis-image`.
                    maxLength: 512
                    minLength: 1
                    nullable: true
                    type: string
                  imagePullPolicy:
                    description: Image pull policy. Defaults to `IfNotPresent`.
                    enum:
                    - Always
                    - IfNotPresent
                    - Never
                    nullable: true
                    type: string
                  imagePullSecrets:
                    description: Pull secrets for all images of the data pods.
                    items:
                      properties:
                        name:
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                  installerResources:
                    description: |-
                      Resources of the `installer` container, which copies the agent and forwards clients after a
                      container kill. Set them if a
                      limit range or quota requires more. Defaults to requests of 1m CPU and 2Mi (50m and 32Mi in
                      Guaranteed pods), limited to 32Mi.
                    nullable: true
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  masterUpdateStrategy:
                    description: |-
                      With `Supervised`, a rolling update stops before the master until you request a switchover.
                      Defaults to `Unsupervised`.
                    enum:
                    - Unsupervised
                    - Supervised
                    nullable: true
                    type: string
                  memory:
                    description: |-
                      How `maxmemory` is derived from the memory limit. A group that ran under a limit before this field existed gets a
                      derived `maxmemory` only when the field is set.
                    nullable: true
                    properties:
                      clientsPercent:
                        description: |-
                          `maxmemory-clients`, in percent of the container's memory limit. Beyond it, the server disconnects the clients with the
                          largest buffers. Also limits the size of one reply or value. 0 sets none of these limits. Directives take precedence.
                          Defaults to 12, except in groups that had a memory limit before the operator had this field.
                        format: int32
                        maximum: 50.0
                        minimum: 0.0
                        nullable: true
                        type: integer
                      maxMemoryPercent:
                        description: |-
                          `maxmemory`, in percent of the container's memory limit. The rest is left for forks and replication buffers. 0 sets no
                          `maxmemory`. A `maxmemory` directive takes precedence. The default rises with the limit, from 50 below 128Mi to 83 from
                          about 1Gi. It is 50 for servers whose writes the agent cannot delay.
                        format: int32
                        maximum: 90.0
                        minimum: 0.0
                        nullable: true
                        type: integer
                    type: object
                  modules:
                    description: Modules that the servers load. A change causes a rolling update.
                    properties:
                      bundled:
                        description: |-
                          Load the modules bundled with `redis:8` or `valkey-bundle` images, such as JSON and search.
                          Defaults to `false`.
                        type: boolean
                      load:
                        description: Modules to load, in order, from the image or from a volume in `podTemplate`.
                        items:
                          description: A module and its arguments.
                          properties:
                            args:
                              description: Module arguments.
                              items:
                                type: string
                              type: array
                            path:
                              description: Absolute path of the shared library.
                              maxLength: 512
                              pattern: ^/
                              type: string
                          required:
                          - path
                          type: object
                        maxItems: 32
                        type: array
                    type: object
                  podTemplate:
                    description: >-
                      Merged over the generated template of the data pods. A change causes a rolling
                      update.
                    properties:
                      fixedIds:
                        description: |-
                          Set `runAsUser`, `runAsGroup` and `fsGroup` to 999 in data pods and 65532 in Duke pods. With
                          `false`, the platform or `spec.securityContext` must supply them. Defaults to `true`, except
                          for new groups on OpenShift.
                        nullable: true
                        type: boolean
                      metadata:
                        description: Labels and annotations of the pods.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: Additional annotations.
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            description: >-
                              Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                              and its other labels cannot be set.
                            type: object
                        type: object
                      spec:
                        description: |-
                          A partial Kubernetes pod spec. Containers merge by name: `pipeline`, `installer`, `duke` and
                          `exporter` accept `env`, `envFrom`, `volumeMounts`, `securityContext`, `livenessProbe` and
                          `startupProbe`; other names add sidecars. Unknown fields, and settings that would break the
                          group, make the Pipeline `Invalid`.
                        properties:
                          hostNetwork:
                            description: Must be false.
                            type: boolean
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                        - fieldPath: .hostNetwork
                          message: >-
                            the host network is not supported, because each pod needs its own IP address;
                            remove it
                          rule: "!has(self.hostNetwork) || !self.hostNetwork"
                    type: object
                  replicas:
                    description: Number of data pods including the master, from 1 to 64. Defaults to `3`.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: "spec.pipeline.replicas: must be between 1 and 64"
                      rule: self >= 1 && self <= 64
                  resizePolicy:
                    description: |-
                      How new CPU and memory values are applied. `InPlace` resizes running pods, and falls back to a
                      rolling update. Defaults to `InPlace`.
                    enum:
                    - InPlace
                    - Restart
                    nullable: true
                    type: string
                  resources:
                    description: |-
                      Resources of the server container, which includes the agent. Unless they name memory, the request
                      and the limit are 512Mi, or twice a larger `maxmemory` directive at creation. A memory request alone sets no
                      limit. Defaults to that and a request of 50m CPU.
                    nullable: true
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  shutdownConfigMap:
                    description: |-
                      ConfigMap whose key `shutdown.sh` runs with `/bin/sh` before a server stops, for at most two
                      thirds of the grace period. A master switches over meanwhile, so the script may reach the
                      new master at the local address.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  storage:
                    description: |-
                      Storage for the data directory. Defaults to one PVC per data pod, of four times the memory limit at creation, rounded up
                      to whole GiB and at least 4Gi. A group with PVCs keeps an AOF unless it sets `appendonly`. A cache, which is a group created
                      with an `allkeys-*` policy, gets neither by default while it has such a policy.
                    nullable: true
                    properties:
                      emptyDir:
                        description: >-
                          Keep the data in an `emptyDir` volume, which is deleted with the pod, instead
                          of on a PVC.
                        nullable: true
                        properties:
                          medium:
                            type: string
                          mode:
                            format: int32
                            type: integer
                          sizeLimit:
                            nullable: true
                            x-kubernetes-int-or-string: true
                        type: object
                      keepAfterDeletion:
                        description: >-
                          Keep the PVCs when the Pipeline or its StatefulSet is deleted. Defaults to
                          `true`.
                        type: boolean
                      persistentVolumeClaim:
                        description: |-
                          Template for one PVC per data pod, instead of `emptyDir`. Changes of size and class
                          apply to existing PVCs, others only to new ones.
                        nullable: true
                        properties:
                          metadata:
                            description: Name, labels and annotations of the PVCs.
                            nullable: true
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                description: Annotations of the PVCs.
                                type: object
                              labels:
                                additionalProperties:
                                  type: string
                                description: Labels of the PVCs.
                                type: object
                              name:
                                description: Volume name. PVCs are named `<name>-pipeline-<NAME>-<N>`. Defaults to `data`.
                                maxLength: 32
                                minLength: 1
                                nullable: true
                                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                type: string
                            type: object
                          spec:
                            description: |-
                              The PVC spec. `resources.requests.storage` is required; `accessModes` is `ReadWriteOnce` if
                              unset.
                            properties:
                              accessModes:
                                items:
                                  type: string
                                type: array
                              dataSource:
                                properties:
                                  apiGroup:
                                    type: string
                                  kind:
                                    type: string
                                  name:
                                    type: string
                                required:
                                - kind
                                - name
                                type: object
                              dataSourceRef:
                                properties:
                                  apiGroup:
                                    type: string
                                  kind:
                                    type: string
                                  name:
                                    type: string
                                  namespace:
                                    type: string
                                required:
                                - kind
                                - name
                                type: object
                              resources:
                                properties:
                                  limits:
                                    additionalProperties:
                                      description: |-
                                        Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                        The serialization format is:

                                        ``` <quantity>        ::= <signedNumber><suffix>

                                        	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                        <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                        	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                        <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                        	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                        <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                        No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                        When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                        Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                        - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                        The sign will be omitted unless the number is negative.

                                        Examples:

                                        - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                        Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                        Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                        This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                      x-kubernetes-int-or-string: true
                                    type: object
                                  requests:
                                    additionalProperties:
                                      description: |-
                                        Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                        The serialization format is:

                                        ``` <quantity>        ::= <signedNumber><suffix>

                                        	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                        <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                        	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                        <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                        	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                        <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                        No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                        When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                        Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                        - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                        The sign will be omitted unless the number is negative.

                                        Examples:

                                        - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                        Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                        Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                        This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                      x-kubernetes-int-or-string: true
                                    type: object
                                type: object
                              selector:
                                properties:
                                  matchExpressions:
                                    items:
                                      properties:
                                        key:
                                          type: string
                                        operator:
                                          type: string
                                        values:
                                          items:
                                            type: string
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    type: object
                                type: object
                              storageClassName:
                                type: string
                              volumeAttributesClassName:
                                type: string
                              volumeMode:
                                type: string
                              volumeName:
                                type: string
                            type: object
                        required:
                        - spec
                        type: object
                        x-kubernetes-validations:
                        - message: "spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests.storage: required; set a volume size such as 1Gi"
                          rule: >-
                            has(self.spec.resources) && has(self.spec.resources.requests) && 'storage' in
                            self.spec.resources.requests
                      size:
                        description: |-
                          Size of one PVC per data pod, such as `10Gi`: a shorthand for `persistentVolumeClaim`. It
                          can grow but not shrink. `auto` keeps the size of existing PVCs, and gives a group without any the default size.
                        maxLength: 32
                        nullable: true
                        pattern: ^(auto|[1-9][0-9]*(\.[0-9]+)?[MGTP]i?)$
                        type: string
                      storageClassName:
                        description: |-
                          Storage class of the PVCs, without `persistentVolumeClaim`. A change replaces them one at a time. Defaults to the
                          cluster's default class.
                        maxLength: 253
                        nullable: true
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: "spec.pipeline.storage: emptyDir and persistentVolumeClaim are mutually exclusive; remove one"
                      rule: "!(has(self.emptyDir) && has(self.persistentVolumeClaim))"
                    - message: >-
                        set only one of size, emptyDir and persistentVolumeClaim; storageClassName goes
                        with size or alone
                      rule: "!(has(self.size) || has(self.storageClassName)) || !(has(self.emptyDir) || has(self.persistentVolumeClaim))"
                    - message: size must be auto, or a number with a Kubernetes unit, such as 10Gi or 500Mi
                      rule: "!has(self.size) || self.size.matches('^(auto|[0-9.]+[MGTP]i?)$')"
                  terminationGracePeriodSeconds:
                    description: |-
                      Time for a pod to run its shutdown script and save its data, in seconds, from 1 to 3600.
                      When the operator replaces a group's only data pod, saving may take an hour. Defaults to
                      `30`, or to `300` in a group of one pod, which borrows a replica in that time.
                    format: int64
                    nullable: true
                    type: integer
                    x-kubernetes-validations:
                    - message: "spec.pipeline.terminationGracePeriodSeconds: must be between 1 and 3600"
                      rule: self >= 1 && self <= 3600
                  tolerations:
                    description: Tolerations of the data pods. Defaults to `spec.tolerations`.
                    items:
                      properties:
                        effect:
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          format: int64
                          type: integer
                        value:
                          type: string
                      type: object
                    nullable: true
                    type: array
                type: object
                x-kubernetes-validations:
                - message: "spec.pipeline.storage.persistentVolumeClaim.metadata.name: cannot be changed; revert it"
                  rule: "!(has(oldSelf.storage) && (has(oldSelf.storage.size) || has(oldSelf.storage.persistentVolumeClaim))) || (self.?storage.?persistentVolumeClaim.?metadata.?name.hasValue() ? self.storage.persistentVolumeClaim.metadata.name : 'data') == (oldSelf.?storage.?persistentVolumeClaim.?metadata.?name.hasValue() ? oldSelf.storage.persistentVolumeClaim.metadata.name : 'data')"
              readOnly:
                description: >-
                  Reject all writes, so that a standby can be promoted without loss. Defaults to
                  `false`.
                type: boolean
              services:
                description: Settings of the group's Services, and additional Services.
                properties:
                  additional:
                    description: |-
                      More Services, for clients that expect another name. Generated certificates
                      include these names. The operator never takes over an existing Service, but a standby waits for the plugin to hand one over.
                    items:
                      description: An additional Service.
                      properties:
                        discoveryPort:
                          description: >-
                            A further port, which leads to the Dukes. Defaults to none. A headless Service
                            also needs `hostnames` for it.
                          format: int32
                          maximum: 65535.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        hostnames:
                          description: |-
                            Makes the Service headless. Its name and each `<HOSTNAME>.<SERVICE>` resolve to the cluster IP of the group's own Service
                            for the target, so the ports must be the default ones.
                          items:
                            maxLength: 63
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          maxItems: 256
                          type: array
                        keepType:
                          description: |-
                            Keep the type and node ports of a `NodePort` or `LoadBalancer` Service that the group has taken over. A missing Service
                            is still created as `ClusterIP`. Defaults to `false`.
                          type: boolean
                        name:
                          description: Service name. It must not start with `pipeline-` or `duke-`.
                          maxLength: 63
                          pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                          type: string
                          x-kubernetes-validations:
                          - message: >-
                              the prefixes pipeline- and duke- are reserved for generated Services; choose
                              another name
                            rule: "!self.startsWith('pipeline-') && !self.startsWith('duke-')"
                        port:
                          description: The Service's port. Defaults to 6379, or to 26379 for `Discovery`.
                          format: int32
                          maximum: 65535.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        target:
                          description: The pods that the Service selects. `Discovery` means the Dukes.
                          enum:
                          - Master
                          - Replicas
                          - Discovery
                          type: string
                        tlsPort:
                          description: >-
                            The port for TLS clients of the servers. Defaults to 6380. If it equals `port`,
                            the Service has no plaintext port.
                          format: int32
                          maximum: 65535.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                      required:
                      - name
                      - target
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  discovery:
                    description: The Service `duke-<NAME>`.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Additional annotations.
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: Additional labels.
                        type: object
                      trafficDistribution:
                        description: |-
                          `PreferClose`, `PreferSameZone` or `PreferSameNode`, as far as the cluster supports them.
                          Defaults to no preference.
                        pattern: ^(PreferClose|PreferSameZone|PreferSameNode)?$
                        type: string
                    type: object
                  master:
                    description: The Service `pipeline-<NAME>`.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Additional annotations.
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: Additional labels.
                        type: object
                      trafficDistribution:
                        description: |-
                          `PreferClose`, `PreferSameZone` or `PreferSameNode`, as far as the cluster supports them.
                          Defaults to no preference.
                        pattern: ^(PreferClose|PreferSameZone|PreferSameNode)?$
                        type: string
                    type: object
                  masterRequiresReadiness:
                    description: |-
                      Remove the master from its Services while its pod is not Ready, so that a late probe or an unready sidecar stops new
                      connections. The seed Service of shards always does that. Defaults to `false`.
                    type: boolean
                  replicas:
                    description: The Service `pipeline-<NAME>-replicas`.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Additional annotations.
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: Additional labels.
                        type: object
                      trafficDistribution:
                        description: |-
                          `PreferClose`, `PreferSameZone` or `PreferSameNode`, as far as the cluster supports them.
                          Defaults to no preference.
                        pattern: ^(PreferClose|PreferSameZone|PreferSameNode)?$
                        type: string
                    type: object
                type: object
              shard:
                description: Makes the Pipeline one shard of a cluster. Only the operator sets it.
                nullable: true
                properties:
                  backups:
                    description: How its backups and restores fit with those of the other shards.
                    properties:
                      expectsGaps:
                        description: Take no backup for a gap in the archive, because more slots are about to move.
                        type: boolean
                      holdPromotion:
                        description: Promote no restored server yet, because other shards may still fail.
                        type: boolean
                      latest:
                        description: "The time that `bootstrap.time: latest` means on all shards."
                        format: date-time
                        nullable: true
                        type: string
                      neededAfter:
                        description: Take a backup unless one began after this time.
                        format: date-time
                        nullable: true
                        type: string
                      owner:
                        description: >-
                          UID that owns the shard's folder in the store, so that a shard that is added
                          again can use it.
                        nullable: true
                        type: string
                      survey:
                        description: Only read the slot map of the restore's target, and copy no data.
                        type: boolean
                    type: object
                  index:
                    description: Number of the shard, from 0. Immutable.
                    format: int32
                    maximum: 31.0
                    minimum: 0.0
                    type: integer
                  isolated:
                    description: |-
                      Whether other network policies decide which clients reach the data pods. Otherwise the policy that
                      protects the cluster bus admits every source to the other ports.
                    nullable: true
                    type: boolean
                  mayPromote:
                    description: Whether a standby may promote a server, because all shards are ready for that.
                    type: boolean
                  mayUpdate:
                    description: >-
                      Whether a rolling update may restart serving pods now. One shard updates at a
                      time.
                    type: boolean
                  parent:
                    description: Name of the sharded Pipeline. Immutable.
                    maxLength: 40
                    minLength: 1
                    type: string
                  parentServices:
                    description: >-
                      The parent's additional Services, whose names a certificate in `tls.secretName`
                      may have.
                    items:
                      type: string
                    type: array
                  slots:
                    default: ""
                    description: >-
                      Hash slots of the shard, such as `0-5460,6000`. An open step does not change
                      them yet.
                    type: string
                  step:
                    description: The open resharding step, if this shard is its source or target.
                    nullable: true
                    properties:
                      from:
                        description: Index of the source shard.
                        format: int32
                        maximum: 31.0
                        minimum: 0.0
                        type: integer
                      slots:
                        description: The slots.
                        type: string
                      to:
                        description: Index of the target shard.
                        format: int32
                        maximum: 31.0
                        minimum: 0.0
                        type: integer
                    required:
                    - from
                    - slots
                    - to
                    type: object
                  surveysSource:
                    description: Whether a standby only reads its source's slot map, and copies no data.
                    type: boolean
                  version:
                    default: 0
                    description: Version of the slot map. It increases whenever `slots` or `step` changes.
                    format: int64
                    type: integer
                required:
                - index
                - parent
                type: object
              standby:
                description: >-
                  Replicate from another server and accept no writes until promoted. Ignored
                  after promotion.
                nullable: true
                properties:
                  fencedAt:
                    description: |-
                      Where the source's writes ended, as `REPLICATION_ID:OFFSET` for each master. `WhenFenced` then waits for
                      that position, and does not check the source. Set it only while no client can write there.
                    items:
                      type: string
                    maxItems: 256
                    type: array
                  podTemplate:
                    description: Merged over the template of that pod, whose container is `mover`.
                    properties:
                      fixedIds:
                        description: |-
                          Set `runAsUser`, `runAsGroup` and `fsGroup` to 999 in data pods and 65532 in Duke pods. With
                          `false`, the platform or `spec.securityContext` must supply them. Defaults to `true`, except
                          for new groups on OpenShift.
                        nullable: true
                        type: boolean
                      metadata:
                        description: Labels and annotations of the pods.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: Additional annotations.
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            description: >-
                              Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                              and its other labels cannot be set.
                            type: object
                        type: object
                      spec:
                        description: |-
                          A partial Kubernetes pod spec. Containers merge by name: `pipeline`, `installer`, `duke` and
                          `exporter` accept `env`, `envFrom`, `volumeMounts`, `securityContext`, `livenessProbe` and
                          `startupProbe`; other names add sidecars. Unknown fields, and settings that would break the
                          group, make the Pipeline `Invalid`.
                        properties:
                          hostNetwork:
                            description: Must be false.
                            type: boolean
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                        - fieldPath: .hostNetwork
                          message: >-
                            the host network is not supported, because each pod needs its own IP address;
                            remove it
                          rule: "!has(self.hostNetwork) || !self.hostNetwork"
                    type: object
                  promote:
                    description: When to stop following and accept writes.
                    enum:
                    - Never
                    - WhenFenced
                    - Force
                    type: string
                  resources:
                    description: Resources of the link pod, which connects the servers to the source.
                    nullable: true
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          description: |-
                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                            The serialization format is:

                            ``` <quantity>        ::= <signedNumber><suffix>

                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                            The sign will be omitted unless the number is negative.

                            Examples:

                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  source:
                    description: The server or Sentinel group to follow. Set `address` or `sentinel`.
                    properties:
                      address:
                        description: >-
                          The source's master, as `host:port`. For a `ShardedPipeline`, also any server
                          of a cluster.
                        nullable: true
                        type: string
                      passwordKey:
                        description: Key of the password in that Secret. Defaults to `password`.
                        nullable: true
                        type: string
                      replicaAddress:
                        description: A replica of the source to copy from, as `host:port`. Ignored for a cluster.
                        nullable: true
                        type: string
                      secretName:
                        description: Secret with the key `password` and optionally `username`.
                        nullable: true
                        type: string
                      sentinel:
                        description: The Sentinels that know the source's master and replicas.
                        nullable: true
                        properties:
                          addresses:
                            description: Sentinel addresses, as `host:port`.
                            items:
                              type: string
                            maxItems: 16
                            minItems: 1
                            type: array
                          masterName:
                            description: Name of the monitored master. Defaults to `mymaster`.
                            nullable: true
                            type: string
                          passwordKey:
                            description: Key of the password in that Secret. Defaults to `password`.
                            nullable: true
                            type: string
                          secretName:
                            description: Secret with the Sentinels' `password` and optionally `username`.
                            nullable: true
                            type: string
                        required:
                        - addresses
                        type: object
                      tls:
                        description: Connect with TLS. `{}` trusts public CAs.
                        nullable: true
                        properties:
                          secretName:
                            description: >-
                              Secret with the source's `ca.crt`, and optionally a client's `tls.crt` and
                              `tls.key`.
                            nullable: true
                            type: string
                          serverName:
                            description: >-
                              Name that the source's certificate must have. Defaults to any name with
                              `secretName`, else the host.
                            nullable: true
                            type: string
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of address and sentinel
                      rule: has(self.address) != has(self.sentinel)
                required:
                - source
                type: object
              tls:
                description: |-
                  TLS for clients and all traffic within the group. With `{}` the operator runs a CA, in the
                  Secret `pipeline-<NAME>-ca`, and renews the certificate. By default, only `internalTls` applies.
                nullable: true
                properties:
                  clientAuth:
                    description: >-
                      Whether clients must present a certificate signed by a CA in `ca.crt`. Defaults
                      to `None`.
                    enum:
                    - None
                    - Optional
                    - Require
                    type: string
                  issuerRef:
                    description: >-
                      A cert-manager issuer that issues and renews the certificate. Excludes
                      `secretName`.
                    nullable: true
                    properties:
                      group:
                        default: cert-manager.io
                        description: API group of the issuer.
                        type: string
                      kind:
                        default: Issuer
                        description: "`Issuer` (in the Pipeline's namespace), `ClusterIssuer`, or the kind of an external issuer."
                        type: string
                      name:
                        description: Name of the issuer.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  plaintext:
                    description: |-
                      Whether clients may also connect without TLS, for example during a migration. Defaults to
                      `Denied`.
                    enum:
                    - Allowed
                    - Denied
                    type: string
                  secretName:
                    description: |-
                      Your Secret with `tls.crt`, `tls.key` and `ca.crt`. Changes are applied without restarts.
                      Defaults to a generated certificate.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: "spec.tls: secretName and issuerRef are mutually exclusive; remove one"
                  rule: "!has(self.secretName) || !has(self.issuerRef)"
              tolerations:
                description: Tolerations of all pods. `tolerations` in `pipeline` or `duke` overrides them.
                items:
                  properties:
                    effect:
                      type: string
                    key:
                      type: string
                    operator:
                      type: string
                    tolerationSeconds:
                      format: int64
                      type: integer
                    value:
                      type: string
                  type: object
                type: array
            type: object
          status:
            default:
              observedGeneration: -1
            description: The observed state of a Pipeline.
            nullable: true
            properties:
              appendFsync:
                description: The master's last observed `appendfsync`, with `AckedDurable`.
                nullable: true
                type: string
              backup:
                description: What can be restored from the store of `spec.backup`, newest first.
                nullable: true
                properties:
                  backups:
                    default: []
                    description: The last ten verified backups.
                    items:
                      description: A verified backup.
                      properties:
                        id:
                          description: The value for `spec.bootstrap.backup`.
                          type: string
                        sizeBytes:
                          description: Size of the RDB file.
                          format: int64
                          type: integer
                        time:
                          description: When the snapshot began.
                          format: date-time
                          type: string
                      required:
                      - id
                      - sizeBytes
                      - time
                      type: object
                    type: array
                  flushes:
                    default: []
                    description: The last ten archived `FLUSHALL`, `FLUSHDB` and `SWAPDB` commands.
                    items:
                      description: A command that discarded or swapped a database.
                      properties:
                        command:
                          description: Name of the command.
                          type: string
                        position:
                          description: The value for `spec.bootstrap.before`.
                          type: string
                        time:
                          description: When it was archived.
                          format: date-time
                          type: string
                      required:
                      - command
                      - position
                      - time
                      type: object
                    type: array
                  held:
                    description: |-
                      Backups that do not expire, because data was lost after them. `kubectl pipeline backup --release`
                      releases them.
                    items:
                      description: The last backup before a loss of data.
                      properties:
                        gap:
                          description: The next period that cannot be restored.
                          nullable: true
                          properties:
                            from:
                              description: The last recoverable time before it.
                              format: date-time
                              type: string
                            to:
                              description: The first recoverable time after it.
                              format: date-time
                              type: string
                          required:
                          - from
                          - to
                          type: object
                        id:
                          description: The value for `spec.bootstrap.backup`.
                          type: string
                        lostKeys:
                          description: |-
                            Estimated number of the backup's keys that were lost. 0 if only the archive or another shard
                            shows the loss.
                          format: int64
                          type: integer
                        time:
                          description: When the snapshot began.
                          format: date-time
                          type: string
                        until:
                          description: When the first backup after the loss began. The archive is held up to this time.
                          format: date-time
                          type: string
                      required:
                      - id
                      - lostKeys
                      - time
                      - until
                      type: object
                    type: array
                  recoverable:
                    default: []
                    description: >-
                      Periods in which any time can be restored. Between two of them, the archive has
                      a gap.
                    items:
                      description: A period without gaps.
                      properties:
                        from:
                          description: The first recoverable time.
                          format: date-time
                          type: string
                        to:
                          description: >-
                            The last recoverable time. Absent if the range was still growing when last
                            observed.
                          format: date-time
                          nullable: true
                          type: string
                      required:
                      - from
                      type: object
                    type: array
                  store:
                    description: The store that the lists describe.
                    type: string
                required:
                - store
                type: object
              binding:
                description: The Service Binding Secret.
                nullable: true
                properties:
                  name:
                    description: Name of the Secret.
                    type: string
                required:
                - name
                type: object
              class:
                description: What the group has from its `PipelineClass`.
                nullable: true
                properties:
                  applied:
                    description: >-
                      The defaults that the group has taken. During an update, those of
                      `maintenance.update.class` apply.
                    nullable: true
                    properties:
                      defaults:
                        description: Those defaults as JSON, with the group's former values for the fields in `held`.
                        type: string
                      digest:
                        description: Identifies the class's `spec.defaults`.
                        type: string
                      held:
                        description: >-
                          The fields whose change would have cost the group a protection, a login or an
                          address.
                        items:
                          type: string
                        type: array
                      name:
                        description: Name of the class.
                        type: string
                    required:
                    - digest
                    - name
                    type: object
                  name:
                    default: ""
                    description: The class that the group follows. Empty if the spec declines classes.
                    type: string
                  outsideLimits:
                    description: The limits of the class that the group exceeds.
                    items:
                      type: string
                    type: array
                  usage:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: >-
                      The sizes and missing protections of the last accepted spec. A stricter limit
                      does not take them away.
                    type: object
                type: object
              conditions:
                default: []
                description: Standard Kubernetes conditions.
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      type: string
                    observedGeneration:
                      format: int64
                      type: integer
                    reason:
                      type: string
                    status:
                      type: string
                    type:
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              dataNodes:
                default: []
                description: |-
                  Pods that hold, or last held, the data. Used for recovery, and updated only while there is a
                  master.
                items:
                  description: A pod that holds, or last held, the data.
                  properties:
                    address:
                      description: Server address, as `ip:port`.
                      type: string
                    caughtUp:
                      description: |-
                        Run ID of the last process seen to catch up, where writes are confirmed. Only it and its
                        clean restarts count as holding all acknowledged writes.
                      nullable: true
                      type: string
                    claim:
                      description: UID of the PVC, if the data outlives the pod.
                      nullable: true
                      type: string
                    inSync:
                      default: false
                      description: Whether the server was in sync when last observed.
                      type: boolean
                    node:
                      description: Kubernetes node of the pod.
                      type: string
                    pod:
                      description: Pod name.
                      type: string
                    runId:
                      description: Run ID of the server process.
                      nullable: true
                      type: string
                    uid:
                      description: Pod UID.
                      type: string
                  required:
                  - address
                  - node
                  - pod
                  - uid
                  type: object
                type: array
              defaults:
                description: >-
                  The defaults that apply because the spec does not set these fields. Absent in a
                  group that was created without defaults.
                nullable: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              discovery:
                description: >-
                  The hostnames of `spec.discovery`, once they resolve and the certificate covers
                  them.
                nullable: true
                properties:
                  announce:
                    default: IP
                    description: >-
                      What clients receive. A shard announces `IP` until all servers know each
                      other's hostnames.
                    enum:
                    - IP
                    - Hostname
                    type: string
                  dukeHost:
                    description: The hostname by which the Dukes list each other. Absent in a shard.
                    nullable: true
                    type: string
                  hosts:
                    additionalProperties:
                      type: string
                    default: {}
                    description: The hostname of each data pod.
                    type: object
                type: object
              dukes:
                description: Dukes that exist.
                format: int32
                nullable: true
                type: integer
              dukesColumn:
                description: Ready and desired Dukes, such as `3/3`.
                nullable: true
                type: string
              durability:
                description: Durability class under which the master last accepted writes.
                nullable: true
                type: string
              epoch:
                description: Epoch in which the current master was elected.
                format: int64
                nullable: true
                type: integer
              external:
                description: Addresses for clients outside the cluster.
                items:
                  description: The address of an external Service.
                  properties:
                    host:
                      description: DNS name or IP address.
                      type: string
                    pod:
                      description: Name of the data pod, if the target is `Pod`.
                      nullable: true
                      type: string
                    port:
                      description: Plaintext port. The `Sentinel` port serves TLS too.
                      format: int32
                      nullable: true
                      type: integer
                    service:
                      description: Service name.
                      type: string
                    target:
                      description: "`Master`, `Replicas`, `Sentinel` or `Pod`."
                      type: string
                    tlsPort:
                      description: TLS port of the data servers.
                      format: int32
                      nullable: true
                      type: integer
                  required:
                  - host
                  - service
                  - target
                  type: object
                type: array
              failovers:
                default: []
                description: The last ten changes of master, the newest first.
                items:
                  description: A change of master.
                  properties:
                    cause:
                      default: ""
                      description: Why the master changed.
                      type: string
                    discardedBytes:
                      description: |-
                        Unreplicated data that the previous master discarded on rejoining, in bytes, including
                        replication pings.
                      format: int64
                      nullable: true
                      type: integer
                    epoch:
                      description: The epoch in which the new master was elected.
                      format: int64
                      type: integer
                    evidence:
                      description: Why the Dukes considered the previous master down, if known.
                      nullable: true
                      type: string
                    from:
                      default: ""
                      description: Previous master pod. Empty for the first master.
                      type: string
                    kind:
                      description: "`Outage` (failover), `Order` (switchover), `Seeding` (bootstrap) or `Unknown`."
                      type: string
                    time:
                      description: When the operator observed the change.
                      format: date-time
                      type: string
                    timings:
                      description: >-
                        Duration of each consecutive stage. Absent if the leading Duke stopped before
                        reporting.
                      nullable: true
                      properties:
                        agreement:
                          description: Until a quorum agreed, in milliseconds. Absent for switchovers.
                          format: int64
                          nullable: true
                          type: integer
                        detection:
                          description: |-
                            From the master's last sign of life until a Duke marked it down, in milliseconds. Absent for
                            switchovers.
                          format: int64
                          nullable: true
                          type: integer
                        election:
                          description: Until the Dukes elected a leader, in milliseconds.
                          format: int64
                          type: integer
                        promotion:
                          description: Until the new master accepted writes, in milliseconds.
                          format: int64
                          type: integer
                        selection:
                          description: |-
                            Until the leader sent the promotion, in milliseconds. Includes a healthy master stepping
                            down.
                          format: int64
                          type: integer
                      required:
                      - election
                      - promotion
                      - selection
                      type: object
                    to:
                      description: The pod that became master.
                      type: string
                  required:
                  - epoch
                  - kind
                  - time
                  - to
                  type: object
                type: array
              generation:
                description: "No longer written: use `seedGeneration`."
                format: int64
                nullable: true
                type: integer
              hadData:
                description: >-
                  Whether the master ever held a key. If so, an empty bootstrap is reported as
                  data loss.
                nullable: true
                type: boolean
              histories:
                default: []
                description: The group's replication IDs, newest first, used to compare restarted servers.
                items:
                  type: string
                type: array
              image:
                description: The image of the master's server.
                nullable: true
                type: string
              lastFailover:
                description: "No longer written: use `failovers`."
                nullable: true
                properties:
                  epoch:
                    description: The epoch of the election.
                    format: int64
                    type: integer
                  from:
                    default: ""
                    description: The pod of the former master. Empty if unknown.
                    type: string
                  time:
                    description: When the operator observed the change.
                    format: date-time
                    type: string
                  to:
                    description: The pod that was promoted.
                    type: string
                required:
                - epoch
                - time
                - to
                type: object
              lastMaster:
                description: |-
                  The most recent master, which locates the newest data after a total outage. Cleared only when a restore or standby
                  replaces the data.
                nullable: true
                properties:
                  address:
                    description: Server address, as `ip:port`.
                    type: string
                  pod:
                    description: Pod name.
                    type: string
                required:
                - address
                - pod
                type: object
              maintenance:
                description: >-
                  What the operator has changed, or is about to change, without an edit of the
                  spec.
                nullable: true
                properties:
                  image:
                    description: Patch release that replaces the default image, or the spec's series tag.
                    nullable: true
                    type: string
                  memory:
                    description: Memory limit that the servers have grown to.
                    nullable: true
                    type: string
                  storage:
                    description: Size that the PVCs have grown, or are growing, to.
                    nullable: true
                    type: string
                  update:
                    description: The pending, current or last automatic update.
                    nullable: true
                    properties:
                      class:
                        description: Defaults of the group's class that the update brings.
                        nullable: true
                        properties:
                          defaults:
                            description: Those defaults as JSON, with the group's former values for the fields in `held`.
                            type: string
                          digest:
                            description: Identifies the class's `spec.defaults`.
                            type: string
                          held:
                            description: >-
                              The fields whose change would have cost the group a protection, a login or an
                              address.
                            items:
                              type: string
                            type: array
                          name:
                            description: Name of the class.
                            type: string
                        required:
                        - digest
                        - name
                        type: object
                      image:
                        description: Server patch release that the update brings.
                        nullable: true
                        type: string
                      operator:
                        description: The operator's version, and a hash of its default Duke and exporter images.
                        type: string
                      since:
                        description: >-
                          When the update became available, changed its stage after starting, or last
                          made progress.
                        format: date-time
                        type: string
                      stage:
                        description: "`Pending`, `Queued`, `Running`, `Settling`, `Suspended`, `Failed` or `Done`."
                        type: string
                      startedAt:
                        description: When the update started.
                        format: date-time
                        nullable: true
                        type: string
                      templates:
                        description: Whether the update brings that operator's pod templates.
                        type: boolean
                    required:
                    - operator
                    - since
                    - stage
                    type: object
                type: object
              master:
                description: Name of the master pod. Absent while there is no master.
                nullable: true
                type: string
              masterAddress:
                description: Address of the master, as `ip:port`.
                nullable: true
                type: string
              masterSince:
                description: When the current master was promoted.
                format: date-time
                nullable: true
                type: string
              memory:
                description: The memory and buffer sizes that the operator derived.
                nullable: true
                properties:
                  backlogBytes:
                    description: "`repl-backlog-size`, in bytes."
                    format: int64
                    nullable: true
                    type: integer
                  clientsBytes:
                    description: The memory for all clients' buffers (`maxmemory-clients`), in bytes.
                    format: int64
                    nullable: true
                    type: integer
                  maxMemoryBytes:
                    description: "`maxmemory`, in bytes."
                    format: int64
                    nullable: true
                    type: integer
                  replicaBufferBytes:
                    description: The hard `client-output-buffer-limit` of replicas, in bytes.
                    format: int64
                    nullable: true
                    type: integer
                type: object
              nodes:
                default: []
                description: Last reported state of each server.
                items:
                  description: The state of one server.
                  properties:
                    inSync:
                      default: false
                      description: Whether the server is the master or a synchronized replica.
                      type: boolean
                    keys:
                      description: Number of keys. Refreshed together with `offset`.
                      format: int64
                      nullable: true
                      type: integer
                    lagBytes:
                      description: |-
                        Replication lag in bytes, as a power of two; 0 below 1 MiB. Absent while the replication IDs
                        differ.
                      format: int64
                      nullable: true
                      type: integer
                    linkUp:
                      description: Whether the replica's link to the master is up.
                      nullable: true
                      type: boolean
                    node:
                      description: Kubernetes node of the pod.
                      nullable: true
                      type: string
                    offset:
                      description: >-
                        Replication offset in bytes. Refreshed only when other server state changes, or
                        while no server is master.
                      format: int64
                      nullable: true
                      type: integer
                    pod:
                      description: Pod name.
                      type: string
                    revision:
                      description: StatefulSet revision of the pod.
                      type: string
                    role:
                      description: "`master` or `replica`. Absent while the server is unreachable."
                      nullable: true
                      type: string
                    sync:
                      description: The progress of a running full sync, or of loading data from disk.
                      nullable: true
                      properties:
                        percent:
                          description: >-
                            Progress of the stage in percent, in steps of 10. Absent if the server does not
                            report it.
                          format: int32
                          nullable: true
                          type: integer
                        stage:
                          description: "`Transferring` or `Loading`."
                          type: string
                      required:
                      - stage
                      type: object
                    version:
                      description: Server version.
                      nullable: true
                      type: string
                    zone:
                      description: >-
                        Zone of the node. Before Kubernetes 1.35, the operator needs permission to get
                        Nodes for this.
                      nullable: true
                      type: string
                  required:
                  - pod
                  - revision
                  type: object
                type: array
              observedGeneration:
                description: The `metadata.generation` that this status describes.
                format: int64
                nullable: true
                type: integer
              pendingRestart:
                default: []
                description: Data pods that await a restart for a new revision or a start-only directive.
                items:
                  type: string
                type: array
              phase:
                description: |-
                  Summary: `Pending`, `Ready`, `Updating`, `FailingOver`, `Degraded`, `Invalid`, `Paused`,
                  `Hibernating`, `Hibernated` or `Deleting`.
                  Automation should read `conditions`.
                nullable: true
                type: string
              phaseReason:
                description: >-
                  Why the phase is not `Ready`, and the remedy. With `Ready`, any caveat, such as
                  `readOnly`.
                nullable: true
                type: string
              readyDukes:
                description: Dukes that are ready.
                format: int32
                nullable: true
                type: integer
              readyReplicas:
                description: Data pods that are ready.
                format: int32
                nullable: true
                type: integer
              replicas:
                description: Data pods that exist.
                format: int32
                nullable: true
                type: integer
              replicasColumn:
                description: Ready and desired data pods, such as `3/3`.
                nullable: true
                type: string
              restore:
                description: Progress of `spec.bootstrap`.
                nullable: true
                properties:
                  backupStore:
                    description: The part that the store of `spec.backup` has in a restore.
                    nullable: true
                    properties:
                      isSource:
                        default: false
                        description: Whether the data comes from that store.
                        type: boolean
                      latest:
                        description: >-
                          The time of the newest state that a Pipeline of this namespace and name has
                          stored there.
                        format: date-time
                        nullable: true
                        type: string
                      store:
                        default: ""
                        description: The store's location.
                        type: string
                    type: object
                  fenced:
                    description: Whether a standby's source rejects writes.
                    type: boolean
                  findings:
                    description: Problems to fix before promoting a standby, or the writes that a restore lacks.
                    items:
                      type: string
                    type: array
                  history:
                    description: |-
                      Replication ID of a standby's data. A source that does not continue it is refused. If a new group with backups
                      found data on its volumes, that data's replication IDs.
                    nullable: true
                    type: string
                  lagSeconds:
                    description: Seconds by which a standby trails its source, rounded down to a power of two.
                    format: int64
                    nullable: true
                    type: integer
                  lastContact:
                    description: When a standby last received data. Present only after it lost its source.
                    format: date-time
                    nullable: true
                    type: string
                  position:
                    description: "`REPLICATION_ID:OFFSET` that the first master must have. Absent in a forced promotion."
                    nullable: true
                    type: string
                  source:
                    description: The backup or server that the data comes from.
                    nullable: true
                    type: string
                  stage:
                    description: "`Pending`, `Demoting`, `Following`, `Promoting` or `Promoted`."
                    type: string
                required:
                - stage
                type: object
              seedGeneration:
                description: Number of times the operator has bootstrapped the group.
                format: int64
                nullable: true
                type: integer
              selector:
                description: Selects the data pods, for the scale subresource.
                nullable: true
                type: string
              serverVersion:
                description: The version of the master's server.
                nullable: true
                type: string
              shard:
                description: The state of a shard in its cluster.
                nullable: true
                properties:
                  clusterState:
                    description: "The master's `cluster_state`: `ok` or `fail`."
                    nullable: true
                    type: string
                  dukeVersion:
                    description: The `spec.shard.version` that all Dukes hold.
                    format: int64
                    nullable: true
                    type: integer
                  identities:
                    default: []
                    description: >-
                      Cluster node IDs of the servers that may be running. Each start creates a new
                      one.
                    items:
                      description: The identity of one server process in the cluster.
                      properties:
                        address:
                          description: Server address, as `ip:port`.
                          type: string
                        id:
                          description: Cluster node ID.
                          type: string
                        pod:
                          description: Pod name.
                          type: string
                      required:
                      - address
                      - id
                      - pod
                      type: object
                    type: array
                  joined:
                    default: false
                    description: Whether the masters of the other shards know this shard's servers.
                    type: boolean
                  restoreSlotMap:
                    description: >-
                      The slots of each shard in the data to restore, while
                      `spec.shard.backups.survey` is set.
                    items:
                      type: string
                    type: array
                  slots:
                    description: Hash slots that the master holds. Absent while there is no master.
                    nullable: true
                    type: string
                  sourceSlotMap:
                    description: >-
                      The slots of each master of a standby's source, while
                      `spec.shard.surveysSource` is set.
                    items:
                      type: string
                    type: array
                  updatePending:
                    default: false
                    description: Whether a rolling update has pods left to restart.
                    type: boolean
                type: object
              standby:
                description: Progress of `spec.standby`.
                nullable: true
                properties:
                  backupStore:
                    description: The part that the store of `spec.backup` has in a restore.
                    nullable: true
                    properties:
                      isSource:
                        default: false
                        description: Whether the data comes from that store.
                        type: boolean
                      latest:
                        description: >-
                          The time of the newest state that a Pipeline of this namespace and name has
                          stored there.
                        format: date-time
                        nullable: true
                        type: string
                      store:
                        default: ""
                        description: The store's location.
                        type: string
                    type: object
                  fenced:
                    description: Whether a standby's source rejects writes.
                    type: boolean
                  findings:
                    description: Problems to fix before promoting a standby, or the writes that a restore lacks.
                    items:
                      type: string
                    type: array
                  history:
                    description: |-
                      Replication ID of a standby's data. A source that does not continue it is refused. If a new group with backups
                      found data on its volumes, that data's replication IDs.
                    nullable: true
                    type: string
                  lagSeconds:
                    description: Seconds by which a standby trails its source, rounded down to a power of two.
                    format: int64
                    nullable: true
                    type: integer
                  lastContact:
                    description: When a standby last received data. Present only after it lost its source.
                    format: date-time
                    nullable: true
                    type: string
                  position:
                    description: "`REPLICATION_ID:OFFSET` that the first master must have. Absent in a forced promotion."
                    nullable: true
                    type: string
                  source:
                    description: The backup or server that the data comes from.
                    nullable: true
                    type: string
                  stage:
                    description: "`Pending`, `Demoting`, `Following`, `Promoting` or `Promoted`."
                    type: string
                required:
                - stage
                type: object
              stoppedPods:
                description: UIDs of the data pods that are known to have stopped for hibernation.
                items:
                  type: string
                type: array
              targetMaster:
                description: Target pod of a pending switchover request.
                nullable: true
                type: string
              targetStorageClass:
                description: The class that PVCs are moved to, after a change of the spec.
                nullable: true
                type: string
              templateStorageClass:
                description: >-
                  The storage class in the StatefulSet's claim template. Empty if the template
                  names none.
                nullable: true
                type: string
              totalDukes:
                description: "No longer written: use `dukes`."
                format: int32
                nullable: true
                type: integer
              totalReplicas:
                description: "No longer written: use `replicas`."
                format: int32
                nullable: true
                type: integer
              volumeSize:
                description: Capacity of the smallest volume.
                maxLength: 32
                nullable: true
                type: string
              waitingFor:
                default: []
                description: What blocks the operator's next steps.
                items:
                  type: string
                type: array
              wasSpread:
                description: |-
                  Whether the Dukes have run on three nodes since the last spec change. If so, the operator
                  spreads them again after drains.
                nullable: true
                type: boolean
            type: object
            x-kubernetes-map-type: atomic
        required:
        - spec
        title: Pipeline
        type: object
        x-kubernetes-validations:
        - fieldPath: .metadata.name
          message: "metadata.name: must be at most 40 characters, because pod and Service names include it"
          rule: self.metadata.name.size() <= 40
        - fieldPath: .metadata.name
          message: "metadata.name: must contain only lower-case letters, digits and '-', because DNS names include it"
          rule: self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
        - fieldPath: .spec.pipeline.storage
          message: >-
            cannot change from PVCs to emptyDir, or lose its size; revert the change, or
            create a new Pipeline and copy the data
          rule: "!(has(oldSelf.status) && has(oldSelf.status.volumeSize) ? oldSelf.status.volumeSize != '0' : (has(oldSelf.spec.pipeline) && (has(oldSelf.spec.pipeline.storage) && (has(oldSelf.spec.pipeline.storage.size) || has(oldSelf.spec.pipeline.storage.persistentVolumeClaim))))) || (has(self.spec.pipeline) && (has(self.spec.pipeline.storage) && (has(self.spec.pipeline.storage.size) || has(self.spec.pipeline.storage.persistentVolumeClaim)))) || (!(has(oldSelf.spec.pipeline) && (has(oldSelf.spec.pipeline.storage) && (has(oldSelf.spec.pipeline.storage.size) || has(oldSelf.spec.pipeline.storage.persistentVolumeClaim)))) && ((has(oldSelf.spec.pipeline) && has(oldSelf.spec.pipeline.storage) && has(oldSelf.spec.pipeline.storage.emptyDir)) || !(has(self.spec.pipeline) && has(self.spec.pipeline.storage) && has(self.spec.pipeline.storage.emptyDir))))"
        - fieldPath: .spec.pipeline.storage
          message: >-
            the group's PVCs have the template name data; remove
            persistentVolumeClaim.metadata.name
          rule: "!has(oldSelf.status) || !has(oldSelf.status.volumeSize) || (has(oldSelf.spec.pipeline) && (has(oldSelf.spec.pipeline.storage) && (has(oldSelf.spec.pipeline.storage.size) || has(oldSelf.spec.pipeline.storage.persistentVolumeClaim)))) || !has(self.spec.pipeline) || !self.spec.pipeline.?storage.?persistentVolumeClaim.?metadata.?name.hasValue() || self.spec.pipeline.storage.persistentVolumeClaim.metadata.name == 'data'"
        - fieldPath: .spec.pipeline.storage
          message: volumes cannot shrink; keep the size, or create a new Pipeline and copy the data
          rule: "!(has(self.spec.pipeline) && (has(self.spec.pipeline.storage) && (has(self.spec.pipeline.storage.size) || has(self.spec.pipeline.storage.persistentVolumeClaim))) && (has(self.spec.pipeline.storage.size) ? self.spec.pipeline.storage.size != 'auto' : (type(self.spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage']) in [string] && isQuantity(self.spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage']))) && has(oldSelf.spec.pipeline) && (has(oldSelf.spec.pipeline.storage) && (has(oldSelf.spec.pipeline.storage.size) || has(oldSelf.spec.pipeline.storage.persistentVolumeClaim))) && (has(oldSelf.spec.pipeline.storage.size) ? oldSelf.spec.pipeline.storage.size != 'auto' : (type(oldSelf.spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage']) in [string] && isQuantity(oldSelf.spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage'])))) || !(has(self.spec.pipeline.storage.size) ? quantity(self.spec.pipeline.storage.size) : quantity(self.spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage'])).isLessThan((has(oldSelf.spec.pipeline.storage.size) ? quantity(oldSelf.spec.pipeline.storage.size) : quantity(oldSelf.spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage']))) || (has(oldSelf.status) && has(oldSelf.status.volumeSize) && !(has(self.spec.pipeline.storage.size) ? quantity(self.spec.pipeline.storage.size) : quantity(self.spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage'])).isLessThan(quantity(oldSelf.status.volumeSize)))"
        - fieldPath: .spec.hibernated
          message: >-
            needs persistent volumes, or the data would be lost; set
            spec.pipeline.storage.size first
          rule: "!has(self.spec.hibernated) || !self.spec.hibernated || !has(self.spec.pipeline) || !has(self.spec.pipeline.storage) || !has(self.spec.pipeline.storage.emptyDir)"
        - fieldPath: .spec.hibernated
          message: >-
            needs persistent volumes, or the data would be lost; set
            spec.pipeline.storage.size first
          rule: "!(has(self.spec.hibernated) && self.spec.hibernated) || (has(oldSelf.spec.hibernated) && oldSelf.spec.hibernated) || !has(oldSelf.status) || !has(oldSelf.status.phase) || has(oldSelf.status.volumeSize) || (has(self.spec.pipeline) && (has(self.spec.pipeline.storage) && (has(self.spec.pipeline.storage.size) || has(self.spec.pipeline.storage.persistentVolumeClaim))))"
        - fieldPath: .metadata.name
          message: "metadata.name: must not end in -master, -replicas, -pods, which could collide with another Pipeline's Services"
          rule: "!self.metadata.name.endsWith('-master') && !self.metadata.name.endsWith('-replicas') && !self.metadata.name.endsWith('-pods')"
        - fieldPath: .spec.bootstrap
          message: can only be set at creation; restore into a new Pipeline
          rule: "!has(self.spec.bootstrap) || has(oldSelf.spec.bootstrap)"
        - fieldPath: .spec.bootstrap
          message: >-
            cannot be removed while the servers hold a partial restore; correct it, or
            delete the Pipeline and its PVCs
          rule: >-
            has(self.spec.bootstrap) || !has(oldSelf.spec.bootstrap) ||
            !has(oldSelf.status) || !has(oldSelf.status.restore) || oldSelf.status.restore.stage in ['Pending',
            'Promoted']
        - fieldPath: .spec.standby
          message: >-
            cannot be removed before promotion; set spec.standby.promote to WhenFenced or
            Force first
          rule: >-
            has(self.spec.standby) || !has(oldSelf.spec.standby) || !has(oldSelf.status) ||
            !has(oldSelf.status.standby) || oldSelf.status.standby.stage in ['Pending',
            'Promoted']
        - fieldPath: .spec.noPassword
          message: contradicts auth; remove one of them
          rule: "!has(self.spec.auth) || !has(self.spec.noPassword) || !self.spec.noPassword"
        - fieldPath: .spec.backup.store
          message: is required, unless className names a PipelineClass that has a store
          rule: "!has(self.spec.backup) || has(self.spec.backup.store) || has(self.spec.className)"
        - fieldPath: .spec.networking.external
          message: requires authentication; remove noPassword, and set auth, for example to {}
          rule: "!self.?spec.?networking.?external.hasValue() || !self.?spec.?noPassword.orValue(false)"
        - fieldPath: .spec.networking.external
          message: "would send passwords and data in plaintext; set tls, for example to {}, without plaintext: Allowed, or set allowPlaintext: true here"
          optionalOldSelf: true
          rule: "!(self.?spec.?networking.?external.hasValue() && !self.?spec.?networking.?external.?allowPlaintext.orValue(false) && (!self.?spec.?tls.hasValue() || self.?spec.?tls.?plaintext.orValue('Denied') == 'Allowed')) || (oldSelf.?spec.?networking.?external.hasValue() && !oldSelf.?spec.?networking.?external.?allowPlaintext.orValue(false) && (!oldSelf.?spec.?tls.hasValue() || oldSelf.?spec.?tls.?plaintext.orValue('Denied') == 'Allowed')) || self.?spec.?shard.hasValue()"
        - fieldPath: .spec.networking.external
          message: >-
            would admit every address; set sourceRanges to the CIDRs of the clients, or to
            [0.0.0.0/0] to admit all
          optionalOldSelf: true
          rule: "!(self.?spec.?networking.?external.hasValue() && self.?spec.?networking.?external.?sourceRanges.orValue([]).size() == 0) || (oldSelf.?spec.?networking.?external.hasValue() && oldSelf.?spec.?networking.?external.?sourceRanges.orValue([]).size() == 0) || self.?spec.?shard.hasValue()"
        - fieldPath: .spec.shard
          message: >-
            cannot be added, removed or moved to another cluster; create a ShardedPipeline
            and restore a backup into it
          rule: "has(self.spec.shard) ? has(oldSelf.spec.shard) && self.spec.shard.parent == oldSelf.spec.shard.parent && self.spec.shard.index == oldSelf.spec.shard.index : !has(oldSelf.spec.shard)"
        - fieldPath: .spec.tls
          message: >-
            cannot be added or removed, because all shards share one cluster bus; restore a
            backup into a new ShardedPipeline
          rule: "!has(self.spec.shard) || (has(self.spec) && has(self.spec.tls)) == (has(oldSelf.spec) && has(oldSelf.spec.tls))"
        - fieldPath: .spec.durability
          message: "spec.durability: needs a replica to acknowledge writes; set spec.pipeline.replicas to 2 or more, or choose Async"
          rule: "!has(self.spec.durability) || !self.spec.durability.startsWith('Acked') || !has(self.spec.pipeline) || !has(self.spec.pipeline.replicas) || self.spec.pipeline.replicas >= 2"
        - fieldPath: .spec.duke.replicas
          message: "spec.duke.replicas: several data pods need Dukes to elect their master; set spec.duke.replicas to 3, or spec.pipeline.replicas to 1"
          rule: >-
            self.?spec.?duke.?replicas.orValue(3) > 0 ||
            self.?spec.?pipeline.?replicas.orValue(3) == 1
        - fieldPath: .spec.durability
          message: "spec.durability: Synchronous needs three data pods, because with two every restart stops all replies; set spec.pipeline.replicas to 3 or more, or choose Acked"
          rule: "!has(self.spec.durability) || self.spec.durability != 'Synchronous' || !has(self.spec.pipeline) || !has(self.spec.pipeline.replicas) || self.spec.pipeline.replicas >= 3"
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.pipeline.replicas
        statusReplicasPath: .status.replicas
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    servicebinding.io/provisioned-service: "true"
  name: shardedpipeline.kubernetes.lol
spec:
  group: kubernetes.lol
  names:
    kind: ShardedPipeline
    plural: shardedpipeline
    shortNames:
    - spl
    singular: shardedpipeline
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.shardsColumn
      name: Shards
      type: string
    - jsonPath: .status.servedSlots
      name: Slots
      type: integer
    - jsonPath: .status.phase
      name: Status
      type: string
    - jsonPath: .status.progress
      name: Progress
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.slotMap.version
      name: Map
      priority: 1
      type: integer
    - jsonPath: .status.image
      name: Image
      priority: 1
      type: string
    - jsonPath: .status.phaseReason
      name: Reason
      priority: 1
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: A Valkey or Redis cluster in which each shard is a highly available Pipeline.
        properties:
          metadata:
            properties:
              name:
                type: string
            type: object
          spec:
            default: {}
            description: The desired state of a sharded Pipeline. `{}` runs three shards.
            properties:
              shards:
                default: 3
                description: >-
                  Number of shards, from 1 to 32. A change moves slots while the cluster serves
                  clients.
                format: int32
                maximum: 32.0
                minimum: 1.0
                type: integer
              spreadMasters:
                description: >-
                  Request switchovers until the masters are spread evenly over the nodes.
                  Defaults to `true`.
                nullable: true
                type: boolean
              template:
                default: {}
                description: The spec of each shard's Pipeline. The image defaults to Valkey 9.1.
                properties:
                  auth:
                    description: |-
                      Client authentication, applied without restarts. Defaults to `{}`, which generates a password
                      for the user `default` in the Secret `pipeline-<NAME>-auth`.
                    nullable: true
                    properties:
                      allowConfigGet:
                        description: |-
                          Allows `CONFIG GET` for the user `default` and for users with `replication`, as Spring
                          Session needs it. The command reveals the replication password. Defaults to false.
                        type: boolean
                      discovery:
                        description: |-
                          With `Password`, Dukes also require a password of the user `default`. A change restarts the
                          Dukes one at a time. Defaults to `Open`.
                        enum:
                        - Open
                        - Password
                        type: string
                      secret:
                        description: >-
                          Your Secret with the passwords of the user `default`. Defaults to a generated
                          password.
                        nullable: true
                        properties:
                          keys:
                            default:
                            - password
                            description: >-
                              Keys that hold passwords. All are valid at once, which allows rotation without
                              downtime.
                            items:
                              maxLength: 253
                              type: string
                            maxItems: 16
                            type: array
                          name:
                            description: Name of a Secret in the Pipeline's namespace.
                            maxLength: 253
                            type: string
                        required:
                        - name
                        type: object
                        x-kubernetes-validations:
                        - message: name and keys must not be empty; omit keys to use 'password'
                          rule: self.name.size() > 0 && self.keys.size() > 0
                      users:
                        description: >-
                          Additional ACL users, applied without restarts. Removing a user closes its
                          connections.
                        items:
                          description: An ACL user. Anything that is not granted is denied.
                          properties:
                            channels:
                              description: Pub/Sub channels that the user may access.
                              properties:
                                patterns:
                                  description: Channel patterns for publishing and subscribing.
                                  items:
                                    maxLength: 256
                                    type: string
                                  maxItems: 32
                                  type: array
                              type: object
                            commands:
                              description: |-
                                Commands that the user may run. Those that control replication, configuration or ACLs are
                                always denied. Unless the user may read and write all keys, categories omit the commands
                                that ignore key patterns, such as `MONITOR` and `FLUSHDB`; grant those by name.
                              properties:
                                allow:
                                  description: Allowed commands (`get`), subcommands (`client|list`) and categories (`@read`).
                                  items:
                                    maxLength: 64
                                    type: string
                                  maxItems: 64
                                  type: array
                                deny:
                                  description: Exceptions to `allow`, in the same form.
                                  items:
                                    maxLength: 64
                                    type: string
                                  maxItems: 64
                                  type: array
                              type: object
                            keys:
                              description: Key patterns that the user may access, such as `app:*`.
                              properties:
                                readOnly:
                                  description: Keys that may be read.
                                  items:
                                    maxLength: 256
                                    type: string
                                  maxItems: 32
                                  type: array
                                readWrite:
                                  description: Keys that may be read and written.
                                  items:
                                    maxLength: 256
                                    type: string
                                  maxItems: 32
                                  type: array
                                writeOnly:
                                  description: Keys that may be written.
                                  items:
                                    maxLength: 256
                                    type: string
                                  maxItems: 32
                                  type: array
                              type: object
                            name:
                              description: |-
                                User name: letters, digits and `-_.:@`. Reserved: agent, client, default, duke, exporter,
                                operator, peer, replica.
                              maxLength: 64
                              type: string
                            passwordSecret:
                              description: The Secret with the user's passwords.
                              properties:
                                keys:
                                  default:
                                  - password
                                  description: >-
                                    Keys that hold passwords. All are valid at once, which allows rotation without
                                    downtime.
                                  items:
                                    maxLength: 253
                                    type: string
                                  maxItems: 16
                                  type: array
                                name:
                                  description: Name of a Secret in the Pipeline's namespace.
                                  maxLength: 253
                                  type: string
                              required:
                              - name
                              type: object
                              x-kubernetes-validations:
                              - message: name and keys must not be empty; omit keys to use 'password'
                                rule: self.name.size() > 0 && self.keys.size() > 0
                            permissions:
                              description: |-
                                Raw ACL rules, such as `+@read -keys %R~app:* &news`. Excludes `commands`, `keys` and
                                `channels`.
                              maxLength: 2048
                              type: string
                            replication:
                              description: |-
                                Let a standby replicate as this user, which then needs no other rights. The user can read
                                all data.
                              type: boolean
                          required:
                          - name
                          - passwordSecret
                          type: object
                          x-kubernetes-validations:
                          - message: "spec.auth.users: name must contain only letters, digits and -_.:@ and must not be a reserved name (agent, client, default, duke, exporter, operator, peer, replica)"
                            rule: >-
                              self.name.matches('^[A-Za-z0-9][-A-Za-z0-9_.:@]*$') && !(self.name in ['agent',
                              'client', 'default', 'duke', 'exporter', 'operator', 'peer', 'replica'])
                          - message: "spec.auth.users: set either commands.allow (with keys and channels) or permissions; a user has no permissions by default"
                            rule: "(has(self.permissions) && self.permissions != '') ? !(has(self.commands) || has(self.keys) || has(self.channels)) : (has(self.commands) && has(self.commands.allow) && self.commands.allow.size() > 0) || ((has(self.replication) && self.replication) && !(has(self.commands) || has(self.keys) || has(self.channels)))"
                          - message: "spec.auth.users.commands: each item must be one command (get), subcommand (client|list) or category (@read), without + or -"
                            rule: "!has(self.commands) || ((!has(self.commands.allow) || self.commands.allow.all(word, word.matches(r'^(@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)$'))) && (!has(self.commands.deny) || self.commands.deny.all(word, word.matches(r'^(@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)$'))))"
                          - message: "spec.auth.users.commands.allow: acl, client|kill, client|pause, client|unpause, cluster, config, debug, failover, module, psync, replconf, replicaof, shutdown, slaveof, sync can take control of the group and are denied to all applications; remove them"
                            rule: "!has(self.commands) || !has(self.commands.allow) || !self.commands.allow.exists(word, word.matches(r'(?i)^(acl|client\\|kill|client\\|pause|client\\|unpause|cluster|config|debug|failover|module|psync|replconf|replicaof|shutdown|slaveof|sync)(\\|[-a-z0-9_.]+)?$'))"
                          - message: "spec.auth.users: key and channel patterns must not contain whitespace; use ? to match a space"
                            rule: >-
                              (!has(self.keys) || !has(self.keys.readWrite) || self.keys.readWrite.all(text,
                              text.matches(r'^[^\pZ\p{Cc}]+$'))) && (!has(self.keys) ||
                              !has(self.keys.readOnly) || self.keys.readOnly.all(text, text.matches(r'^[^\pZ\p{Cc}]+$'))) &&
                              (!has(self.keys) || !has(self.keys.writeOnly) || self.keys.writeOnly.all(text,
                              text.matches(r'^[^\pZ\p{Cc}]+$'))) && (!has(self.channels) || !has(self.channels.patterns)
                              || self.channels.patterns.all(text, text.matches(r'^[^\pZ\p{Cc}]+$')))
                          - message: "spec.auth.users.permissions: must contain only rules for commands (+get -@admin), keys (~a %R~b) and channels (&c); put passwords in the Secret, and use another user instead of a selector"
                            rule: "!has(self.permissions) || self.permissions.matches(r'^\\s*(([-+](@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)|(~|&|%R~|%W~|%RW~)[^\\pZ\\p{Cc}]+|allchannels|allcommands|allkeys|nocommands|resetchannels|resetkeys)(\\s+|$))*$')"
                          - message: "spec.auth.users.permissions: acl, client|kill, client|pause, client|unpause, cluster, config, debug, failover, module, psync, replconf, replicaof, shutdown, slaveof, sync can take control of the group and are denied to all applications; remove them"
                            rule: "!has(self.permissions) || !self.permissions.matches(r'(?i)(^|\\s)\\+(acl|client\\|kill|client\\|pause|client\\|unpause|cluster|config|debug|failover|module|psync|replconf|replicaof|shutdown|slaveof|sync)(\\|[-a-z0-9_.]+)?(\\s|$)')"
                        maxItems: 32
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                    type: object
                  automaticFailover:
                    description: |-
                      Replace a failed master without waiting for a switchover request. A change restarts the
                      Dukes. Defaults to `true`.
                    nullable: true
                    type: boolean
                  backup:
                    description: Scheduled backups and point-in-time recovery. Defaults to none.
                    nullable: true
                    properties:
                      continuous:
                        description: >-
                          Archive every write, for point-in-time recovery. `{}` enables it. Needs two
                          data pods.
                        nullable: true
                        properties:
                          intervalSeconds:
                            description: Seconds between uploads. Defaults to 1.
                            format: int32
                            maximum: 60.0
                            minimum: 1.0
                            nullable: true
                            type: integer
                        type: object
                      keepDays:
                        description: |-
                          Retention in days. The newest older backup is kept too, and the last one before a loss of data.
                          Defaults to 7.
                        format: int32
                        maximum: 36500.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      podTemplate:
                        description: |-
                          Merged over those pods, whose container is `mover`. Node placement, pull Secrets and the
                          security context default to those of the data pods.
                        properties:
                          fixedIds:
                            description: |-
                              Set `runAsUser`, `runAsGroup` and `fsGroup` to 999 in data pods and 65532 in Duke pods. With
                              `false`, the platform or `spec.securityContext` must supply them. Defaults to `true`, except
                              for new groups on OpenShift.
                            nullable: true
                            type: boolean
                          metadata:
                            description: Labels and annotations of the pods.
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                description: Additional annotations.
                                type: object
                              labels:
                                additionalProperties:
                                  type: string
                                description: >-
                                  Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                                  and its other labels cannot be set.
                                type: object
                            type: object
                          spec:
                            description: |-
                              A partial Kubernetes pod spec. Containers merge by name: `pipeline`, `installer`, `duke` and
                              `exporter` accept `env`, `envFrom`, `volumeMounts`, `securityContext`, `livenessProbe` and
                              `startupProbe`; other names add sidecars. Unknown fields, and settings that would break the
                              group, make the Pipeline `Invalid`.
                            properties:
                              hostNetwork:
                                description: Must be false.
                                type: boolean
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                            x-kubernetes-validations:
                            - fieldPath: .hostNetwork
                              message: >-
                                the host network is not supported, because each pod needs its own IP address;
                                remove it
                              rule: "!has(self.hostNetwork) || !self.hostNetwork"
                        type: object
                      resources:
                        description: >-
                          Resources of the pods that use `store`. Defaults to requests of 50m CPU and
                          64Mi.
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                      restoreWhenEmpty:
                        description: |-
                          Restore the newest state in `store` before serving, if the group is new or has lost all of its
                          data, and continue to back up to the same prefix. Defaults to `false`.
                        type: boolean
                      schedule:
                        description: Schedule in cron format. Defaults to `0 3 * * *`.
                        nullable: true
                        type: string
                      store:
                        description: >-
                          Where backups are kept. Each Pipeline needs its own prefix. Required, unless
                          the class has a store.
                        properties:
                          caSecret:
                            description: Secret whose `ca.crt` is trusted for the endpoint.
                            nullable: true
                            type: string
                          claimName:
                            description: An existing PVC to use instead of `url`.
                            nullable: true
                            type: string
                          endpoint:
                            description: HTTP or HTTPS URL of a compatible service. Defaults to the provider's.
                            nullable: true
                            type: string
                          path:
                            description: Directory on the PVC. Defaults to its root.
                            nullable: true
                            type: string
                          region:
                            description: S3 region.
                            nullable: true
                            type: string
                          secretName:
                            description: >-
                              Secret with the credentials, such as `AWS_ACCESS_KEY_ID` and
                              `AWS_SECRET_ACCESS_KEY`.
                            nullable: true
                            type: string
                          serviceAccountName:
                            description: >-
                              ServiceAccount of the pods. Without `secretName`, they use its workload
                              identity.
                            nullable: true
                            type: string
                          url:
                            description: "`s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or `az://CONTAINER/PREFIX`."
                            nullable: true
                            type: string
                        type: object
                        x-kubernetes-validations:
                        - message: set exactly one of url and claimName
                          rule: has(self.url) != has(self.claimName)
                        - message: url needs secretName or serviceAccountName
                          rule: "!has(self.url) || has(self.secretName) || has(self.serviceAccountName)"
                      suspend:
                        description: Take backups only on request. The archive continues. Defaults to `false`.
                        type: boolean
                      timeZone:
                        description: Time zone of the schedule, such as `Europe/Berlin`. Defaults to `Etc/UTC`.
                        nullable: true
                        type: string
                    type: object
                  binding:
                    description: >-
                      The Secret `pipeline-<NAME>-binding`, with connection details in Service
                      Binding format.
                    properties:
                      enabled:
                        description: Create the Secret. `false` deletes it. Defaults to `true`.
                        type: boolean
                      template:
                        additionalProperties:
                          type: string
                        description: |-
                          Additional keys, such as `REDIS_URL: $(uri)/2`. `$(KEY)` expands to a built-in key of the
                          Secret, or to an empty string if the group has no such value.
                        type: object
                      tls:
                        description: |-
                          Whether binding Secrets name the TLS port while `spec.tls.plaintext` is `Allowed`. By default they keep
                          their port, which in a new group is the TLS port.
                        nullable: true
                        type: boolean
                    type: object
                  bindings:
                    description: >-
                      Binding Secrets that each hold one ACL user's login. Removing an entry deletes
                      its Secret.
                    items:
                      description: A binding Secret with the login of one ACL user.
                      properties:
                        generatePassword:
                          description: >-
                            Also create the user's `passwordSecret`, with a random password for each key.
                            Defaults to `false`.
                          type: boolean
                        secretName:
                          description: The Secret to create. The prefix `pipeline-` is reserved.
                          maxLength: 253
                          type: string
                        user:
                          description: A name in `auth.users`.
                          maxLength: 64
                          type: string
                      required:
                      - secretName
                      - user
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - secretName
                    x-kubernetes-list-type: map
                  bootstrap:
                    description: >-
                      Restore a backup or an RDB file into a new Pipeline. Ignored once the restore
                      has finished.
                    nullable: true
                    properties:
                      backup:
                        description: >-
                          ID of a backup, or `latest`, to restore without the archive. Excludes `time`,
                          `before` and `rdb`.
                        nullable: true
                        type: string
                      before:
                        description: >-
                          Replay the archive up to just before `REPLICATION_ID:OFFSET`, or before
                          `lastFlush`.
                        nullable: true
                        type: string
                      podTemplate:
                        description: Merged over the template of that pod, whose container is `mover`.
                        properties:
                          fixedIds:
                            description: |-
                              Set `runAsUser`, `runAsGroup` and `fsGroup` to 999 in data pods and 65532 in Duke pods. With
                              `false`, the platform or `spec.securityContext` must supply them. Defaults to `true`, except
                              for new groups on OpenShift.
                            nullable: true
                            type: boolean
                          metadata:
                            description: Labels and annotations of the pods.
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                description: Additional annotations.
                                type: object
                              labels:
                                additionalProperties:
                                  type: string
                                description: >-
                                  Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                                  and its other labels cannot be set.
                                type: object
                            type: object
                          spec:
                            description: |-
                              A partial Kubernetes pod spec. Containers merge by name: `pipeline`, `installer`, `duke` and
                              `exporter` accept `env`, `envFrom`, `volumeMounts`, `securityContext`, `livenessProbe` and
                              `startupProbe`; other names add sidecars. Unknown fields, and settings that would break the
                              group, make the Pipeline `Invalid`.
                            properties:
                              hostNetwork:
                                description: Must be false.
                                type: boolean
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                            x-kubernetes-validations:
                            - fieldPath: .hostNetwork
                              message: >-
                                the host network is not supported, because each pod needs its own IP address;
                                remove it
                              rule: "!has(self.hostNetwork) || !self.hostNetwork"
                        type: object
                      rdb:
                        description: Path of any RDB file within the store.
                        nullable: true
                        type: string
                      resources:
                        description: Resources of the restore pod.
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                      store:
                        description: The store to read from.
                        properties:
                          caSecret:
                            description: Secret whose `ca.crt` is trusted for the endpoint.
                            nullable: true
                            type: string
                          claimName:
                            description: An existing PVC to use instead of `url`.
                            nullable: true
                            type: string
                          endpoint:
                            description: HTTP or HTTPS URL of a compatible service. Defaults to the provider's.
                            nullable: true
                            type: string
                          path:
                            description: Directory on the PVC. Defaults to its root.
                            nullable: true
                            type: string
                          region:
                            description: S3 region.
                            nullable: true
                            type: string
                          secretName:
                            description: >-
                              Secret with the credentials, such as `AWS_ACCESS_KEY_ID` and
                              `AWS_SECRET_ACCESS_KEY`.
                            nullable: true
                            type: string
                          serviceAccountName:
                            description: >-
                              ServiceAccount of the pods. Without `secretName`, they use its workload
                              identity.
                            nullable: true
                            type: string
                          url:
                            description: "`s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or `az://CONTAINER/PREFIX`."
                            nullable: true
                            type: string
                        type: object
                        x-kubernetes-validations:
                        - message: set exactly one of url and claimName
                          rule: has(self.url) != has(self.claimName)
                        - message: url needs secretName or serviceAccountName
                          rule: "!has(self.url) || has(self.secretName) || has(self.serviceAccountName)"
                      time:
                        description: |-
                          Replay the archive up to an RFC 3339 time. `latest`, the default if no target is set, restores
                          the end of the archive, or the last backup if that is newer or there is no archive.
                        nullable: true
                        type: string
                    required:
                    - store
                    type: object
                    x-kubernetes-validations:
                    - message: set at most one of backup, time, before and rdb
                      rule: "(has(self.backup) ? 1 : 0) + (has(self.time) ? 1 : 0) + (has(self.before) ? 1 : 0) + (has(self.rdb) ? 1 : 0) <= 1"
                  className:
                    description: |-
                      The `PipelineClass` that supplies the fields that this spec omits. `""` names none. Defaults to the class that the group was
                      created with.
                    maxLength: 253
                    nullable: true
                    type: string
                  defaultUserPermissions:
                    description: |-
                      ACL rules of the user `default`, such as `~* &* +@all -flushall`, applied without restarts. Anything that is not granted
                      is denied, as in `auth.users`. Defaults to all keys, channels and data commands.
                    maxLength: 2048
                    type: string
                  discovery:
                    description: How Sentinel and cluster clients find the data pods.
                    nullable: true
                    properties:
                      announce:
                        description: The kind of address that clients receive.
                        enum:
                        - IP
                        - Hostname
                        nullable: true
                        type: string
                      externalDelaySeconds:
                        description: |-
                          Seconds that a load balancer of `networking.external` gets to start working, from the creation of its Service. Until then
                          `Exposed` is False, and shards do not announce the address. Defaults to 300 for a load balancer with a hostname, as on
                          AWS, that is added to a running cluster of shards, and otherwise to 0.
                        format: int32
                        maximum: 3600.0
                        minimum: 0.0
                        nullable: true
                        type: integer
                    type: object
                  duke:
                    default: {}
                    description: "The Dukes: sentinels that monitor the master and perform failover."
                    properties:
                      affinity:
                        description: >-
                          Affinity of the Dukes. `podAntiAffinity` replaces the preference for separate
                          nodes.
                        nullable: true
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    preference:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - preference
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    type: array
                                required:
                                - nodeSelectorTerms
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                        type: object
                      command:
                        description: |-
                          Custom command that starts a Duke. It must read the generated configuration, as
                          `/duke /etc/duke/duke.conf --sentinel announce-ip $(POD_IP)` does.
                        items:
                          type: string
                        type: array
                      customConfig:
                        description: |-
                          `SENTINEL SET` options as `option value` lines, applied without restarts:
                          `down-after-milliseconds`, `failover-timeout` and `parallel-syncs`.
                        items:
                          maxLength: 256
                          type: string
                        maxItems: 32
                        type: array
                        x-kubernetes-validations:
                        - message: "spec.duke.customConfig: each item must be one line: an unquoted directive name, then its values"
                          rule: >-
                            self.all(line, !line.matches(r'[\r\n]') &&
                            line.matches(r'^\s*($|#|[A-Za-z][-_A-Za-z0-9]*($|\s))'))
                        - message: "spec.duke.customConfig: each line must be 'option number', where option is one of down-after-milliseconds, failover-timeout, parallel-syncs"
                          rule: >-
                            self.all(line,
                            line.matches(r'(?i)^\s*($|#|(down-after-milliseconds|failover-timeout|parallel-syncs)\s+[0-9]+\s*$)'))
                      disruptionBudget:
                        description: The disruption budget of the Duke pods.
                        properties:
                          enabled:
                            description: |-
                              Create the budget. Without it, node drains can evict all pods at once, including the last
                              copy of the data. Defaults to `true`.
                            type: boolean
                        type: object
                      downAfterMilliseconds:
                        description: |-
                          Time without a reply until the master counts as down, in milliseconds. Up to a quarter
                          shorter for a consistently fast master; crashes are detected at once. Defaults to `1000`.
                        format: int32
                        maximum: 2147483647.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      exporter:
                        description: |-
                          A `redis_exporter` sidecar in each Duke pod, for Redis Sentinel dashboards
                          (`redis_sentinel_*`). Dukes serve their own metrics without it. Incompatible with
                          `auth.discovery: Password` and `users`.
                        nullable: true
                        properties:
                          args:
                            description: |-
                              Exporter arguments. The operator sets addresses and credentials; the exporter's user cannot
                              read keys.
                            items:
                              type: string
                            type: array
                          disableProbes:
                            description: >-
                              Omit the exporter's liveness probe, which can fail under heavy load. Defaults
                              to `false`.
                            type: boolean
                          enabled:
                            description: Run the exporter. Defaults to `false`.
                            type: boolean
                          env:
                            description: Additional environment variables.
                            items:
                              properties:
                                name:
                                  type: string
                                value:
                                  type: string
                                valueFrom:
                                  properties:
                                    configMapKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        name:
                                          type: string
                                        optional:
                                          type: boolean
                                      required:
                                      - key
                                      - name
                                      type: object
                                    fieldRef:
                                      properties:
                                        apiVersion:
                                          type: string
                                        fieldPath:
                                          type: string
                                      required:
                                      - fieldPath
                                      type: object
                                    fileKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        optional:
                                          type: boolean
                                        path:
                                          type: string
                                        volumeName:
                                          type: string
                                      required:
                                      - key
                                      - path
                                      - volumeName
                                      type: object
                                    resourceFieldRef:
                                      properties:
                                        containerName:
                                          type: string
                                        divisor:
                                          nullable: true
                                          x-kubernetes-int-or-string: true
                                        resource:
                                          type: string
                                      required:
                                      - resource
                                      type: object
                                    secretKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        name:
                                          type: string
                                        optional:
                                          type: boolean
                                      required:
                                      - key
                                      - name
                                      type: object
                                  type: object
                              required:
                              - name
                              type: object
                            type: array
                          image:
                            description: |-
                              Exporter image. Defaults to `docker.io/oliver006/redis_exporter:v1.86.0`, or the operator's
                              `--exporter-image`.
                            maxLength: 512
                            minLength: 1
                            nullable: true
                            type: string
                          imagePullPolicy:
                            description: Image pull policy. Defaults to `IfNotPresent`.
                            enum:
                            - Always
                            - IfNotPresent
                            - Never
                            nullable: true
                            type: string
                          resources:
                            description: Resources of the exporter container. Defaults to requests of 10m CPU and 24Mi.
                            nullable: true
                            properties:
                              claims:
                                items:
                                  properties:
                                    name:
                                      type: string
                                    request:
                                      type: string
                                  required:
                                  - name
                                  type: object
                                type: array
                              limits:
                                additionalProperties:
                                  description: |-
                                    Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                    The serialization format is:

                                    ``` <quantity>        ::= <signedNumber><suffix>

                                    	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                    <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                    	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                    <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                    	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                    <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                    No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                    When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                    Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                    - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                    The sign will be omitted unless the number is negative.

                                    Examples:

                                    - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                    Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                    Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                    This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                  x-kubernetes-int-or-string: true
                                type: object
                              requests:
                                additionalProperties:
                                  description: |-
                                    Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                    The serialization format is:

                                    ``` <quantity>        ::= <signedNumber><suffix>

                                    	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                    <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                    	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                    <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                    	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                    <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                    No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                    When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                    Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                    - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                    The sign will be omitted unless the number is negative.

                                    Examples:

                                    - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                    Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                    Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                    This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                  x-kubernetes-int-or-string: true
                                type: object
                            type: object
                        type: object
                      failoverTimeoutMilliseconds:
                        description: Time limit of a failover attempt, in milliseconds. Defaults to `10000`.
                        format: int32
                        maximum: 2147483647.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      hardAntiAffinity:
                        description: Never schedule two Dukes on one node. Defaults to `spec.hardAntiAffinity`.
                        nullable: true
                        type: boolean
                      image:
                        description: Image that contains `/duke`. Defaults to the operator's `--duke-image`.
                        maxLength: 512
                        minLength: 1
                        nullable: true
                        type: string
                      imagePullPolicy:
                        description: Image pull policy. Defaults to `IfNotPresent`.
                        enum:
                        - Always
                        - IfNotPresent
                        - Never
                        nullable: true
                        type: string
                      imagePullSecrets:
                        description: Pull secrets for all images of the Duke pods.
                        items:
                          properties:
                            name:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      masterNames:
                        description: |-
                          Names under which Sentinel clients find the master, in addition to `mymaster`. A change
                          restarts the Dukes one at a time.
                        items:
                          pattern: ^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$
                          type: string
                        maxItems: 16
                        type: array
                      parallelSyncs:
                        description: Number of replicas that resynchronize at once after a failover. Defaults to `1`.
                        format: int32
                        maximum: 2147483647.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      podTemplate:
                        description: >-
                          Merged over the generated template of the Duke pods. A change causes a rolling
                          update.
                        properties:
                          fixedIds:
                            description: |-
                              Set `runAsUser`, `runAsGroup` and `fsGroup` to 999 in data pods and 65532 in Duke pods. With
                              `false`, the platform or `spec.securityContext` must supply them. Defaults to `true`, except
                              for new groups on OpenShift.
                            nullable: true
                            type: boolean
                          metadata:
                            description: Labels and annotations of the pods.
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                description: Additional annotations.
                                type: object
                              labels:
                                additionalProperties:
                                  type: string
                                description: >-
                                  Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                                  and its other labels cannot be set.
                                type: object
                            type: object
                          spec:
                            description: |-
                              A partial Kubernetes pod spec. Containers merge by name: `pipeline`, `installer`, `duke` and
                              `exporter` accept `env`, `envFrom`, `volumeMounts`, `securityContext`, `livenessProbe` and
                              `startupProbe`; other names add sidecars. Unknown fields, and settings that would break the
                              group, make the Pipeline `Invalid`.
                            properties:
                              hostNetwork:
                                description: Must be false.
                                type: boolean
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                            x-kubernetes-validations:
                            - fieldPath: .hostNetwork
                              message: >-
                                the host network is not supported, because each pod needs its own IP address;
                                remove it
                              rule: "!has(self.hostNetwork) || !self.hostNetwork"
                        type: object
                      quorum:
                        description: |-
                          Number of Dukes that must see the master down to start a failover. The election always needs
                          a majority. Defaults to a majority.
                        format: int32
                        nullable: true
                        type: integer
                      replicas:
                        description: |-
                          Number of Dukes: 1, or from 3 to 9. Prefer odd numbers: four tolerate no more failures than
                          three. With one data pod, 0 makes a group of one pod, which borrows a replica for updates
                          and drains. Defaults to `3`.
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: "spec.duke.replicas: must be 0, 1, or between 3 and 9; 2 Dukes cannot tolerate a failure"
                          rule: self >= 0 && self <= 9 && self != 2
                      resources:
                        description: Resources of the Duke container. Defaults to requests of 50m CPU and 16Mi.
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                      tolerations:
                        description: Tolerations of the Dukes. Defaults to `spec.tolerations`.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              type: string
                          type: object
                        nullable: true
                        type: array
                      users:
                        description: |-
                          Logins for Sentinel clients, which give no access to the data. With any, the Dukes require one of them or a password of the
                          servers' user `default`. Adding the first or removing the last restarts the Dukes one at a time.
                        items:
                          description: A login that only the Dukes accept.
                          properties:
                            name:
                              description: "User name: letters, digits and `-_.:@`. Clients that send only a password log in as `default`."
                              maxLength: 64
                              pattern: ^[A-Za-z0-9][-A-Za-z0-9_.:@]*$
                              type: string
                            passwordSecret:
                              description: The Secret with the user's passwords.
                              properties:
                                keys:
                                  default:
                                  - password
                                  description: >-
                                    Keys that hold passwords. All are valid at once, which allows rotation without
                                    downtime.
                                  items:
                                    maxLength: 253
                                    type: string
                                  maxItems: 16
                                  type: array
                                name:
                                  description: Name of a Secret in the Pipeline's namespace.
                                  maxLength: 253
                                  type: string
                              required:
                              - name
                              type: object
                              x-kubernetes-validations:
                              - message: name and keys must not be empty; omit keys to use 'password'
                                rule: self.name.size() > 0 && self.keys.size() > 0
                          required:
                          - name
                          - passwordSecret
                          type: object
                        maxItems: 32
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - message: "spec.duke.quorum: must be between 1 and spec.duke.replicas; omit it to use a majority"
                      rule: "!has(self.quorum) || (self.quorum >= 1 && self.quorum <= self.?replicas.orValue(3))"
                  durability:
                    description: |-
                      Which writes survive the loss of the master. With `Async`, a partitioned master keeps accepting
                      writes, which a failover discards. `Bounded` fences it, typically within a second. `Acked` also
                      keeps every write that half of the data pods, rounded down, acknowledged as replicas (`WAIT`);
                      it needs two data pods. `AckedDurable` keeps writes acknowledged on disk (`WAITAOF`) even if all
                      pods fail; it also needs volumes and Redis 7.2. `Synchronous` holds every reply until those
                      replicas have the write, so clients need no `WAIT`; it needs three data pods. Defaults to
                      `Bounded`, or `Async` with one data pod.
                    enum:
                    - Async
                    - Bounded
                    - Acked
                    - AckedDurable
                    - Synchronous
                    nullable: true
                    type: string
                  hardAntiAffinity:
                    description: |-
                      Never schedule two data pods, or two Dukes, on one node. Otherwise separate nodes are only
                      preferred. Defaults to `false`.
                    type: boolean
                  hibernated:
                    description: Stop all pods and keep the PVCs, which it requires. Defaults to `false`.
                    nullable: true
                    type: boolean
                  inheritedMetadata:
                    description: |-
                      Labels and annotations for the pods and every object that the operator creates; not for
                      PVCs. A change causes a rolling update.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Additional annotations.
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: >-
                          Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                          and its other labels cannot be set.
                        type: object
                    type: object
                  internalTls:
                    description: |-
                      TLS with a generated CA for the group's own traffic, while clients connect without it. The server image must be built with
                      TLS. It has no effect beside `tls`, and a change triggers a rolling update. Defaults to `true` in a new group.
                    nullable: true
                    type: boolean
                  maintenance:
                    description: What the operator may change without an edit of the spec.
                    nullable: true
                    properties:
                      autoUpdate:
                        description: >-
                          Apply operator upgrades and server patch releases by rolling update. Defaults
                          to `false`.
                        type: boolean
                      growTo:
                        description: >-
                          Grow memory and volumes up to these sizes before they are full, without a
                          restart.
                        nullable: true
                        properties:
                          memory:
                            description: >-
                              Largest memory limit, such as `8Gi`. Requires
                              `pipeline.resources.limits.memory`.
                            nullable: true
                            type: string
                          storage:
                            description: Largest PVC size, such as `50Gi`. Requires PVCs.
                            nullable: true
                            type: string
                        type: object
                      window:
                        description: When an automatic update may start. Defaults to any time.
                        nullable: true
                        properties:
                          durationMinutes:
                            description: How long it stays open, from 30 to 10080 minutes. Defaults to 240.
                            format: int32
                            nullable: true
                            type: integer
                          schedule:
                            description: When the window opens, in cron format, such as `0 2 * * 6`.
                            type: string
                          timeZone:
                            description: Time zone of the schedule, such as `Europe/Berlin`. Defaults to `Etc/UTC`.
                            nullable: true
                            type: string
                        required:
                        - schedule
                        type: object
                    type: object
                  monitoring:
                    description: Objects for the Prometheus Operator, which must be installed.
                    properties:
                      podMonitor:
                        description: The `PodMonitor` `pipeline-<NAME>`, which scrapes Dukes, agents and exporters.
                        properties:
                          enabled:
                            description: Create the `PodMonitor`. `false` deletes it. Defaults to `false`.
                            type: boolean
                          interval:
                            description: Scrape interval, such as `30s`. Defaults to the global Prometheus interval.
                            nullable: true
                            pattern: ^[1-9][0-9]*(ms|s|m|h)$
                            type: string
                          labels:
                            additionalProperties:
                              type: string
                            description: Labels that match the `podMonitorSelector` of your Prometheus.
                            type: object
                        type: object
                      prometheusRule:
                        description: |-
                          The `PrometheusRule` `pipeline-<NAME>`, with this group's alerts. Most also need the
                          operator's metrics.
                        properties:
                          enabled:
                            description: Create the `PrometheusRule`. `false` deletes it. Defaults to `false`.
                            type: boolean
                          labels:
                            additionalProperties:
                              type: string
                            description: Labels that match the `ruleSelector` of your Prometheus.
                            type: object
                        type: object
                    type: object
                  networking:
                    description: Network settings.
                    properties:
                      clusterDomain:
                        description: |-
                          The cluster's DNS domain. If set, announced hostnames and the hosts in binding Secrets end in it.
                          Generated certificates include both it and `cluster.local`.
                        maxLength: 100
                        nullable: true
                        pattern: ^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.)*[a-z]([-a-z0-9]{0,61}[a-z0-9])?$
                        type: string
                      external:
                        description: >-
                          Services for clients outside the cluster. Requires `spec.auth`. Defaults to
                          none.
                        nullable: true
                        properties:
                          allowPlaintext:
                            description: |-
                              Accepts that passwords and data leave the cluster unencrypted. Required when you add
                              external access without `tls`, or with `tls.plaintext: Allowed`. Defaults to false.
                            type: boolean
                          annotations:
                            additionalProperties:
                              type: string
                            description: Annotations of the Services. Values may contain `{service}`.
                            type: object
                          expose:
                            description: |-
                              What to expose. `Sentinel` creates a Service for the Dukes and one per data pod, and
                              restarts the Dukes one at a time. Defaults to `[Master]`.
                            items:
                              description: A way for clients to connect.
                              enum:
                              - Master
                              - Replicas
                              - Sentinel
                              type: string
                            maxItems: 3
                            minItems: 1
                            type: array
                          externalTrafficPolicy:
                            description: |-
                              `Cluster`, or with load balancers `Local`, which preserves client addresses. Defaults to
                              `Cluster`.
                            maxLength: 7
                            nullable: true
                            pattern: ^(Cluster|Local)$
                            type: string
                          host:
                            description: |-
                              The DNS name or IP address that clients use; `{service}` stands for each Service's name.
                              Required with `NodePort`. Defaults to the load balancer's address.
                            maxLength: 253
                            minLength: 1
                            nullable: true
                            type: string
                          loadBalancerClass:
                            description: >-
                              The load balancer implementation. Kubernetes cannot change it on an existing
                              Service.
                            nullable: true
                            type: string
                          sourceRanges:
                            description: |-
                              CIDRs that the load balancers and network policies admit. With network policies, include
                              the nodes unless `externalTrafficPolicy` is `Local`. Required when you add external access;
                              `[0.0.0.0/0]` admits all IPv4 addresses, and `::/0` all IPv6 addresses.
                            items:
                              maxLength: 49
                              type: string
                            maxItems: 64
                            type: array
                          type:
                            description: The Services' type. Defaults to `LoadBalancer`.
                            enum:
                            - LoadBalancer
                            - NodePort
                            type: string
                        type: object
                        x-kubernetes-validations:
                        - message: >-
                            type NodePort requires host; set it to a DNS name or IP address that leads to
                            the nodes
                          rule: "!has(self.type) || self.type != 'NodePort' || has(self.host)"
                      ipFamilies:
                        description: |-
                          IP families of all Services: `IPv4`, `IPv6` or both. Kubernetes cannot change the first
                          family of an existing Service. Defaults to the cluster's primary family.
                        items:
                          maxLength: 4
                          pattern: ^IPv[46]$
                          type: string
                        maxItems: 2
                        type: array
                      ipFamilyPolicy:
                        description: |-
                          IP family policy of all Services: `SingleStack`, `PreferDualStack` or `RequireDualStack`.
                          Defaults to `SingleStack`.
                        maxLength: 16
                        pattern: ^(SingleStack|PreferDualStack|RequireDualStack)?$
                        type: string
                      networkPolicy:
                        description: |-
                          Network policies that restrict ingress to the group's pods. The network plugin must enforce
                          them.
                        properties:
                          clients:
                            description: |-
                              Pods that may connect as clients. Each item needs a selector. Defaults to all pods in the
                              namespace.
                            items:
                              description: Pods whose labels match, in namespaces whose labels match.
                              properties:
                                namespaceSelector:
                                  description: >-
                                    Selects client namespaces; `{}` selects all. Defaults to the Pipeline's
                                    namespace.
                                  nullable: true
                                  properties:
                                    matchExpressions:
                                      description: >-
                                        matchExpressions is a list of label selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: >-
                                          A label selector requirement is a selector that contains values, a key, and an
                                          operator that relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: >-
                                              operator represents a key's relationship to a set of values. Valid operators
                                              are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: >-
                                              values is an array of string values. If the operator is In or NotIn, the values
                                              array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                              array must be empty. This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: >-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the
                                        matchLabels map is equivalent to an element of matchExpressions, whose key field is
                                        "key", the operator is "In", and the values array contains only "value". The
                                        requirements are ANDed.
                                      type: object
                                  type: object
                                podSelector:
                                  description: Selects client pods. Defaults to all pods.
                                  nullable: true
                                  properties:
                                    matchExpressions:
                                      description: >-
                                        matchExpressions is a list of label selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: >-
                                          A label selector requirement is a selector that contains values, a key, and an
                                          operator that relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: >-
                                              operator represents a key's relationship to a set of values. Valid operators
                                              are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: >-
                                              values is an array of string values. If the operator is In or NotIn, the values
                                              array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                              array must be empty. This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: >-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the
                                        matchLabels map is equivalent to an element of matchExpressions, whose key field is
                                        "key", the operator is "In", and the values array contains only "value". The
                                        requirements are ANDed.
                                      type: object
                                  type: object
                              type: object
                              x-kubernetes-validations:
                              - message: "spec.networking.networkPolicy.clients: each item needs podSelector or namespaceSelector; {} selects all"
                                rule: has(self.podSelector) || has(self.namespaceSelector)
                            maxItems: 32
                            type: array
                          enabled:
                            description: >-
                              Create the policies. They always admit the group's pods, the operator and
                              metrics scrapes. Defaults to `false`.
                            type: boolean
                          ipBlocks:
                            description: IP ranges that may connect in addition to `clients`.
                            items:
                              description: >-
                                IPBlock describes a particular CIDR (Ex. "192.168.1.0/24","2001:db8::/64") that
                                is allowed to the pods matched by a NetworkPolicySpec's podSelector. The except
                                entry describes CIDRs that should not be included within this rule.
                              properties:
                                cidr:
                                  description: >-
                                    cidr is a string representing the IPBlock Valid examples are "192.168.1.0/24"
                                    or "2001:db8::/64"
                                  type: string
                                except:
                                  description: >-
                                    except is a slice of CIDRs that should not be included within an IPBlock Valid
                                    examples are "192.168.1.0/24" or "2001:db8::/64" Except values will be rejected
                                    if they are outside the cidr range
                                  items:
                                    type: string
                                  type: array
                              required:
                              - cidr
                              type: object
                            maxItems: 32
                            type: array
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: >-
                        two ipFamilies must differ, and need ipFamilyPolicy PreferDualStack or
                        RequireDualStack
                      rule: "!has(self.ipFamilies) || self.ipFamilies.size() < 2 || (self.ipFamilies[0] != self.ipFamilies[1] && has(self.ipFamilyPolicy) && self.ipFamilyPolicy.endsWith('DualStack'))"
                  noPassword:
                    description: >-
                      Let every client that reaches the servers read and write without a password.
                      Excludes `auth`. Defaults to `false`.
                    type: boolean
                  nodeAffinity:
                    description: >-
                      Node affinity of all pods. `affinity.nodeAffinity` in `pipeline` or `duke`
                      overrides it.
                    nullable: true
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            preference:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchFields:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                              type: object
                            weight:
                              format: int32
                              type: integer
                          required:
                          - preference
                          - weight
                          type: object
                        type: array
                      requiredDuringSchedulingIgnoredDuringExecution:
                        properties:
                          nodeSelectorTerms:
                            items:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchFields:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                              type: object
                            type: array
                        required:
                        - nodeSelectorTerms
                        type: object
                    type: object
                  paused:
                    description: |-
                      Hold back changes to pods and volumes. Failover, routing and live settings continue. Defaults
                      to `false`.
                    nullable: true
                    type: boolean
                  pipeline:
                    default: {}
                    description: "The data pods: one Redis or Valkey master and its replicas."
                    properties:
                      affinity:
                        description: >-
                          Affinity of the data pods. `podAntiAffinity` replaces the preference for
                          separate nodes.
                        nullable: true
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    preference:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - preference
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    type: array
                                required:
                                - nodeSelectorTerms
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                        type: object
                      command:
                        description: |-
                          Command that the agent runs to start the server. It must read `/etc/pipeline/redis.conf`. If
                          it names that file, the agent restarts a crashed server; otherwise the container exits.
                          Defaults to `redis-server` or `valkey-server`.
                        items:
                          type: string
                        type: array
                      config:
                        additionalProperties:
                          description: >-
                            IntOrString is a type that can hold an int32 or a string.  When used in JSON or
                            YAML marshalling and unmarshalling, it produces or consumes the inner type. 
                            This allows you to have, for example, a JSON field that can accept a name or number.
                          x-kubernetes-int-or-string: true
                        description: |-
                          Directives of redis.conf as a map, which patches can merge. Applied like `customConfig`,
                          which it must not contradict. Quote `"yes"` and `"no"` in YAML.
                        maxProperties: 128
                        type: object
                        x-kubernetes-validations:
                        - messageExpression: "'remove ' + ('aclfile' in self ? 'aclfile, ' : '') + ('appenddirname' in self && self['appenddirname'] != 'appendonlydir' ? 'appenddirname, ' : '') + ('appendfilename' in self && self['appendfilename'] != 'appendonly.aof' ? 'appendfilename, ' : '') + ('bind' in self && self['bind'] != '* -::*' && self['bind'] != '0.0.0.0' ? 'bind, ' : '') + ('bind-source-addr' in self ? 'bind-source-addr, ' : '') + ('daemonize' in self && self['daemonize'] != 'no' ? 'daemonize, ' : '') + ('dbfilename' in self && self['dbfilename'] != 'dump.rdb' ? 'dbfilename, ' : '') + ('dir' in self && self['dir'] != './' && self['dir'] != '/data' ? 'dir, ' : '') + ('enable-debug-command' in self ? 'enable-debug-command, ' : '') + ('enable-module-command' in self ? 'enable-module-command, ' : '') + ('enable-protected-configs' in self ? 'enable-protected-configs, ' : '') + ('include' in self ? 'include, ' : '') + ('masterauth' in self ? 'masterauth, ' : '') + ('masteruser' in self ? 'masteruser, ' : '') + ('pidfile' in self ? 'pidfile, ' : '') + ('port' in self && self['port'] != 6379 && self['port'] != '6379' ? 'port, ' : '') + ('primaryauth' in self ? 'primaryauth, ' : '') + ('primaryuser' in self ? 'primaryuser, ' : '') + ('protected-mode' in self && self['protected-mode'] != 'no' ? 'protected-mode, ' : '') + ('rename-command' in self ? 'rename-command, ' : '') + ('replica-announce-ip' in self ? 'replica-announce-ip, ' : '') + ('replica-announce-port' in self ? 'replica-announce-port, ' : '') + ('replica-announced' in self && self['replica-announced'] != 'yes' ? 'replica-announced, ' : '') + ('replica-ignore-maxmemory' in self && self['replica-ignore-maxmemory'] != 'yes' ? 'replica-ignore-maxmemory, ' : '') + ('replica-read-only' in self && self['replica-read-only'] != 'yes' ? 'replica-read-only, ' : '') + ('replicaof' in self ? 'replicaof, ' : '') + ('requirepass' in self ? 'requirepass, ' : '') + ('slaveof' in self ? 'slaveof, ' : '') + ('supervised' in self && self['supervised'] != 'no' ? 'supervised, ' : '') + ('unixsocket' in self ? 'unixsocket, ' : '') + ('unixsocketperm' in self ? 'unixsocketperm, ' : '') + ('user' in self ? 'user, ' : '') + (self.exists(key, key.startsWith('cluster-')) ? 'cluster-*, ' : '') + (self.exists(key, key.startsWith('tls-')) ? 'tls-*, ' : '') + 'which the operator sets itself or which would break the group. Instead of cluster-enabled, create a ShardedPipeline'"
                          rule: "!('aclfile' in self || 'appenddirname' in self && self['appenddirname'] != 'appendonlydir' || 'appendfilename' in self && self['appendfilename'] != 'appendonly.aof' || 'bind' in self && self['bind'] != '* -::*' && self['bind'] != '0.0.0.0' || 'bind-source-addr' in self || 'daemonize' in self && self['daemonize'] != 'no' || 'dbfilename' in self && self['dbfilename'] != 'dump.rdb' || 'dir' in self && self['dir'] != './' && self['dir'] != '/data' || 'enable-debug-command' in self || 'enable-module-command' in self || 'enable-protected-configs' in self || 'include' in self || 'masterauth' in self || 'masteruser' in self || 'pidfile' in self || 'port' in self && self['port'] != 6379 && self['port'] != '6379' || 'primaryauth' in self || 'primaryuser' in self || 'protected-mode' in self && self['protected-mode'] != 'no' || 'rename-command' in self || 'replica-announce-ip' in self || 'replica-announce-port' in self || 'replica-announced' in self && self['replica-announced'] != 'yes' || 'replica-ignore-maxmemory' in self && self['replica-ignore-maxmemory'] != 'yes' || 'replica-read-only' in self && self['replica-read-only'] != 'yes' || 'replicaof' in self || 'requirepass' in self || 'slaveof' in self || 'supervised' in self && self['supervised'] != 'no' || 'unixsocket' in self || 'unixsocketperm' in self || 'user' in self || self.exists(key, key.startsWith('cluster-')) || self.exists(key, key.startsWith('tls-')))"
                      customConfig:
                        description: |-
                          Lines of redis.conf, one directive each. Applied with `CONFIG SET` where possible, otherwise
                          by a rolling update.
                        items:
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                          - messageExpression: "'remove ' + self + ', which the operator sets itself or which would break the group'"
                            rule: "!self.matches(r'(?i)^\\s*(aclfile|bind-source-addr|enable-debug-command|enable-module-command|enable-protected-configs|include|masterauth|masteruser|pidfile|primaryauth|primaryuser|rename-command|replica-announce-ip|replica-announce-port|replicaof|requirepass|slaveof|unixsocket|unixsocketperm|user|cluster-[-a-z0-9]*|tls-[-a-z0-9]*)(\\s|$)')"
                          - messageExpression: "'remove ' + self + ', which the operator sets itself or which would break the group'"
                            rule: "!self.matches(r'(?i)^\\s*(appenddirname|appendfilename|bind|daemonize|dbfilename|dir|port|protected-mode|replica-announced|replica-ignore-maxmemory|replica-read-only|supervised)(\\s|$)') || self.matches(r'(?i)^\\s*(appenddirname\\s+[\\x22\\x27]?appendonlydir|appendfilename\\s+[\\x22\\x27]?appendonly\\.aof|bind\\s+[\\x22\\x27]?\\*\\s+-::\\*|bind\\s+[\\x22\\x27]?0\\.0\\.0\\.0|daemonize\\s+[\\x22\\x27]?no|dbfilename\\s+[\\x22\\x27]?dump\\.rdb|dir\\s+[\\x22\\x27]?\\./|dir\\s+[\\x22\\x27]?/data|port\\s+[\\x22\\x27]?6379|protected-mode\\s+[\\x22\\x27]?no|replica-announced\\s+[\\x22\\x27]?yes|replica-ignore-maxmemory\\s+[\\x22\\x27]?yes|replica-read-only\\s+[\\x22\\x27]?yes|supervised\\s+[\\x22\\x27]?no)[\\x22\\x27]?\\s*$')"
                          - messageExpression: "'servers cannot read the size in ' + self + '; write kb for Ki, mb for Mi, gb for Gi, as in maxmemory 1gb'"
                            rule: "!self.matches(r'(?i)^\\s*(active-defrag-ignore-bytes|auto-aof-rewrite-min-size|client-output-buffer-limit|client-query-buffer-limit|hash-max-listpack-value|hash-max-ziplist-value|hll-sparse-max-bytes|maxmemory|maxmemory-clients|proto-max-bulk-len|repl-backlog-size|set-max-listpack-value|stream-node-max-bytes|zset-max-listpack-value|zset-max-ziplist-value)\\s(.*\\s)?[0-9.]+[KMGT]iB?(\\s|$)')"
                        maxItems: 128
                        type: array
                        x-kubernetes-validations:
                        - message: "spec.pipeline.customConfig: each item must be one line: an unquoted directive name, then its values"
                          rule: >-
                            self.all(line, !line.matches(r'[\r\n]') &&
                            line.matches(r'^\s*($|#|[A-Za-z][-_A-Za-z0-9]*($|\s))'))
                      disruptionBudget:
                        description: The disruption budget of the data pods.
                        properties:
                          enabled:
                            description: |-
                              Create the budget. Without it, node drains can evict all pods at once, including the last
                              copy of the data. Defaults to `true`.
                            type: boolean
                        type: object
                      exporter:
                        description: >-
                          A `redis_exporter` sidecar in each data pod, on port 9121 of the Service
                          `pipeline-<NAME>`.
                        nullable: true
                        properties:
                          args:
                            description: |-
                              Exporter arguments. The operator sets addresses and credentials; the exporter's user cannot
                              read keys.
                            items:
                              type: string
                            type: array
                          disableProbes:
                            description: >-
                              Omit the exporter's liveness probe, which can fail under heavy load. Defaults
                              to `false`.
                            type: boolean
                          enabled:
                            description: Run the exporter. Defaults to `false`.
                            type: boolean
                          env:
                            description: Additional environment variables.
                            items:
                              properties:
                                name:
                                  type: string
                                value:
                                  type: string
                                valueFrom:
                                  properties:
                                    configMapKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        name:
                                          type: string
                                        optional:
                                          type: boolean
                                      required:
                                      - key
                                      - name
                                      type: object
                                    fieldRef:
                                      properties:
                                        apiVersion:
                                          type: string
                                        fieldPath:
                                          type: string
                                      required:
                                      - fieldPath
                                      type: object
                                    fileKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        optional:
                                          type: boolean
                                        path:
                                          type: string
                                        volumeName:
                                          type: string
                                      required:
                                      - key
                                      - path
                                      - volumeName
                                      type: object
                                    resourceFieldRef:
                                      properties:
                                        containerName:
                                          type: string
                                        divisor:
                                          nullable: true
                                          x-kubernetes-int-or-string: true
                                        resource:
                                          type: string
                                      required:
                                      - resource
                                      type: object
                                    secretKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        name:
                                          type: string
                                        optional:
                                          type: boolean
                                      required:
                                      - key
                                      - name
                                      type: object
                                  type: object
                              required:
                              - name
                              type: object
                            type: array
                          image:
                            description: |-
                              Exporter image. Defaults to `docker.io/oliver006/redis_exporter:v1.86.0`, or the operator's
                              `--exporter-image`.
                            maxLength: 512
                            minLength: 1
                            nullable: true
                            type: string
                          imagePullPolicy:
                            description: Image pull policy. Defaults to `IfNotPresent`.
                            enum:
                            - Always
                            - IfNotPresent
                            - Never
                            nullable: true
                            type: string
                          resources:
                            description: Resources of the exporter container. Defaults to requests of 10m CPU and 24Mi.
                            nullable: true
                            properties:
                              claims:
                                items:
                                  properties:
                                    name:
                                      type: string
                                    request:
                                      type: string
                                  required:
                                  - name
                                  type: object
                                type: array
                              limits:
                                additionalProperties:
                                  description: |-
                                    Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                    The serialization format is:

                                    ``` <quantity>        ::= <signedNumber><suffix>

                                    	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                    <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                    	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                    <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                    	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                    <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                    No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                    When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                    Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                    - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                    The sign will be omitted unless the number is negative.

                                    Examples:

                                    - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                    Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                    Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                    This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                  x-kubernetes-int-or-string: true
                                type: object
                              requests:
                                additionalProperties:
                                  description: |-
                                    Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                    The serialization format is:

                                    ``` <quantity>        ::= <signedNumber><suffix>

                                    	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                    <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                    	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                    <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                    	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                    <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                    No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                    When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                    Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                    - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                    The sign will be omitted unless the number is negative.

                                    Examples:

                                    - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                    Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                    Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                    This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                  x-kubernetes-int-or-string: true
                                type: object
                            type: object
                        type: object
                      hardAntiAffinity:
                        description: Never schedule two data pods on one node. Defaults to `spec.hardAntiAffinity`.
                        nullable: true
                        type: boolean
                      image:
                        description: |-
                          Server image: Redis 7.0 or later, or Valkey. A group keeps the default that it was created
                          with. Defaults to `docker.io/library/redis:7.2.17`, or the operator's `--redis-image`.
                        maxLength: 512
                        minLength: 1
                        nullable: true
                        type: string
                      imagePullPolicy:
                        description: Image pull policy. Defaults to `IfNotPresent`.
                        enum:
                        - Always
                        - IfNotPresent
                        - Never
                        nullable: true
                        type: string
                      imagePullSecrets:
                        description: Pull secrets for all images of the data pods.
                        items:
                          properties:
                            name:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      installerResources:
                        description: |-
                          Resources of the `installer` container, which copies the agent and forwards clients after a
                          container kill. Set them if a
                          limit range or quota requires more. Defaults to requests of 1m CPU and 2Mi (50m and 32Mi in
                          Guaranteed pods), limited to 32Mi.
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                      masterUpdateStrategy:
                        description: |-
                          With `Supervised`, a rolling update stops before the master until you request a switchover.
                          Defaults to `Unsupervised`.
                        enum:
                        - Unsupervised
                        - Supervised
                        nullable: true
                        type: string
                      memory:
                        description: |-
                          How `maxmemory` is derived from the memory limit. A group that ran under a limit before this field existed gets a
                          derived `maxmemory` only when the field is set.
                        nullable: true
                        properties:
                          clientsPercent:
                            description: |-
                              `maxmemory-clients`, in percent of the container's memory limit. Beyond it, the server disconnects the clients with the
                              largest buffers. Also limits the size of one reply or value. 0 sets none of these limits. Directives take precedence.
                              Defaults to 12, except in groups that had a memory limit before the operator had this field.
                            format: int32
                            maximum: 50.0
                            minimum: 0.0
                            nullable: true
                            type: integer
                          maxMemoryPercent:
                            description: |-
                              `maxmemory`, in percent of the container's memory limit. The rest is left for forks and replication buffers. 0 sets no
                              `maxmemory`. A `maxmemory` directive takes precedence. The default rises with the limit, from 50 below 128Mi to 83 from
                              about 1Gi. It is 50 for servers whose writes the agent cannot delay.
                            format: int32
                            maximum: 90.0
                            minimum: 0.0
                            nullable: true
                            type: integer
                        type: object
                      modules:
                        description: Modules that the servers load. A change causes a rolling update.
                        properties:
                          bundled:
                            description: |-
                              Load the modules bundled with `redis:8` or `valkey-bundle` images, such as JSON and search.
                              Defaults to `false`.
                            type: boolean
                          load:
                            description: Modules to load, in order, from the image or from a volume in `podTemplate`.
                            items:
                              description: A module and its arguments.
                              properties:
                                args:
                                  description: Module arguments.
                                  items:
                                    type: string
                                  type: array
                                path:
                                  description: Absolute path of the shared library.
                                  maxLength: 512
                                  pattern: ^/
                                  type: string
                              required:
                              - path
                              type: object
                            maxItems: 32
                            type: array
                        type: object
                      podTemplate:
                        description: >-
                          Merged over the generated template of the data pods. A change causes a rolling
                          update.
                        properties:
                          fixedIds:
                            description: |-
                              Set `runAsUser`, `runAsGroup` and `fsGroup` to 999 in data pods and 65532 in Duke pods. With
                              `false`, the platform or `spec.securityContext` must supply them. Defaults to `true`, except
                              for new groups on OpenShift.
                            nullable: true
                            type: boolean
                          metadata:
                            description: Labels and annotations of the pods.
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                description: Additional annotations.
                                type: object
                              labels:
                                additionalProperties:
                                  type: string
                                description: >-
                                  Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                                  and its other labels cannot be set.
                                type: object
                            type: object
                          spec:
                            description: |-
                              A partial Kubernetes pod spec. Containers merge by name: `pipeline`, `installer`, `duke` and
                              `exporter` accept `env`, `envFrom`, `volumeMounts`, `securityContext`, `livenessProbe` and
                              `startupProbe`; other names add sidecars. Unknown fields, and settings that would break the
                              group, make the Pipeline `Invalid`.
                            properties:
                              hostNetwork:
                                description: Must be false.
                                type: boolean
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                            x-kubernetes-validations:
                            - fieldPath: .hostNetwork
                              message: >-
                                the host network is not supported, because each pod needs its own IP address;
                                remove it
                              rule: "!has(self.hostNetwork) || !self.hostNetwork"
                        type: object
                      replicas:
                        description: Number of data pods including the master, from 1 to 64. Defaults to `3`.
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: "spec.pipeline.replicas: must be between 1 and 64"
                          rule: self >= 1 && self <= 64
                      resizePolicy:
                        description: |-
                          How new CPU and memory values are applied. `InPlace` resizes running pods, and falls back to a
                          rolling update. Defaults to `InPlace`.
                        enum:
                        - InPlace
                        - Restart
                        nullable: true
                        type: string
                      resources:
                        description: |-
                          Resources of the server container, which includes the agent. Unless they name memory, the request
                          and the limit are 512Mi, or twice a larger `maxmemory` directive at creation. A memory request alone sets no
                          limit. Defaults to that and a request of 50m CPU.
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                      shutdownConfigMap:
                        description: |-
                          ConfigMap whose key `shutdown.sh` runs with `/bin/sh` before a server stops, for at most two
                          thirds of the grace period. A master switches over meanwhile, so the script may reach the
                          new master at the local address.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      storage:
                        description: |-
                          Storage for the data directory. Defaults to one PVC per data pod, of four times the memory limit at creation, rounded up
                          to whole GiB and at least 4Gi. A group with PVCs keeps an AOF unless it sets `appendonly`. A cache, which is a group created
                          with an `allkeys-*` policy, gets neither by default while it has such a policy.
                        nullable: true
                        properties:
                          emptyDir:
                            description: >-
                              Keep the data in an `emptyDir` volume, which is deleted with the pod, instead
                              of on a PVC.
                            nullable: true
                            properties:
                              medium:
                                type: string
                              mode:
                                format: int32
                                type: integer
                              sizeLimit:
                                nullable: true
                                x-kubernetes-int-or-string: true
                            type: object
                          keepAfterDeletion:
                            description: >-
                              Keep the PVCs when the Pipeline or its StatefulSet is deleted. Defaults to
                              `true`.
                            type: boolean
                          persistentVolumeClaim:
                            description: |-
                              Template for one PVC per data pod, instead of `emptyDir`. Changes of size and class
                              apply to existing PVCs, others only to new ones.
                            nullable: true
                            properties:
                              metadata:
                                description: Name, labels and annotations of the PVCs.
                                nullable: true
                                properties:
                                  annotations:
                                    additionalProperties:
                                      type: string
                                    description: Annotations of the PVCs.
                                    type: object
                                  labels:
                                    additionalProperties:
                                      type: string
                                    description: Labels of the PVCs.
                                    type: object
                                  name:
                                    description: Volume name. PVCs are named `<name>-pipeline-<NAME>-<N>`. Defaults to `data`.
                                    maxLength: 32
                                    minLength: 1
                                    nullable: true
                                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                    type: string
                                type: object
                              spec:
                                description: |-
                                  The PVC spec. `resources.requests.storage` is required; `accessModes` is `ReadWriteOnce` if
                                  unset.
                                properties:
                                  accessModes:
                                    items:
                                      type: string
                                    type: array
                                  dataSource:
                                    properties:
                                      apiGroup:
                                        type: string
                                      kind:
                                        type: string
                                      name:
                                        type: string
                                    required:
                                    - kind
                                    - name
                                    type: object
                                  dataSourceRef:
                                    properties:
                                      apiGroup:
                                        type: string
                                      kind:
                                        type: string
                                      name:
                                        type: string
                                      namespace:
                                        type: string
                                    required:
                                    - kind
                                    - name
                                    type: object
                                  resources:
                                    properties:
                                      limits:
                                        additionalProperties:
                                          description: |-
                                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                            The serialization format is:

                                            ``` <quantity>        ::= <signedNumber><suffix>

                                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                            The sign will be omitted unless the number is negative.

                                            Examples:

                                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                          x-kubernetes-int-or-string: true
                                        type: object
                                      requests:
                                        additionalProperties:
                                          description: |-
                                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                            The serialization format is:

                                            ``` <quantity>        ::= <signedNumber><suffix>

                                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                            The sign will be omitted unless the number is negative.

                                            Examples:

                                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                          x-kubernetes-int-or-string: true
                                        type: object
                                    type: object
                                  selector:
                                    properties:
                                      matchExpressions:
                                        items:
                                          properties:
                                            key:
                                              type: string
                                            operator:
                                              type: string
                                            values:
                                              items:
                                                type: string
                                              type: array
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        type: object
                                    type: object
                                  storageClassName:
                                    type: string
                                  volumeAttributesClassName:
                                    type: string
                                  volumeMode:
                                    type: string
                                  volumeName:
                                    type: string
                                type: object
                            required:
                            - spec
                            type: object
                            x-kubernetes-validations:
                            - message: "spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests.storage: required; set a volume size such as 1Gi"
                              rule: >-
                                has(self.spec.resources) && has(self.spec.resources.requests) && 'storage' in
                                self.spec.resources.requests
                          size:
                            description: |-
                              Size of one PVC per data pod, such as `10Gi`: a shorthand for `persistentVolumeClaim`. It
                              can grow but not shrink. `auto` keeps the size of existing PVCs, and gives a group without any the default size.
                            maxLength: 32
                            nullable: true
                            pattern: ^(auto|[1-9][0-9]*(\.[0-9]+)?[MGTP]i?)$
                            type: string
                          storageClassName:
                            description: |-
                              Storage class of the PVCs, without `persistentVolumeClaim`. A change replaces them one at a time. Defaults to the
                              cluster's default class.
                            maxLength: 253
                            nullable: true
                            type: string
                        type: object
                        x-kubernetes-validations:
                        - message: "spec.pipeline.storage: emptyDir and persistentVolumeClaim are mutually exclusive; remove one"
                          rule: "!(has(self.emptyDir) && has(self.persistentVolumeClaim))"
                        - message: >-
                            set only one of size, emptyDir and persistentVolumeClaim; storageClassName goes
                            with size or alone
                          rule: "!(has(self.size) || has(self.storageClassName)) || !(has(self.emptyDir) || has(self.persistentVolumeClaim))"
                        - message: size must be auto, or a number with a Kubernetes unit, such as 10Gi or 500Mi
                          rule: "!has(self.size) || self.size.matches('^(auto|[0-9.]+[MGTP]i?)$')"
                      terminationGracePeriodSeconds:
                        description: |-
                          Time for a pod to run its shutdown script and save its data, in seconds, from 1 to 3600.
                          When the operator replaces a group's only data pod, saving may take an hour. Defaults to
                          `30`, or to `300` in a group of one pod, which borrows a replica in that time.
                        format: int64
                        nullable: true
                        type: integer
                        x-kubernetes-validations:
                        - message: "spec.pipeline.terminationGracePeriodSeconds: must be between 1 and 3600"
                          rule: self >= 1 && self <= 3600
                      tolerations:
                        description: Tolerations of the data pods. Defaults to `spec.tolerations`.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              type: string
                          type: object
                        nullable: true
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - message: "spec.pipeline.storage.persistentVolumeClaim.metadata.name: cannot be changed; revert it"
                      rule: "!(has(oldSelf.storage) && (has(oldSelf.storage.size) || has(oldSelf.storage.persistentVolumeClaim))) || (self.?storage.?persistentVolumeClaim.?metadata.?name.hasValue() ? self.storage.persistentVolumeClaim.metadata.name : 'data') == (oldSelf.?storage.?persistentVolumeClaim.?metadata.?name.hasValue() ? oldSelf.storage.persistentVolumeClaim.metadata.name : 'data')"
                  readOnly:
                    description: >-
                      Reject all writes, so that a standby can be promoted without loss. Defaults to
                      `false`.
                    type: boolean
                  services:
                    description: Settings of the group's Services, and additional Services.
                    properties:
                      additional:
                        description: |-
                          More Services, for clients that expect another name. Generated certificates
                          include these names. The operator never takes over an existing Service, but a standby waits for the plugin to hand one over.
                        items:
                          description: An additional Service.
                          properties:
                            discoveryPort:
                              description: >-
                                A further port, which leads to the Dukes. Defaults to none. A headless Service
                                also needs `hostnames` for it.
                              format: int32
                              maximum: 65535.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                            hostnames:
                              description: |-
                                Makes the Service headless. Its name and each `<HOSTNAME>.<SERVICE>` resolve to the cluster IP of the group's own Service
                                for the target, so the ports must be the default ones.
                              items:
                                maxLength: 63
                                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                type: string
                              maxItems: 256
                              type: array
                            keepType:
                              description: |-
                                Keep the type and node ports of a `NodePort` or `LoadBalancer` Service that the group has taken over. A missing Service
                                is still created as `ClusterIP`. Defaults to `false`.
                              type: boolean
                            name:
                              description: Service name. It must not start with `pipeline-` or `duke-`.
                              maxLength: 63
                              pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                              type: string
                              x-kubernetes-validations:
                              - message: >-
                                  the prefixes pipeline- and duke- are reserved for generated Services; choose
                                  another name
                                rule: "!self.startsWith('pipeline-') && !self.startsWith('duke-')"
                            port:
                              description: The Service's port. Defaults to 6379, or to 26379 for `Discovery`.
                              format: int32
                              maximum: 65535.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                            target:
                              description: The pods that the Service selects. `Discovery` means the Dukes.
                              enum:
                              - Master
                              - Replicas
                              - Discovery
                              type: string
                            tlsPort:
                              description: >-
                                The port for TLS clients of the servers. Defaults to 6380. If it equals `port`,
                                the Service has no plaintext port.
                              format: int32
                              maximum: 65535.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                          required:
                          - name
                          - target
                          type: object
                        maxItems: 16
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      discovery:
                        description: The Service `duke-<NAME>`.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: Additional annotations.
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            description: Additional labels.
                            type: object
                          trafficDistribution:
                            description: |-
                              `PreferClose`, `PreferSameZone` or `PreferSameNode`, as far as the cluster supports them.
                              Defaults to no preference.
                            pattern: ^(PreferClose|PreferSameZone|PreferSameNode)?$
                            type: string
                        type: object
                      master:
                        description: The Service `pipeline-<NAME>`.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: Additional annotations.
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            description: Additional labels.
                            type: object
                          trafficDistribution:
                            description: |-
                              `PreferClose`, `PreferSameZone` or `PreferSameNode`, as far as the cluster supports them.
                              Defaults to no preference.
                            pattern: ^(PreferClose|PreferSameZone|PreferSameNode)?$
                            type: string
                        type: object
                      masterRequiresReadiness:
                        description: |-
                          Remove the master from its Services while its pod is not Ready, so that a late probe or an unready sidecar stops new
                          connections. The seed Service of shards always does that. Defaults to `false`.
                        type: boolean
                      replicas:
                        description: The Service `pipeline-<NAME>-replicas`.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: Additional annotations.
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            description: Additional labels.
                            type: object
                          trafficDistribution:
                            description: |-
                              `PreferClose`, `PreferSameZone` or `PreferSameNode`, as far as the cluster supports them.
                              Defaults to no preference.
                            pattern: ^(PreferClose|PreferSameZone|PreferSameNode)?$
                            type: string
                        type: object
                    type: object
                  shard:
                    description: Makes the Pipeline one shard of a cluster. Only the operator sets it.
                    nullable: true
                    properties:
                      backups:
                        description: How its backups and restores fit with those of the other shards.
                        properties:
                          expectsGaps:
                            description: Take no backup for a gap in the archive, because more slots are about to move.
                            type: boolean
                          holdPromotion:
                            description: Promote no restored server yet, because other shards may still fail.
                            type: boolean
                          latest:
                            description: "The time that `bootstrap.time: latest` means on all shards."
                            format: date-time
                            nullable: true
                            type: string
                          neededAfter:
                            description: Take a backup unless one began after this time.
                            format: date-time
                            nullable: true
                            type: string
                          owner:
                            description: >-
                              UID that owns the shard's folder in the store, so that a shard that is added
                              again can use it.
                            nullable: true
                            type: string
                          survey:
                            description: Only read the slot map of the restore's target, and copy no data.
                            type: boolean
                        type: object
                      index:
                        description: Number of the shard, from 0. Immutable.
                        format: int32
                        maximum: 31.0
                        minimum: 0.0
                        type: integer
                      isolated:
                        description: |-
                          Whether other network policies decide which clients reach the data pods. Otherwise the policy that
                          protects the cluster bus admits every source to the other ports.
                        nullable: true
                        type: boolean
                      mayPromote:
                        description: Whether a standby may promote a server, because all shards are ready for that.
                        type: boolean
                      mayUpdate:
                        description: >-
                          Whether a rolling update may restart serving pods now. One shard updates at a
                          time.
                        type: boolean
                      parent:
                        description: Name of the sharded Pipeline. Immutable.
                        maxLength: 40
                        minLength: 1
                        type: string
                      parentServices:
                        description: >-
                          The parent's additional Services, whose names a certificate in `tls.secretName`
                          may have.
                        items:
                          type: string
                        type: array
                      slots:
                        default: ""
                        description: >-
                          Hash slots of the shard, such as `0-5460,6000`. An open step does not change
                          them yet.
                        type: string
                      step:
                        description: The open resharding step, if this shard is its source or target.
                        nullable: true
                        properties:
                          from:
                            description: Index of the source shard.
                            format: int32
                            maximum: 31.0
                            minimum: 0.0
                            type: integer
                          slots:
                            description: The slots.
                            type: string
                          to:
                            description: Index of the target shard.
                            format: int32
                            maximum: 31.0
                            minimum: 0.0
                            type: integer
                        required:
                        - from
                        - slots
                        - to
                        type: object
                      surveysSource:
                        description: Whether a standby only reads its source's slot map, and copies no data.
                        type: boolean
                      version:
                        default: 0
                        description: Version of the slot map. It increases whenever `slots` or `step` changes.
                        format: int64
                        type: integer
                    required:
                    - index
                    - parent
                    type: object
                  standby:
                    description: >-
                      Replicate from another server and accept no writes until promoted. Ignored
                      after promotion.
                    nullable: true
                    properties:
                      fencedAt:
                        description: |-
                          Where the source's writes ended, as `REPLICATION_ID:OFFSET` for each master. `WhenFenced` then waits for
                          that position, and does not check the source. Set it only while no client can write there.
                        items:
                          type: string
                        maxItems: 256
                        type: array
                      podTemplate:
                        description: Merged over the template of that pod, whose container is `mover`.
                        properties:
                          fixedIds:
                            description: |-
                              Set `runAsUser`, `runAsGroup` and `fsGroup` to 999 in data pods and 65532 in Duke pods. With
                              `false`, the platform or `spec.securityContext` must supply them. Defaults to `true`, except
                              for new groups on OpenShift.
                            nullable: true
                            type: boolean
                          metadata:
                            description: Labels and annotations of the pods.
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                description: Additional annotations.
                                type: object
                              labels:
                                additionalProperties:
                                  type: string
                                description: >-
                                  Additional labels. The operator's values win for its `app.kubernetes.io/` keys,
                                  and its other labels cannot be set.
                                type: object
                            type: object
                          spec:
                            description: |-
                              A partial Kubernetes pod spec. Containers merge by name: `pipeline`, `installer`, `duke` and
                              `exporter` accept `env`, `envFrom`, `volumeMounts`, `securityContext`, `livenessProbe` and
                              `startupProbe`; other names add sidecars. Unknown fields, and settings that would break the
                              group, make the Pipeline `Invalid`.
                            properties:
                              hostNetwork:
                                description: Must be false.
                                type: boolean
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                            x-kubernetes-validations:
                            - fieldPath: .hostNetwork
                              message: >-
                                the host network is not supported, because each pod needs its own IP address;
                                remove it
                              rule: "!has(self.hostNetwork) || !self.hostNetwork"
                        type: object
                      promote:
                        description: When to stop following and accept writes.
                        enum:
                        - Never
                        - WhenFenced
                        - Force
                        type: string
                      resources:
                        description: Resources of the link pod, which connects the servers to the source.
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                      source:
                        description: The server or Sentinel group to follow. Set `address` or `sentinel`.
                        properties:
                          address:
                            description: >-
                              The source's master, as `host:port`. For a `ShardedPipeline`, also any server
                              of a cluster.
                            nullable: true
                            type: string
                          passwordKey:
                            description: Key of the password in that Secret. Defaults to `password`.
                            nullable: true
                            type: string
                          replicaAddress:
                            description: A replica of the source to copy from, as `host:port`. Ignored for a cluster.
                            nullable: true
                            type: string
                          secretName:
                            description: Secret with the key `password` and optionally `username`.
                            nullable: true
                            type: string
                          sentinel:
                            description: The Sentinels that know the source's master and replicas.
                            nullable: true
                            properties:
                              addresses:
                                description: Sentinel addresses, as `host:port`.
                                items:
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                              masterName:
                                description: Name of the monitored master. Defaults to `mymaster`.
                                nullable: true
                                type: string
                              passwordKey:
                                description: Key of the password in that Secret. Defaults to `password`.
                                nullable: true
                                type: string
                              secretName:
                                description: Secret with the Sentinels' `password` and optionally `username`.
                                nullable: true
                                type: string
                            required:
                            - addresses
                            type: object
                          tls:
                            description: Connect with TLS. `{}` trusts public CAs.
                            nullable: true
                            properties:
                              secretName:
                                description: >-
                                  Secret with the source's `ca.crt`, and optionally a client's `tls.crt` and
                                  `tls.key`.
                                nullable: true
                                type: string
                              serverName:
                                description: >-
                                  Name that the source's certificate must have. Defaults to any name with
                                  `secretName`, else the host.
                                nullable: true
                                type: string
                            type: object
                        type: object
                        x-kubernetes-validations:
                        - message: set exactly one of address and sentinel
                          rule: has(self.address) != has(self.sentinel)
                    required:
                    - source
                    type: object
                  tls:
                    description: |-
                      TLS for clients and all traffic within the group. With `{}` the operator runs a CA, in the
                      Secret `pipeline-<NAME>-ca`, and renews the certificate. By default, only `internalTls` applies.
                    nullable: true
                    properties:
                      clientAuth:
                        description: >-
                          Whether clients must present a certificate signed by a CA in `ca.crt`. Defaults
                          to `None`.
                        enum:
                        - None
                        - Optional
                        - Require
                        type: string
                      issuerRef:
                        description: >-
                          A cert-manager issuer that issues and renews the certificate. Excludes
                          `secretName`.
                        nullable: true
                        properties:
                          group:
                            default: cert-manager.io
                            description: API group of the issuer.
                            type: string
                          kind:
                            default: Issuer
                            description: "`Issuer` (in the Pipeline's namespace), `ClusterIssuer`, or the kind of an external issuer."
                            type: string
                          name:
                            description: Name of the issuer.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      plaintext:
                        description: |-
                          Whether clients may also connect without TLS, for example during a migration. Defaults to
                          `Denied`.
                        enum:
                        - Allowed
                        - Denied
                        type: string
                      secretName:
                        description: |-
                          Your Secret with `tls.crt`, `tls.key` and `ca.crt`. Changes are applied without restarts.
                          Defaults to a generated certificate.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: "spec.tls: secretName and issuerRef are mutually exclusive; remove one"
                      rule: "!has(self.secretName) || !has(self.issuerRef)"
                  tolerations:
                    description: Tolerations of all pods. `tolerations` in `pipeline` or `duke` overrides them.
                    items:
                      properties:
                        effect:
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          format: int64
                          type: integer
                        value:
                          type: string
                      type: object
                    type: array
                type: object
            type: object
          status:
            default:
              observedGeneration: -1
            description: The observed state of a sharded Pipeline.
            nullable: true
            properties:
              backup:
                description: What can be restored.
                nullable: true
                properties:
                  held:
                    description: The backups that the shards hold because data was lost after them.
                    items:
                      description: The last backup before a loss of data.
                      properties:
                        gap:
                          description: The next period that cannot be restored.
                          nullable: true
                          properties:
                            from:
                              description: The last recoverable time before it.
                              format: date-time
                              type: string
                            to:
                              description: The first recoverable time after it.
                              format: date-time
                              type: string
                          required:
                          - from
                          - to
                          type: object
                        id:
                          description: The value for `spec.bootstrap.backup`.
                          type: string
                        lostKeys:
                          description: |-
                            Estimated number of the backup's keys that were lost. 0 if only the archive or another shard
                            shows the loss.
                          format: int64
                          type: integer
                        time:
                          description: When the snapshot began.
                          format: date-time
                          type: string
                        until:
                          description: When the first backup after the loss began. The archive is held up to this time.
                          format: date-time
                          type: string
                      required:
                      - id
                      - lostKeys
                      - time
                      - until
                      type: object
                    type: array
                  lastBackup:
                    description: Every shard has a verified backup from this time or later.
                    format: date-time
                    nullable: true
                    type: string
                  recoverable:
                    default: []
                    description: >-
                      Periods that the archives of all shards cover, newest first. A resharding ends
                      one.
                    items:
                      description: A period without gaps.
                      properties:
                        from:
                          description: The first recoverable time.
                          format: date-time
                          type: string
                        to:
                          description: >-
                            The last recoverable time. Absent if the range was still growing when last
                            observed.
                          format: date-time
                          nullable: true
                          type: string
                      required:
                      - from
                      type: object
                    type: array
                  store:
                    description: The common prefix of the shards' folders.
                    type: string
                required:
                - store
                type: object
              binding:
                description: The Service Binding Secret.
                nullable: true
                properties:
                  name:
                    description: Name of the Secret.
                    type: string
                required:
                - name
                type: object
              class:
                description: What the group has from its `PipelineClass`.
                nullable: true
                properties:
                  applied:
                    description: >-
                      The defaults that the group has taken. During an update, those of
                      `maintenance.update.class` apply.
                    nullable: true
                    properties:
                      defaults:
                        description: Those defaults as JSON, with the group's former values for the fields in `held`.
                        type: string
                      digest:
                        description: Identifies the class's `spec.defaults`.
                        type: string
                      held:
                        description: >-
                          The fields whose change would have cost the group a protection, a login or an
                          address.
                        items:
                          type: string
                        type: array
                      name:
                        description: Name of the class.
                        type: string
                    required:
                    - digest
                    - name
                    type: object
                  name:
                    default: ""
                    description: The class that the group follows. Empty if the spec declines classes.
                    type: string
                  outsideLimits:
                    description: The limits of the class that the group exceeds.
                    items:
                      type: string
                    type: array
                  usage:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: >-
                      The sizes and missing protections of the last accepted spec. A stricter limit
                      does not take them away.
                    type: object
                type: object
              conditions:
                default: []
                description: Standard Kubernetes conditions.
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      type: string
                    observedGeneration:
                      format: int64
                      type: integer
                    reason:
                      type: string
                    status:
                      type: string
                    type:
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              dataHolders:
                additionalProperties:
                  items:
                    type: string
                  type: array
                description: |-
                  For each shard that has keys, the UIDs of its Pipeline and of its PVCs or pods. A shard that returns
                  with none of them has lost its data.
                type: object
              defaults:
                description: >-
                  The defaults that apply because the template does not set these fields. Absent
                  in a group that was created without defaults.
                nullable: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              external:
                description: The external seed address. Each shard's status lists those of its pods.
                items:
                  description: The address of an external Service.
                  properties:
                    host:
                      description: DNS name or IP address.
                      type: string
                    pod:
                      description: Name of the data pod, if the target is `Pod`.
                      nullable: true
                      type: string
                    port:
                      description: Plaintext port. The `Sentinel` port serves TLS too.
                      format: int32
                      nullable: true
                      type: integer
                    service:
                      description: Service name.
                      type: string
                    target:
                      description: "`Master`, `Replicas`, `Sentinel` or `Pod`."
                      type: string
                    tlsPort:
                      description: TLS port of the data servers.
                      format: int32
                      nullable: true
                      type: integer
                  required:
                  - host
                  - service
                  - target
                  type: object
                type: array
              image:
                description: Server image of the shards. It stays in use while the template names none.
                nullable: true
                type: string
              lastResharded:
                description: When the last resharding finished.
                format: date-time
                nullable: true
                type: string
              maintenance:
                description: >-
                  The update to a changed class. Each shard records its other automatic updates
                  itself.
                nullable: true
                properties:
                  image:
                    description: Patch release that replaces the default image, or the spec's series tag.
                    nullable: true
                    type: string
                  memory:
                    description: Memory limit that the servers have grown to.
                    nullable: true
                    type: string
                  storage:
                    description: Size that the PVCs have grown, or are growing, to.
                    nullable: true
                    type: string
                  update:
                    description: The pending, current or last automatic update.
                    nullable: true
                    properties:
                      class:
                        description: Defaults of the group's class that the update brings.
                        nullable: true
                        properties:
                          defaults:
                            description: Those defaults as JSON, with the group's former values for the fields in `held`.
                            type: string
                          digest:
                            description: Identifies the class's `spec.defaults`.
                            type: string
                          held:
                            description: >-
                              The fields whose change would have cost the group a protection, a login or an
                              address.
                            items:
                              type: string
                            type: array
                          name:
                            description: Name of the class.
                            type: string
                        required:
                        - digest
                        - name
                        type: object
                      image:
                        description: Server patch release that the update brings.
                        nullable: true
                        type: string
                      operator:
                        description: The operator's version, and a hash of its default Duke and exporter images.
                        type: string
                      since:
                        description: >-
                          When the update became available, changed its stage after starting, or last
                          made progress.
                        format: date-time
                        type: string
                      stage:
                        description: "`Pending`, `Queued`, `Running`, `Settling`, `Suspended`, `Failed` or `Done`."
                        type: string
                      startedAt:
                        description: When the update started.
                        format: date-time
                        nullable: true
                        type: string
                      templates:
                        description: Whether the update brings that operator's pod templates.
                        type: boolean
                    required:
                    - operator
                    - since
                    - stage
                    type: object
                type: object
              observedGeneration:
                description: The `metadata.generation` that this status describes.
                format: int64
                nullable: true
                type: integer
              phase:
                description: |-
                  Summary: `Pending`, `Ready`, `Updating`, `Resharding`, `FailingOver`, `Degraded`, `Invalid`,
                  `Paused`, `Hibernating` or `Hibernated`. Automation should read `conditions`.
                nullable: true
                type: string
              phaseReason:
                description: >-
                  Why the phase is not `Ready`, and the remedy. With `Ready`, any caveat, such as
                  `readOnly`.
                nullable: true
                type: string
              progress:
                description: Share of the slots that the resharding has moved, such as `33%`.
                nullable: true
                type: string
              readyShards:
                description: Shards that are ready.
                format: int32
                nullable: true
                type: integer
              resharding:
                description: The resharding in progress.
                nullable: true
                properties:
                  from:
                    description: Number of shards at the start.
                    format: int32
                    type: integer
                  movedAt:
                    description: When slots last changed their owner.
                    format: date-time
                    nullable: true
                    type: string
                  movedSlots:
                    description: Number of slots that have moved.
                    format: int32
                    type: integer
                  startedAt:
                    description: When the resharding started.
                    format: date-time
                    type: string
                  step:
                    description: The open step.
                    nullable: true
                    properties:
                      attempts:
                        default: 0
                        description: How often the copy was started.
                        format: int32
                        type: integer
                      copies:
                        description: >-
                          Node IDs of the target's servers that have the keys, from the cut-over until a
                          snapshot has them.
                        items:
                          type: string
                        type: array
                      slots:
                        description: The slots.
                        type: string
                      source:
                        description: Number of the shard that the slots leave.
                        format: int32
                        type: integer
                      stage:
                        description: "`Copying`, `CuttingOver`, `Moved` or `Saving`."
                        type: string
                      startedAt:
                        description: When this stage, or the last attempt to copy, started.
                        format: date-time
                        type: string
                      target:
                        description: Number of the shard that receives them.
                        format: int32
                        type: integer
                    required:
                    - slots
                    - source
                    - stage
                    - startedAt
                    - target
                    type: object
                  to:
                    description: Desired number of shards.
                    format: int32
                    type: integer
                  totalSlots:
                    description: Number of slots that have moved or still have to.
                    format: int32
                    type: integer
                required:
                - from
                - movedSlots
                - startedAt
                - to
                - totalSlots
                type: object
              restore:
                description: Progress of the restore with which the cluster started.
                nullable: true
                properties:
                  slotMap:
                    description: The slots of each shard in the restored data. Empty if nothing is restored.
                    items:
                      type: string
                    type: array
                  stage:
                    description: "`Surveying`, `Copying`, `Promoting` or `Done`."
                    type: string
                required:
                - stage
                type: object
              selector:
                description: Selects the data pods of all shards, for the scale subresource.
                nullable: true
                type: string
              servedSlots:
                description: Number of hash slots whose shard has a master, out of 16384.
                format: int32
                nullable: true
                type: integer
              shards:
                description: Shards whose Pipeline exists.
                format: int32
                nullable: true
                type: integer
              shardsColumn:
                description: Ready and desired shards, such as `3/3`.
                nullable: true
                type: string
              slotMap:
                description: The owner of each hash slot.
                nullable: true
                properties:
                  shards:
                    description: The slots of each shard, in the order of their numbers, such as `0-99,200-299`.
                    items:
                      type: string
                    type: array
                  version:
                    default: 0
                    description: >-
                      Increases with each change of the map, and when a cut-over starts or is rolled
                      back.
                    format: int64
                    type: integer
                required:
                - shards
                type: object
              standby:
                description: Progress of `spec.template.standby`.
                nullable: true
                properties:
                  forced:
                    description: Whether the promotion was forced.
                    type: boolean
                  lagSeconds:
                    description: The largest `lagSeconds` of the shards.
                    format: int64
                    nullable: true
                    type: integer
                  slotMap:
                    description: The slots of each master of the source. Empty until shard 0 has read them.
                    items:
                      type: string
                    type: array
                  stage:
                    description: "`Pending`, `Following`, `Promoting` or `Promoted`."
                    type: string
                  waitingFor:
                    description: What a requested promotion waits for.
                    items:
                      type: string
                    type: array
                required:
                - stage
                type: object
              volumeSize:
                description: Capacity of the smallest volume.
                maxLength: 32
                nullable: true
                type: string
            type: object
            x-kubernetes-map-type: atomic
        required:
        - spec
        title: ShardedPipeline
        type: object
        x-kubernetes-validations:
        - fieldPath: .metadata.name
          message: "metadata.name: must be at most 36 characters, because the names of the shards include it"
          rule: self.metadata.name.size() <= 36
        - fieldPath: .metadata.name
          message: "metadata.name: must contain only lower-case letters, digits and '-', because DNS names include it"
          rule: self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
        - fieldPath: .metadata.name
          message: "metadata.name: must not end in -master, -replicas, -pods, which could collide with another Pipeline's Services"
          rule: "!self.metadata.name.endsWith('-master') && !self.metadata.name.endsWith('-replicas') && !self.metadata.name.endsWith('-pods')"
        - fieldPath: .spec.template.tls
          message: >-
            cannot be added or removed, because all shards share one cluster bus; restore a
            backup into a new ShardedPipeline
          rule: >-
            (has(self.spec.template) && has(self.spec.template.tls)) ==
            (has(oldSelf.spec.template) && has(oldSelf.spec.template.tls))
        - fieldPath: .spec.template.shard
          message: is set by the operator; remove it
          rule: "!has(self.spec.template.shard)"
        - fieldPath: .spec.template.bootstrap
          message: can only be set at creation; restore into a new ShardedPipeline
          rule: "!has(self.spec.template.bootstrap) || has(oldSelf.spec.template.bootstrap)"
        - fieldPath: .spec.template
          message: >-
            the source of a restore cannot be removed while the shards hold a part of it;
            correct it, or delete the ShardedPipeline and its PVCs
          rule: "!has(oldSelf.status) || !has(oldSelf.status.restore) || oldSelf.status.restore.stage in ['Surveying', 'Done'] || has(self.spec.template.bootstrap) || (!has(oldSelf.spec.template.bootstrap) && self.spec.template.?backup.?restoreWhenEmpty.orValue(false))"
        - fieldPath: .spec.template.networking.external
          message: requires authentication; remove noPassword, and set auth, for example to {}
          rule: "!self.?spec.?template.?networking.?external.hasValue() || !self.?spec.?template.?noPassword.orValue(false)"
        - fieldPath: .spec.template.networking.external
          message: "would send passwords and data in plaintext; set tls, for example to {}, without plaintext: Allowed, or set allowPlaintext: true here"
          optionalOldSelf: true
          rule: "!(self.?spec.?template.?networking.?external.hasValue() && !self.?spec.?template.?networking.?external.?allowPlaintext.orValue(false) && (!self.?spec.?template.?tls.hasValue() || self.?spec.?template.?tls.?plaintext.orValue('Denied') == 'Allowed')) || (oldSelf.?spec.?template.?networking.?external.hasValue() && !oldSelf.?spec.?template.?networking.?external.?allowPlaintext.orValue(false) && (!oldSelf.?spec.?template.?tls.hasValue() || oldSelf.?spec.?template.?tls.?plaintext.orValue('Denied') == 'Allowed')) || self.?spec.?template.?shard.hasValue()"
        - fieldPath: .spec.template.networking.external
          message: >-
            would admit every address; set sourceRanges to the CIDRs of the clients, or to
            [0.0.0.0/0] to admit all
          optionalOldSelf: true
          rule: "!(self.?spec.?template.?networking.?external.hasValue() && self.?spec.?template.?networking.?external.?sourceRanges.orValue([]).size() == 0) || (oldSelf.?spec.?template.?networking.?external.hasValue() && oldSelf.?spec.?template.?networking.?external.?sourceRanges.orValue([]).size() == 0) || self.?spec.?template.?shard.hasValue()"
        - fieldPath: .spec.template.noPassword
          message: contradicts auth; remove one of them
          rule: "!has(self.spec.template.auth) || !has(self.spec.template.noPassword) || !self.spec.template.noPassword"
        - fieldPath: .spec.template.backup.store
          message: is required, unless className names a PipelineClass that has a store
          rule: "!has(self.spec.template.backup) || has(self.spec.template.backup.store) || has(self.spec.template.className)"
        - fieldPath: .spec.template.pipeline.storage
          message: >-
            cannot change from PVCs to emptyDir, or lose its size; revert the change, or
            create a new Pipeline and copy the data
          rule: "!(has(oldSelf.status) && has(oldSelf.status.volumeSize) ? oldSelf.status.volumeSize != '0' : (has(oldSelf.spec.template.pipeline) && (has(oldSelf.spec.template.pipeline.storage) && (has(oldSelf.spec.template.pipeline.storage.size) || has(oldSelf.spec.template.pipeline.storage.persistentVolumeClaim))))) || (has(self.spec.template.pipeline) && (has(self.spec.template.pipeline.storage) && (has(self.spec.template.pipeline.storage.size) || has(self.spec.template.pipeline.storage.persistentVolumeClaim)))) || (!(has(oldSelf.spec.template.pipeline) && (has(oldSelf.spec.template.pipeline.storage) && (has(oldSelf.spec.template.pipeline.storage.size) || has(oldSelf.spec.template.pipeline.storage.persistentVolumeClaim)))) && ((has(oldSelf.spec.template.pipeline) && has(oldSelf.spec.template.pipeline.storage) && has(oldSelf.spec.template.pipeline.storage.emptyDir)) || !(has(self.spec.template.pipeline) && has(self.spec.template.pipeline.storage) && has(self.spec.template.pipeline.storage.emptyDir))))"
        - fieldPath: .spec.template.pipeline.storage
          message: >-
            the group's PVCs have the template name data; remove
            persistentVolumeClaim.metadata.name
          rule: "!has(oldSelf.status) || !has(oldSelf.status.volumeSize) || (has(oldSelf.spec.template.pipeline) && (has(oldSelf.spec.template.pipeline.storage) && (has(oldSelf.spec.template.pipeline.storage.size) || has(oldSelf.spec.template.pipeline.storage.persistentVolumeClaim)))) || !has(self.spec.template.pipeline) || !self.spec.template.pipeline.?storage.?persistentVolumeClaim.?metadata.?name.hasValue() || self.spec.template.pipeline.storage.persistentVolumeClaim.metadata.name == 'data'"
        - fieldPath: .spec.template.pipeline.storage
          message: volumes cannot shrink; keep the size, or create a new Pipeline and copy the data
          rule: "!(has(self.spec.template.pipeline) && (has(self.spec.template.pipeline.storage) && (has(self.spec.template.pipeline.storage.size) || has(self.spec.template.pipeline.storage.persistentVolumeClaim))) && (has(self.spec.template.pipeline.storage.size) ? self.spec.template.pipeline.storage.size != 'auto' : (type(self.spec.template.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage']) in [string] && isQuantity(self.spec.template.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage']))) && has(oldSelf.spec.template.pipeline) && (has(oldSelf.spec.template.pipeline.storage) && (has(oldSelf.spec.template.pipeline.storage.size) || has(oldSelf.spec.template.pipeline.storage.persistentVolumeClaim))) && (has(oldSelf.spec.template.pipeline.storage.size) ? oldSelf.spec.template.pipeline.storage.size != 'auto' : (type(oldSelf.spec.template.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage']) in [string] && isQuantity(oldSelf.spec.template.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage'])))) || !(has(self.spec.template.pipeline.storage.size) ? quantity(self.spec.template.pipeline.storage.size) : quantity(self.spec.template.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage'])).isLessThan((has(oldSelf.spec.template.pipeline.storage.size) ? quantity(oldSelf.spec.template.pipeline.storage.size) : quantity(oldSelf.spec.template.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage']))) || (has(oldSelf.status) && has(oldSelf.status.volumeSize) && !(has(self.spec.template.pipeline.storage.size) ? quantity(self.spec.template.pipeline.storage.size) : quantity(self.spec.template.pipeline.storage.persistentVolumeClaim.spec.resources.requests['storage'])).isLessThan(quantity(oldSelf.status.volumeSize)))"
        - fieldPath: .spec.template.hibernated
          message: >-
            needs persistent volumes, or the data would be lost; set
            spec.pipeline.storage.size first
          rule: "!has(self.spec.template.hibernated) || !self.spec.template.hibernated || !has(self.spec.template.pipeline) || !has(self.spec.template.pipeline.storage) || !has(self.spec.template.pipeline.storage.emptyDir)"
        - fieldPath: .spec.template.hibernated
          message: >-
            needs persistent volumes, or the data would be lost; set
            spec.pipeline.storage.size first
          rule: "!(has(self.spec.template.hibernated) && self.spec.template.hibernated) || (has(oldSelf.spec.template.hibernated) && oldSelf.spec.template.hibernated) || !has(oldSelf.status) || !has(oldSelf.status.phase) || has(oldSelf.status.volumeSize) || (has(self.spec.template.pipeline) && (has(self.spec.template.pipeline.storage) && (has(self.spec.template.pipeline.storage.size) || has(self.spec.template.pipeline.storage.persistentVolumeClaim))))"
        - fieldPath: .spec.template.standby
          message: >-
            cannot be removed before promotion; set spec.template.standby.promote to
            WhenFenced or Force first
          rule: >-
            has(self.spec.template.standby) || !has(oldSelf.spec.template.standby) ||
            !has(oldSelf.status) || !has(oldSelf.status.standby) || oldSelf.status.standby.stage
            in ['Pending', 'Promoted']
        - fieldPath: .spec.template.networking.external.type
          message: "shards need type LoadBalancer, because an announced node port would also apply to pod IPs: Redis replicates to it, and Valkey reports it to the Dukes"
          rule: "!has(self.spec.template) || (!self.spec.template.?networking.?external.?type.hasValue() || self.spec.template.networking.external.type != 'NodePort')"
        - fieldPath: .spec.template.networking.external.expose
          message: >-
            cluster clients find every master and replica through one seed address; remove
            it
          rule: "!has(self.spec.template) || (!self.spec.template.?networking.?external.?expose.hasValue() || self.spec.template.networking.external.expose.all(it, it == 'Master'))"
        - fieldPath: .spec.template.durability
          message: >-
            shards do not support Synchronous, because a resharding hands slots over before
            the new owner's replicas have the last writes; use Acked with WAIT, or a
            Pipeline for the data that needs it
          rule: "!has(self.spec.template) || (!self.spec.template.?durability.hasValue() || self.spec.template.durability != 'Synchronous')"
        - fieldPath: .spec.template.pipeline.replicas
          message: each shard needs a replica; set it to 2 or more
          rule: "!has(self.spec.template) || (self.spec.template.?pipeline.?replicas.orValue(3) >= 2)"
        - fieldPath: .spec.template.duke.replicas
          message: each shard needs Dukes to elect its master; set it to 3
          rule: "!has(self.spec.template) || (self.spec.template.?duke.?replicas.orValue(3) > 0)"
        - fieldPath: .spec.template.pipeline.image
          message: sharding needs atomic slot migration; use Valkey 9.0 or Redis 8.4, or later
          rule: "!has(self.spec.template) || (!self.spec.template.?pipeline.?image.hasValue() || !self.spec.template.pipeline.image.matches(r'^(.*/)?(redis:v?([0-7]|8\\.[0-3])|valkey(-bundle)?:v?[0-8])([-.@][^/]*)?$'))"
        - fieldPath: .spec.template.pipeline.config
          message: a cluster has only database 0; remove databases
          rule: "!has(self.spec.template) || (!self.spec.template.?pipeline.?config.?databases.hasValue())"
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.shards
        statusReplicasPath: .status.shards
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: pipelineclass.kubernetes.lol
spec:
  group: kubernetes.lol
  names:
    kind: PipelineClass
    plural: pipelineclass
    shortNames:
    - plc
    singular: pipelineclass
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .metadata.annotations.kubernetes\\.lol/is-default-class
      name: Default
      type: string
    - jsonPath: .status.current
      name: Current
      type: integer
    - jsonPath: .status.waiting
      name: Waiting
      type: integer
    - jsonPath: .status.outsideLimits
      name: Outside Limits
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.problem
      name: Problem
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: >-
          Defaults and limits that Pipelines and ShardedPipelines in all namespaces can
          share.
        properties:
          spec:
            default: {}
            description: The defaults and limits of the groups that name this class.
            properties:
              defaults:
                description: >-
                  Fields of a Pipeline's spec, for the groups that do not set them. The operator
                  appends `NAMESPACE/NAME` to the backup store.
                properties:
                  auth:
                    nullable: true
                    properties:
                      allowConfigGet:
                        type: boolean
                      discovery:
                        enum:
                        - Open
                        - Password
                        type: string
                      secret:
                        nullable: true
                        properties:
                          keys:
                            items:
                              maxLength: 253
                              type: string
                            maxItems: 16
                            type: array
                          name:
                            maxLength: 253
                            type: string
                        required:
                        - name
                        type: object
                      users:
                        items:
                          properties:
                            channels:
                              properties:
                                patterns:
                                  items:
                                    maxLength: 256
                                    type: string
                                  maxItems: 32
                                  type: array
                              type: object
                            commands:
                              properties:
                                allow:
                                  items:
                                    maxLength: 64
                                    type: string
                                  maxItems: 64
                                  type: array
                                deny:
                                  items:
                                    maxLength: 64
                                    type: string
                                  maxItems: 64
                                  type: array
                              type: object
                            keys:
                              properties:
                                readOnly:
                                  items:
                                    maxLength: 256
                                    type: string
                                  maxItems: 32
                                  type: array
                                readWrite:
                                  items:
                                    maxLength: 256
                                    type: string
                                  maxItems: 32
                                  type: array
                                writeOnly:
                                  items:
                                    maxLength: 256
                                    type: string
                                  maxItems: 32
                                  type: array
                              type: object
                            name:
                              maxLength: 64
                              type: string
                            passwordSecret:
                              properties:
                                keys:
                                  default:
                                  - password
                                  items:
                                    maxLength: 253
                                    type: string
                                  maxItems: 16
                                  type: array
                                name:
                                  maxLength: 253
                                  type: string
                              required:
                              - name
                              type: object
                              x-kubernetes-validations:
                              - message: name and keys must not be empty; omit keys to use 'password'
                                rule: self.name.size() > 0 && self.keys.size() > 0
                            permissions:
                              maxLength: 2048
                              type: string
                            replication:
                              type: boolean
                          required:
                          - name
                          - passwordSecret
                          type: object
                          x-kubernetes-validations:
                          - message: "spec.auth.users: name must contain only letters, digits and -_.:@ and must not be a reserved name (agent, client, default, duke, exporter, operator, peer, replica)"
                            rule: >-
                              self.name.matches('^[A-Za-z0-9][-A-Za-z0-9_.:@]*$') && !(self.name in ['agent',
                              'client', 'default', 'duke', 'exporter', 'operator', 'peer', 'replica'])
                          - message: "spec.auth.users: set either commands.allow (with keys and channels) or permissions; a user has no permissions by default"
                            rule: "(has(self.permissions) && self.permissions != '') ? !(has(self.commands) || has(self.keys) || has(self.channels)) : (has(self.commands) && has(self.commands.allow) && self.commands.allow.size() > 0) || ((has(self.replication) && self.replication) && !(has(self.commands) || has(self.keys) || has(self.channels)))"
                          - message: "spec.auth.users.commands: each item must be one command (get), subcommand (client|list) or category (@read), without + or -"
                            rule: "!has(self.commands) || ((!has(self.commands.allow) || self.commands.allow.all(word, word.matches(r'^(@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)$'))) && (!has(self.commands.deny) || self.commands.deny.all(word, word.matches(r'^(@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)$'))))"
                          - message: "spec.auth.users.commands.allow: acl, client|kill, client|pause, client|unpause, cluster, config, debug, failover, module, psync, replconf, replicaof, shutdown, slaveof, sync can take control of the group and are denied to all applications; remove them"
                            rule: "!has(self.commands) || !has(self.commands.allow) || !self.commands.allow.exists(word, word.matches(r'(?i)^(acl|client\\|kill|client\\|pause|client\\|unpause|cluster|config|debug|failover|module|psync|replconf|replicaof|shutdown|slaveof|sync)(\\|[-a-z0-9_.]+)?$'))"
                          - message: "spec.auth.users: key and channel patterns must not contain whitespace; use ? to match a space"
                            rule: >-
                              (!has(self.keys) || !has(self.keys.readWrite) || self.keys.readWrite.all(text,
                              text.matches(r'^[^\pZ\p{Cc}]+$'))) && (!has(self.keys) ||
                              !has(self.keys.readOnly) || self.keys.readOnly.all(text, text.matches(r'^[^\pZ\p{Cc}]+$'))) &&
                              (!has(self.keys) || !has(self.keys.writeOnly) || self.keys.writeOnly.all(text,
                              text.matches(r'^[^\pZ\p{Cc}]+$'))) && (!has(self.channels) || !has(self.channels.patterns)
                              || self.channels.patterns.all(text, text.matches(r'^[^\pZ\p{Cc}]+$')))
                          - message: "spec.auth.users.permissions: must contain only rules for commands (+get -@admin), keys (~a %R~b) and channels (&c); put passwords in the Secret, and use another user instead of a selector"
                            rule: "!has(self.permissions) || self.permissions.matches(r'^\\s*(([-+](@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)|(~|&|%R~|%W~|%RW~)[^\\pZ\\p{Cc}]+|allchannels|allcommands|allkeys|nocommands|resetchannels|resetkeys)(\\s+|$))*$')"
                          - message: "spec.auth.users.permissions: acl, client|kill, client|pause, client|unpause, cluster, config, debug, failover, module, psync, replconf, replicaof, shutdown, slaveof, sync can take control of the group and are denied to all applications; remove them"
                            rule: "!has(self.permissions) || !self.permissions.matches(r'(?i)(^|\\s)\\+(acl|client\\|kill|client\\|pause|client\\|unpause|cluster|config|debug|failover|module|psync|replconf|replicaof|shutdown|slaveof|sync)(\\|[-a-z0-9_.]+)?(\\s|$)')"
                        maxItems: 32
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                    type: object
                  automaticFailover:
                    nullable: true
                    type: boolean
                  backup:
                    nullable: true
                    properties:
                      continuous:
                        nullable: true
                        properties:
                          intervalSeconds:
                            format: int32
                            maximum: 60.0
                            minimum: 1.0
                            nullable: true
                            type: integer
                        type: object
                      keepDays:
                        format: int32
                        maximum: 36500.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      podTemplate:
                        properties:
                          fixedIds:
                            nullable: true
                            type: boolean
                          metadata:
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                type: object
                              labels:
                                additionalProperties:
                                  type: string
                                type: object
                            type: object
                          spec:
                            properties:
                              hostNetwork:
                                type: boolean
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                        type: object
                      resources:
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                      restoreWhenEmpty:
                        type: boolean
                      schedule:
                        nullable: true
                        type: string
                      store:
                        properties:
                          caSecret:
                            nullable: true
                            type: string
                          claimName:
                            nullable: true
                            type: string
                          endpoint:
                            nullable: true
                            type: string
                          path:
                            nullable: true
                            type: string
                          region:
                            nullable: true
                            type: string
                          secretName:
                            nullable: true
                            type: string
                          serviceAccountName:
                            nullable: true
                            type: string
                          url:
                            nullable: true
                            type: string
                        type: object
                      suspend:
                        type: boolean
                      timeZone:
                        nullable: true
                        type: string
                    type: object
                  binding:
                    properties:
                      enabled:
                        type: boolean
                      template:
                        additionalProperties:
                          type: string
                        type: object
                      tls:
                        nullable: true
                        type: boolean
                    type: object
                  bindings:
                    items:
                      properties:
                        generatePassword:
                          type: boolean
                        secretName:
                          maxLength: 253
                          type: string
                        user:
                          maxLength: 64
                          type: string
                      required:
                      - secretName
                      - user
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - secretName
                    x-kubernetes-list-type: map
                  defaultUserPermissions:
                    maxLength: 2048
                    type: string
                  discovery:
                    nullable: true
                    properties:
                      announce:
                        enum:
                        - IP
                        - Hostname
                        nullable: true
                        type: string
                      externalDelaySeconds:
                        format: int32
                        maximum: 3600.0
                        minimum: 0.0
                        nullable: true
                        type: integer
                    type: object
                  duke:
                    properties:
                      affinity:
                        nullable: true
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    preference:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - preference
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    type: array
                                required:
                                - nodeSelectorTerms
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                        type: object
                      command:
                        items:
                          type: string
                        type: array
                      customConfig:
                        items:
                          maxLength: 256
                          type: string
                        maxItems: 32
                        type: array
                        x-kubernetes-validations:
                        - message: "spec.duke.customConfig: each item must be one line: an unquoted directive name, then its values"
                          rule: >-
                            self.all(line, !line.matches(r'[\r\n]') &&
                            line.matches(r'^\s*($|#|[A-Za-z][-_A-Za-z0-9]*($|\s))'))
                        - message: "spec.duke.customConfig: each line must be 'option number', where option is one of down-after-milliseconds, failover-timeout, parallel-syncs"
                          rule: >-
                            self.all(line,
                            line.matches(r'(?i)^\s*($|#|(down-after-milliseconds|failover-timeout|parallel-syncs)\s+[0-9]+\s*$)'))
                      disruptionBudget:
                        properties:
                          enabled:
                            type: boolean
                        type: object
                      downAfterMilliseconds:
                        format: int32
                        maximum: 2147483647.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      exporter:
                        nullable: true
                        properties:
                          args:
                            items:
                              type: string
                            type: array
                          disableProbes:
                            type: boolean
                          enabled:
                            type: boolean
                          env:
                            items:
                              properties:
                                name:
                                  type: string
                                value:
                                  type: string
                                valueFrom:
                                  properties:
                                    configMapKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        name:
                                          type: string
                                        optional:
                                          type: boolean
                                      required:
                                      - key
                                      - name
                                      type: object
                                    fieldRef:
                                      properties:
                                        apiVersion:
                                          type: string
                                        fieldPath:
                                          type: string
                                      required:
                                      - fieldPath
                                      type: object
                                    fileKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        optional:
                                          type: boolean
                                        path:
                                          type: string
                                        volumeName:
                                          type: string
                                      required:
                                      - key
                                      - path
                                      - volumeName
                                      type: object
                                    resourceFieldRef:
                                      properties:
                                        containerName:
                                          type: string
                                        divisor:
                                          nullable: true
                                          x-kubernetes-int-or-string: true
                                        resource:
                                          type: string
                                      required:
                                      - resource
                                      type: object
                                    secretKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        name:
                                          type: string
                                        optional:
                                          type: boolean
                                      required:
                                      - key
                                      - name
                                      type: object
                                  type: object
                              required:
                              - name
                              type: object
                            type: array
                          image:
                            maxLength: 512
                            minLength: 1
                            nullable: true
                            type: string
                          imagePullPolicy:
                            enum:
                            - Always
                            - IfNotPresent
                            - Never
                            nullable: true
                            type: string
                          resources:
                            nullable: true
                            properties:
                              claims:
                                items:
                                  properties:
                                    name:
                                      type: string
                                    request:
                                      type: string
                                  required:
                                  - name
                                  type: object
                                type: array
                              limits:
                                additionalProperties:
                                  description: |-
                                    Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                    The serialization format is:

                                    ``` <quantity>        ::= <signedNumber><suffix>

                                    	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                    <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                    	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                    <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                    	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                    <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                    No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                    When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                    Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                    - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                    The sign will be omitted unless the number is negative.

                                    Examples:

                                    - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                    Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                    Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                    This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                  x-kubernetes-int-or-string: true
                                type: object
                              requests:
                                additionalProperties:
                                  description: |-
                                    Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                    The serialization format is:

                                    ``` <quantity>        ::= <signedNumber><suffix>

                                    	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                    <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                    	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                    <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                    	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                    <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                    No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                    When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                    Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                    - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                    The sign will be omitted unless the number is negative.

                                    Examples:

                                    - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                    Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                    Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                    This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                  x-kubernetes-int-or-string: true
                                type: object
                            type: object
                        type: object
                      failoverTimeoutMilliseconds:
                        format: int32
                        maximum: 2147483647.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      hardAntiAffinity:
                        nullable: true
                        type: boolean
                      image:
                        maxLength: 512
                        minLength: 1
                        nullable: true
                        type: string
                      imagePullPolicy:
                        enum:
                        - Always
                        - IfNotPresent
                        - Never
                        nullable: true
                        type: string
                      imagePullSecrets:
                        items:
                          properties:
                            name:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      masterNames:
                        items:
                          pattern: ^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$
                          type: string
                        maxItems: 16
                        type: array
                      parallelSyncs:
                        format: int32
                        maximum: 2147483647.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      podTemplate:
                        properties:
                          fixedIds:
                            nullable: true
                            type: boolean
                          metadata:
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                type: object
                              labels:
                                additionalProperties:
                                  type: string
                                type: object
                            type: object
                          spec:
                            properties:
                              hostNetwork:
                                type: boolean
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                        type: object
                      quorum:
                        format: int32
                        nullable: true
                        type: integer
                      replicas:
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: "spec.duke.replicas: must be 0, 1, or between 3 and 9; 2 Dukes cannot tolerate a failure"
                          rule: self >= 0 && self <= 9 && self != 2
                      resources:
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                      tolerations:
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              type: string
                          type: object
                        nullable: true
                        type: array
                      users:
                        items:
                          properties:
                            name:
                              maxLength: 64
                              pattern: ^[A-Za-z0-9][-A-Za-z0-9_.:@]*$
                              type: string
                            passwordSecret:
                              properties:
                                keys:
                                  default:
                                  - password
                                  items:
                                    maxLength: 253
                                    type: string
                                  maxItems: 16
                                  type: array
                                name:
                                  maxLength: 253
                                  type: string
                              required:
                              - name
                              type: object
                              x-kubernetes-validations:
                              - message: name and keys must not be empty; omit keys to use 'password'
                                rule: self.name.size() > 0 && self.keys.size() > 0
                          required:
                          - name
                          - passwordSecret
                          type: object
                        maxItems: 32
                        type: array
                    type: object
                  durability:
                    enum:
                    - Async
                    - Bounded
                    - Acked
                    - AckedDurable
                    - Synchronous
                    nullable: true
                    type: string
                  hardAntiAffinity:
                    type: boolean
                  inheritedMetadata:
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        type: object
                    type: object
                  internalTls:
                    nullable: true
                    type: boolean
                  maintenance:
                    nullable: true
                    properties:
                      autoUpdate:
                        type: boolean
                      growTo:
                        nullable: true
                        properties:
                          memory:
                            nullable: true
                            type: string
                          storage:
                            nullable: true
                            type: string
                        type: object
                      window:
                        nullable: true
                        properties:
                          durationMinutes:
                            format: int32
                            nullable: true
                            type: integer
                          schedule:
                            type: string
                          timeZone:
                            nullable: true
                            type: string
                        required:
                        - schedule
                        type: object
                    type: object
                  monitoring:
                    properties:
                      podMonitor:
                        properties:
                          enabled:
                            type: boolean
                          interval:
                            nullable: true
                            pattern: ^[1-9][0-9]*(ms|s|m|h)$
                            type: string
                          labels:
                            additionalProperties:
                              type: string
                            type: object
                        type: object
                      prometheusRule:
                        properties:
                          enabled:
                            type: boolean
                          labels:
                            additionalProperties:
                              type: string
                            type: object
                        type: object
                    type: object
                  networking:
                    properties:
                      clusterDomain:
                        maxLength: 100
                        nullable: true
                        pattern: ^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.)*[a-z]([-a-z0-9]{0,61}[a-z0-9])?$
                        type: string
                      ipFamilies:
                        items:
                          maxLength: 4
                          pattern: ^IPv[46]$
                          type: string
                        maxItems: 2
                        type: array
                      ipFamilyPolicy:
                        maxLength: 16
                        pattern: ^(SingleStack|PreferDualStack|RequireDualStack)?$
                        type: string
                      networkPolicy:
                        properties:
                          clients:
                            items:
                              properties:
                                namespaceSelector:
                                  nullable: true
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                podSelector:
                                  nullable: true
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                              type: object
                              x-kubernetes-validations:
                              - message: "spec.networking.networkPolicy.clients: each item needs podSelector or namespaceSelector; {} selects all"
                                rule: has(self.podSelector) || has(self.namespaceSelector)
                            maxItems: 32
                            type: array
                          enabled:
                            type: boolean
                          ipBlocks:
                            items:
                              properties:
                                cidr:
                                  type: string
                                except:
                                  items:
                                    type: string
                                  type: array
                              required:
                              - cidr
                              type: object
                            maxItems: 32
                            type: array
                        type: object
                    type: object
                  noPassword:
                    type: boolean
                  nodeAffinity:
                    nullable: true
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            preference:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchFields:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                              type: object
                            weight:
                              format: int32
                              type: integer
                          required:
                          - preference
                          - weight
                          type: object
                        type: array
                      requiredDuringSchedulingIgnoredDuringExecution:
                        properties:
                          nodeSelectorTerms:
                            items:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchFields:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                              type: object
                            type: array
                        required:
                        - nodeSelectorTerms
                        type: object
                    type: object
                  pipeline:
                    properties:
                      affinity:
                        nullable: true
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    preference:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - preference
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    type: array
                                required:
                                - nodeSelectorTerms
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                        type: object
                      command:
                        items:
                          type: string
                        type: array
                      config:
                        additionalProperties:
                          description: >-
                            IntOrString is a type that can hold an int32 or a string.  When used in JSON or
                            YAML marshalling and unmarshalling, it produces or consumes the inner type. 
                            This allows you to have, for example, a JSON field that can accept a name or number.
                          x-kubernetes-int-or-string: true
                        maxProperties: 128
                        type: object
                        x-kubernetes-validations:
                        - messageExpression: "'remove ' + ('aclfile' in self ? 'aclfile, ' : '') + ('appenddirname' in self && self['appenddirname'] != 'appendonlydir' ? 'appenddirname, ' : '') + ('appendfilename' in self && self['appendfilename'] != 'appendonly.aof' ? 'appendfilename, ' : '') + ('bind' in self && self['bind'] != '* -::*' && self['bind'] != '0.0.0.0' ? 'bind, ' : '') + ('bind-source-addr' in self ? 'bind-source-addr, ' : '') + ('daemonize' in self && self['daemonize'] != 'no' ? 'daemonize, ' : '') + ('dbfilename' in self && self['dbfilename'] != 'dump.rdb' ? 'dbfilename, ' : '') + ('dir' in self && self['dir'] != './' && self['dir'] != '/data' ? 'dir, ' : '') + ('enable-debug-command' in self ? 'enable-debug-command, ' : '') + ('enable-module-command' in self ? 'enable-module-command, ' : '') + ('enable-protected-configs' in self ? 'enable-protected-configs, ' : '') + ('include' in self ? 'include, ' : '') + ('masterauth' in self ? 'masterauth, ' : '') + ('masteruser' in self ? 'masteruser, ' : '') + ('pidfile' in self ? 'pidfile, ' : '') + ('port' in self && self['port'] != 6379 && self['port'] != '6379' ? 'port, ' : '') + ('primaryauth' in self ? 'primaryauth, ' : '') + ('primaryuser' in self ? 'primaryuser, ' : '') + ('protected-mode' in self && self['protected-mode'] != 'no' ? 'protected-mode, ' : '') + ('rename-command' in self ? 'rename-command, ' : '') + ('replica-announce-ip' in self ? 'replica-announce-ip, ' : '') + ('replica-announce-port' in self ? 'replica-announce-port, ' : '') + ('replica-announced' in self && self['replica-announced'] != 'yes' ? 'replica-announced, ' : '') + ('replica-ignore-maxmemory' in self && self['replica-ignore-maxmemory'] != 'yes' ? 'replica-ignore-maxmemory, ' : '') + ('replica-read-only' in self && self['replica-read-only'] != 'yes' ? 'replica-read-only, ' : '') + ('replicaof' in self ? 'replicaof, ' : '') + ('requirepass' in self ? 'requirepass, ' : '') + ('slaveof' in self ? 'slaveof, ' : '') + ('supervised' in self && self['supervised'] != 'no' ? 'supervised, ' : '') + ('unixsocket' in self ? 'unixsocket, ' : '') + ('unixsocketperm' in self ? 'unixsocketperm, ' : '') + ('user' in self ? 'user, ' : '') + (self.exists(key, key.startsWith('cluster-')) ? 'cluster-*, ' : '') + (self.exists(key, key.startsWith('tls-')) ? 'tls-*, ' : '') + 'which the operator sets itself or which would break the group. Instead of cluster-enabled, create a ShardedPipeline'"
                          rule: "!('aclfile' in self || 'appenddirname' in self && self['appenddirname'] != 'appendonlydir' || 'appendfilename' in self && self['appendfilename'] != 'appendonly.aof' || 'bind' in self && self['bind'] != '* -::*' && self['bind'] != '0.0.0.0' || 'bind-source-addr' in self || 'daemonize' in self && self['daemonize'] != 'no' || 'dbfilename' in self && self['dbfilename'] != 'dump.rdb' || 'dir' in self && self['dir'] != './' && self['dir'] != '/data' || 'enable-debug-command' in self || 'enable-module-command' in self || 'enable-protected-configs' in self || 'include' in self || 'masterauth' in self || 'masteruser' in self || 'pidfile' in self || 'port' in self && self['port'] != 6379 && self['port'] != '6379' || 'primaryauth' in self || 'primaryuser' in self || 'protected-mode' in self && self['protected-mode'] != 'no' || 'rename-command' in self || 'replica-announce-ip' in self || 'replica-announce-port' in self || 'replica-announced' in self && self['replica-announced'] != 'yes' || 'replica-ignore-maxmemory' in self && self['replica-ignore-maxmemory'] != 'yes' || 'replica-read-only' in self && self['replica-read-only'] != 'yes' || 'replicaof' in self || 'requirepass' in self || 'slaveof' in self || 'supervised' in self && self['supervised'] != 'no' || 'unixsocket' in self || 'unixsocketperm' in self || 'user' in self || self.exists(key, key.startsWith('cluster-')) || self.exists(key, key.startsWith('tls-')))"
                      customConfig:
                        items:
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                          - messageExpression: "'remove ' + self + ', which the operator sets itself or which would break the group'"
                            rule: "!self.matches(r'(?i)^\\s*(aclfile|bind-source-addr|enable-debug-command|enable-module-command|enable-protected-configs|include|masterauth|masteruser|pidfile|primaryauth|primaryuser|rename-command|replica-announce-ip|replica-announce-port|replicaof|requirepass|slaveof|unixsocket|unixsocketperm|user|cluster-[-a-z0-9]*|tls-[-a-z0-9]*)(\\s|$)')"
                          - messageExpression: "'remove ' + self + ', which the operator sets itself or which would break the group'"
                            rule: "!self.matches(r'(?i)^\\s*(appenddirname|appendfilename|bind|daemonize|dbfilename|dir|port|protected-mode|replica-announced|replica-ignore-maxmemory|replica-read-only|supervised)(\\s|$)') || self.matches(r'(?i)^\\s*(appenddirname\\s+[\\x22\\x27]?appendonlydir|appendfilename\\s+[\\x22\\x27]?appendonly\\.aof|bind\\s+[\\x22\\x27]?\\*\\s+-::\\*|bind\\s+[\\x22\\x27]?0\\.0\\.0\\.0|daemonize\\s+[\\x22\\x27]?no|dbfilename\\s+[\\x22\\x27]?dump\\.rdb|dir\\s+[\\x22\\x27]?\\./|dir\\s+[\\x22\\x27]?/data|port\\s+[\\x22\\x27]?6379|protected-mode\\s+[\\x22\\x27]?no|replica-announced\\s+[\\x22\\x27]?yes|replica-ignore-maxmemory\\s+[\\x22\\x27]?yes|replica-read-only\\s+[\\x22\\x27]?yes|supervised\\s+[\\x22\\x27]?no)[\\x22\\x27]?\\s*$')"
                          - messageExpression: "'servers cannot read the size in ' + self + '; write kb for Ki, mb for Mi, gb for Gi, as in maxmemory 1gb'"
                            rule: "!self.matches(r'(?i)^\\s*(active-defrag-ignore-bytes|auto-aof-rewrite-min-size|client-output-buffer-limit|client-query-buffer-limit|hash-max-listpack-value|hash-max-ziplist-value|hll-sparse-max-bytes|maxmemory|maxmemory-clients|proto-max-bulk-len|repl-backlog-size|set-max-listpack-value|stream-node-max-bytes|zset-max-listpack-value|zset-max-ziplist-value)\\s(.*\\s)?[0-9.]+[KMGT]iB?(\\s|$)')"
                        maxItems: 128
                        type: array
                        x-kubernetes-validations:
                        - message: "spec.pipeline.customConfig: each item must be one line: an unquoted directive name, then its values"
                          rule: >-
                            self.all(line, !line.matches(r'[\r\n]') &&
                            line.matches(r'^\s*($|#|[A-Za-z][-_A-Za-z0-9]*($|\s))'))
                      disruptionBudget:
                        properties:
                          enabled:
                            type: boolean
                        type: object
                      exporter:
                        nullable: true
                        properties:
                          args:
                            items:
                              type: string
                            type: array
                          disableProbes:
                            type: boolean
                          enabled:
                            type: boolean
                          env:
                            items:
                              properties:
                                name:
                                  type: string
                                value:
                                  type: string
                                valueFrom:
                                  properties:
                                    configMapKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        name:
                                          type: string
                                        optional:
                                          type: boolean
                                      required:
                                      - key
                                      - name
                                      type: object
                                    fieldRef:
                                      properties:
                                        apiVersion:
                                          type: string
                                        fieldPath:
                                          type: string
                                      required:
                                      - fieldPath
                                      type: object
                                    fileKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        optional:
                                          type: boolean
                                        path:
                                          type: string
                                        volumeName:
                                          type: string
                                      required:
                                      - key
                                      - path
                                      - volumeName
                                      type: object
                                    resourceFieldRef:
                                      properties:
                                        containerName:
                                          type: string
                                        divisor:
                                          nullable: true
                                          x-kubernetes-int-or-string: true
                                        resource:
                                          type: string
                                      required:
                                      - resource
                                      type: object
                                    secretKeyRef:
                                      properties:
                                        key:
                                          type: string
                                        name:
                                          type: string
                                        optional:
                                          type: boolean
                                      required:
                                      - key
                                      - name
                                      type: object
                                  type: object
                              required:
                              - name
                              type: object
                            type: array
                          image:
                            maxLength: 512
                            minLength: 1
                            nullable: true
                            type: string
                          imagePullPolicy:
                            enum:
                            - Always
                            - IfNotPresent
                            - Never
                            nullable: true
                            type: string
                          resources:
                            nullable: true
                            properties:
                              claims:
                                items:
                                  properties:
                                    name:
                                      type: string
                                    request:
                                      type: string
                                  required:
                                  - name
                                  type: object
                                type: array
                              limits:
                                additionalProperties:
                                  description: |-
                                    Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                    The serialization format is:

                                    ``` <quantity>        ::= <signedNumber><suffix>

                                    	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                    <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                    	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                    <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                    	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                    <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                    No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                    When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                    Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                    - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                    The sign will be omitted unless the number is negative.

                                    Examples:

                                    - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                    Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                    Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                    This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                  x-kubernetes-int-or-string: true
                                type: object
                              requests:
                                additionalProperties:
                                  description: |-
                                    Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                    The serialization format is:

                                    ``` <quantity>        ::= <signedNumber><suffix>

                                    	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                    <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                    	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                    <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                    	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                    <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                    No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                    When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                    Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                    - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                    The sign will be omitted unless the number is negative.

                                    Examples:

                                    - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                    Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                    Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                    This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                  x-kubernetes-int-or-string: true
                                type: object
                            type: object
                        type: object
                      hardAntiAffinity:
                        nullable: true
                        type: boolean
                      image:
                        maxLength: 512
                        minLength: 1
                        nullable: true
                        type: string
                      imagePullPolicy:
                        enum:
                        - Always
                        - IfNotPresent
                        - Never
                        nullable: true
                        type: string
                      imagePullSecrets:
                        items:
                          properties:
                            name:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      installerResources:
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                      masterUpdateStrategy:
                        enum:
                        - Unsupervised
                        - Supervised
                        nullable: true
                        type: string
                      memory:
                        nullable: true
                        properties:
                          clientsPercent:
                            format: int32
                            maximum: 50.0
                            minimum: 0.0
                            nullable: true
                            type: integer
                          maxMemoryPercent:
                            format: int32
                            maximum: 90.0
                            minimum: 0.0
                            nullable: true
                            type: integer
                        type: object
                      modules:
                        properties:
                          bundled:
                            type: boolean
                          load:
                            items:
                              properties:
                                args:
                                  items:
                                    type: string
                                  type: array
                                path:
                                  maxLength: 512
                                  pattern: ^/
                                  type: string
                              required:
                              - path
                              type: object
                            maxItems: 32
                            type: array
                        type: object
                      podTemplate:
                        properties:
                          fixedIds:
                            nullable: true
                            type: boolean
                          metadata:
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                type: object
                              labels:
                                additionalProperties:
                                  type: string
                                type: object
                            type: object
                          spec:
                            properties:
                              hostNetwork:
                                type: boolean
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                        type: object
                      replicas:
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: "spec.pipeline.replicas: must be between 1 and 64"
                          rule: self >= 1 && self <= 64
                      resizePolicy:
                        enum:
                        - InPlace
                        - Restart
                        nullable: true
                        type: string
                      resources:
                        nullable: true
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                          limits:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              description: |-
                                Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                The serialization format is:

                                ``` <quantity>        ::= <signedNumber><suffix>

                                	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                The sign will be omitted unless the number is negative.

                                Examples:

                                - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                      shutdownConfigMap:
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      storage:
                        nullable: true
                        properties:
                          emptyDir:
                            nullable: true
                            properties:
                              medium:
                                type: string
                              mode:
                                format: int32
                                type: integer
                              sizeLimit:
                                nullable: true
                                x-kubernetes-int-or-string: true
                            type: object
                          keepAfterDeletion:
                            type: boolean
                          persistentVolumeClaim:
                            nullable: true
                            properties:
                              metadata:
                                nullable: true
                                properties:
                                  annotations:
                                    additionalProperties:
                                      type: string
                                    type: object
                                  labels:
                                    additionalProperties:
                                      type: string
                                    type: object
                                  name:
                                    maxLength: 32
                                    minLength: 1
                                    nullable: true
                                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                    type: string
                                type: object
                              spec:
                                properties:
                                  accessModes:
                                    items:
                                      type: string
                                    type: array
                                  dataSource:
                                    properties:
                                      apiGroup:
                                        type: string
                                      kind:
                                        type: string
                                      name:
                                        type: string
                                    required:
                                    - kind
                                    - name
                                    type: object
                                  dataSourceRef:
                                    properties:
                                      apiGroup:
                                        type: string
                                      kind:
                                        type: string
                                      name:
                                        type: string
                                      namespace:
                                        type: string
                                    required:
                                    - kind
                                    - name
                                    type: object
                                  resources:
                                    properties:
                                      limits:
                                        additionalProperties:
                                          description: |-
                                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                            The serialization format is:

                                            ``` <quantity>        ::= <signedNumber><suffix>

                                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                            The sign will be omitted unless the number is negative.

                                            Examples:

                                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                          x-kubernetes-int-or-string: true
                                        type: object
                                      requests:
                                        additionalProperties:
                                          description: |-
                                            Quantity is a fixed-point representation of a number. It provides convenient marshaling/unmarshaling in JSON and YAML, in addition to String() and AsInt64() accessors.

                                            The serialization format is:

                                            ``` <quantity>        ::= <signedNumber><suffix>

                                            	(Note that <suffix> may be empty, from the "" case in <decimalSI>.)

                                            <digit>           ::= 0 | 1 | ... | 9 <digits>          ::= <digit> | <digit><digits> <number>          ::= <digits> | <digits>.<digits> | <digits>. | .<digits> <sign>            ::= "+" | "-" <signedNumber>    ::= <number> | <sign><number> <suffix>          ::= <binarySI> | <decimalExponent> | <decimalSI> <binarySI>        ::= Ki | Mi | Gi | Ti | Pi | Ei

                                            	(International System of units; See: http://physics.nist.gov/cuu/Units/binary.html)

                                            <decimalSI>       ::= m | "" | k | M | G | T | P | E

                                            	(Note that 1024 = 1Ki but 1000 = 1k; I didn't choose the capitalization.)

                                            <decimalExponent> ::= "e" <signedNumber> | "E" <signedNumber> ```

                                            No matter which of the three exponent forms is used, no quantity may represent a number greater than 2^63-1 in magnitude, nor may it have more than 3 decimal places. Numbers larger or more precise will be capped or rounded up. (E.g.: 0.1m will rounded up to 1m.) This may be extended in the future if we require larger or smaller quantities.

                                            When a Quantity is parsed from a string, it will remember the type of suffix it had, and will use the same type again when it is serialized.

                                            Before serializing, Quantity will be put in "canonical form". This means that Exponent/suffix will be adjusted up or down (with a corresponding increase or decrease in Mantissa) such that:

                                            - No precision is lost - No fractional digits will be emitted - The exponent (or suffix) is as large as possible.

                                            The sign will be omitted unless the number is negative.

                                            Examples:

                                            - 1.5 will be serialized as "1500m" - 1.5Gi will be serialized as "1536Mi"

                                            Note that the quantity will NEVER be internally represented by a floating point number. That is the whole point of this exercise.

                                            Non-canonical values will still parse as long as they are well formed, but will be re-emitted in their canonical form. (So always use canonical form, or don't diff.)

                                            This format is intended to make it difficult to use these numbers without writing some sort of special handling code in the hopes that that will cause implementors to also use a fixed point implementation.
                                          x-kubernetes-int-or-string: true
                                        type: object
                                    type: object
                                  selector:
                                    properties:
                                      matchExpressions:
                                        items:
                                          properties:
                                            key:
                                              type: string
                                            operator:
                                              type: string
                                            values:
                                              items:
                                                type: string
                                              type: array
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        type: object
                                    type: object
                                  storageClassName:
                                    type: string
                                  volumeAttributesClassName:
                                    type: string
                                  volumeMode:
                                    type: string
                                  volumeName:
                                    type: string
                                type: object
                            required:
                            - spec
                            type: object
                          size:
                            maxLength: 32
                            nullable: true
                            pattern: ^(auto|[1-9][0-9]*(\.[0-9]+)?[MGTP]i?)$
                            type: string
                          storageClassName:
                            maxLength: 253
                            nullable: true
                            type: string
                        type: object
                      terminationGracePeriodSeconds:
                        format: int64
                        nullable: true
                        type: integer
                        x-kubernetes-validations:
                        - message: "spec.pipeline.terminationGracePeriodSeconds: must be between 1 and 3600"
                          rule: self >= 1 && self <= 3600
                      tolerations:
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              type: string
                          type: object
                        nullable: true
                        type: array
                    type: object
                  services:
                    properties:
                      additional:
                        items:
                          properties:
                            discoveryPort:
                              format: int32
                              maximum: 65535.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                            hostnames:
                              items:
                                maxLength: 63
                                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                type: string
                              maxItems: 256
                              type: array
                            keepType:
                              type: boolean
                            name:
                              maxLength: 63
                              pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                              type: string
                              x-kubernetes-validations:
                              - message: >-
                                  the prefixes pipeline- and duke- are reserved for generated Services; choose
                                  another name
                                rule: "!self.startsWith('pipeline-') && !self.startsWith('duke-')"
                            port:
                              format: int32
                              maximum: 65535.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                            target:
                              enum:
                              - Master
                              - Replicas
                              - Discovery
                              type: string
                            tlsPort:
                              format: int32
                              maximum: 65535.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                          required:
                          - name
                          - target
                          type: object
                        maxItems: 16
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      discovery:
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            type: object
                          trafficDistribution:
                            pattern: ^(PreferClose|PreferSameZone|PreferSameNode)?$
                            type: string
                        type: object
                      master:
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            type: object
                          trafficDistribution:
                            pattern: ^(PreferClose|PreferSameZone|PreferSameNode)?$
                            type: string
                        type: object
                      masterRequiresReadiness:
                        type: boolean
                      replicas:
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            type: object
                          trafficDistribution:
                            pattern: ^(PreferClose|PreferSameZone|PreferSameNode)?$
                            type: string
                        type: object
                    type: object
                  tls:
                    nullable: true
                    properties:
                      clientAuth:
                        enum:
                        - None
                        - Optional
                        - Require
                        type: string
                      issuerRef:
                        nullable: true
                        properties:
                          group:
                            type: string
                          kind:
                            type: string
                          name:
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      plaintext:
                        enum:
                        - Allowed
                        - Denied
                        type: string
                      secretName:
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                    type: object
                  tolerations:
                    items:
                      properties:
                        effect:
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          format: int64
                          type: integer
                        value:
                          type: string
                      type: object
                    type: array
                type: object
              limits:
                default: {}
                description: What a new group or an edit must not exceed or lack.
                properties:
                  memory:
                    description: >-
                      Largest memory limit of a data pod, such as `4Gi`, including what it may grow
                      to.
                    nullable: true
                    pattern: ^[1-9][0-9]{0,6}(\.[0-9]{1,3})?[MGT]i?$
                    type: string
                  replicas:
                    description: Most data pods of a Pipeline or a shard.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  require:
                    description: "Protections that a group must have: `Backup`, `NetworkPolicy`, `Password`, `Replica`, `TLS` or `Volume`."
                    items:
                      enum:
                      - Backup
                      - NetworkPolicy
                      - Password
                      - Replica
                      - TLS
                      - Volume
                      type: string
                    type: array
                  shards:
                    description: Most shards of a `ShardedPipeline`.
                    format: int32
                    minimum: 0.0
                    nullable: true
                    type: integer
                  volumeSize:
                    description: Largest PVC, such as `50Gi`, including what it may grow to.
                    nullable: true
                    pattern: ^[1-9][0-9]{0,6}(\.[0-9]{1,3})?[MGT]i?$
                    type: string
                type: object
            type: object
          status:
            description: How far the groups of a class follow it.
            nullable: true
            properties:
              current:
                description: >-
                  Groups that have the present defaults, as far as a class may change a running
                  group.
                format: int32
                type: integer
              observedGeneration:
                description: The `metadata.generation` that this status describes.
                format: int64
                nullable: true
                type: integer
              outsideLimits:
                description: Groups, among those above, that run outside the limits.
                format: int32
                type: integer
              problem:
                description: Why the class is invalid, or why its update has stopped.
                nullable: true
                type: string
              waiting:
                description: Groups whose update to the present defaults has not finished.
                format: int32
                type: integer
            required:
            - current
            - outsideLimits
            - waiting
            type: object
        required:
        - spec
        title: PipelineClass
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: pipelineoperator
  namespace: default
  labels:
    app.kubernetes.io/name: pipelineoperator
---
# The operator's permissions in all namespaces.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: pipelineoperator
  labels:
    app.kubernetes.io/name: pipelineoperator
rules:
  # Watch Pipelines, and remove request annotations once they are handled (patch).
  - apiGroups: [kubernetes.lol]
    resources: [pipeline]
    verbs: [get, list, watch, patch]
  # Create and delete the shards of ShardedPipelines.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline]
    verbs: [create, delete]
  # Watch ShardedPipelines, and remove their request annotations (patch).
  - apiGroups: [kubernetes.lol]
    resources: [shardedpipeline]
    verbs: [get, list, watch, patch]
  # Watch PipelineClasses. An operator that watches only some namespaces does not use them.
  - apiGroups: [kubernetes.lol]
    resources: [pipelineclass]
    verbs: [get, list, watch]
  # Report status.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline/status, pipelineclass/status, shardedpipeline/status]
    verbs: [update]
  # Set owner references on clusters that enforce this permission.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline/finalizers, shardedpipeline/finalizers]
    verbs: [update]
  # Watch pods, label their roles (patch) and replace them in rolling updates (delete).
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  # Evict pods, so that the disruption budget arbitrates between rolling updates and node drains.
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # Check in a dry run that a pod's successor would be admitted. The operator creates no pod or PVC itself,
  # and its StatefulSets can create both anyway. Without these two rules, updates proceed unchecked.
  - apiGroups: [""]
    resources: [pods, persistentvolumeclaims]
    verbs: [create]
  - apiGroups: [""]
    resources: [resourcequotas]
    verbs: [list]
  # Change the CPU and memory of running pods.
  - apiGroups: [""]
    resources: [pods/resize]
    verbs: [patch]
  # Manage each group's configuration, credentials and Services. The operator watches only objects
  # with its own label and the Secrets that Pipelines refer to.
  - apiGroups: [""]
    resources: [configmaps, secrets, services]
    verbs: [get, list, watch, create, patch, delete]
  # Manage the data pods and the Dukes.
  - apiGroups: [apps]
    resources: [statefulsets, deployments]
    verbs: [get, list, watch, create, patch, delete]
  # Manage the endpoints of pipeline-<NAME>.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch, create, patch, delete]
  # OpenShift requires this to write pod addresses into EndpointSlices.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices/restricted]
    verbs: [create]
  # Manage disruption budgets.
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  # For spec.backup.
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [get, list, watch, create, patch, delete]
  # For spec.networking.networkPolicy.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # For spec.tls.issuerRef.
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [get, list, watch, create, patch, delete]
  # For spec.monitoring.
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, prometheusrules]
    verbs: [get, list, watch, create, patch, delete]
  # Find volumes that may hold newer data before choosing a master, expand them (patch) and move them
  # to another class (delete). PVCs are matched by name, because restored ones can have any labels.
  # A shard's PVCs also store the slot map (patch), and are deleted once a scale-in has drained it.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list, watch, patch, delete]
  # Explain why pods are not admitted or do not start. Read only while pods are missing.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # After the loss of the master and most Dukes, check whether a force-deleted pod may still be
  # running on its node. Without this rule, such groups wait and report why.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  # Record events.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: pipelineoperator
  labels:
    app.kubernetes.io/name: pipelineoperator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: pipelineoperator
subjects:
  - kind: ServiceAccount
    name: pipelineoperator
    namespace: default
---
# Lets the built-in view, edit and admin roles read Pipelines.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: pipelineoperator-view
  labels:
    app.kubernetes.io/name: pipelineoperator
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [kubernetes.lol]
    resources: [pipeline, pipeline/scale, pipeline/status, shardedpipeline, shardedpipeline/scale, shardedpipeline/status]
    verbs: [get, list, watch]
  # Classes are cluster-scoped, so only a ClusterRoleBinding grants this.
  - apiGroups: [kubernetes.lol]
    resources: [pipelineclass]
    verbs: [get, list, watch]
---
# Lets the built-in edit and admin roles manage Pipelines.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: pipelineoperator-edit
  labels:
    app.kubernetes.io/name: pipelineoperator
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [kubernetes.lol]
    resources: [pipeline, pipeline/scale, shardedpipeline, shardedpipeline/scale]
    verbs: [create, update, patch, delete, deletecollection]
---
# Lets Service Binding controllers (https://servicebinding.io) find a Pipeline's Secret.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: pipelineoperator-binding
  labels:
    app.kubernetes.io/name: pipelineoperator
    servicebinding.io/controller: "true"
rules:
  - apiGroups: [kubernetes.lol]
    resources: [pipeline, shardedpipeline]
    verbs: [get, list, watch]
---
# Leader election, in the operator's namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: pipelineoperator
  namespace: default
  labels:
    app.kubernetes.io/name: pipelineoperator
rules:
  # RBAC cannot restrict create to a name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  # All other access is limited to the operator's Lease.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [pipelineoperator]
    verbs: [get, list, watch, update]
  # Lets the operator's pod run with a fixed UID on OpenShift.
  - apiGroups: [security.openshift.io]
    resources: [securitycontextconstraints]
    resourceNames: [nonroot-v2]
    verbs: [use]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: pipelineoperator
  namespace: default
  labels:
    app.kubernetes.io/name: pipelineoperator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: pipelineoperator
subjects:
  - kind: ServiceAccount
    name: pipelineoperator
    namespace: default
---
# Read the last kubelet heartbeat of a node whose data pod disappeared.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: pipelineoperator
  namespace: kube-node-lease
  labels:
    app.kubernetes.io/name: pipelineoperator
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: pipelineoperator
  namespace: kube-node-lease
  labels:
    app.kubernetes.io/name: pipelineoperator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: pipelineoperator
subjects:
  - kind: ServiceAccount
    name: pipelineoperator
    namespace: default
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: pipelineoperator
  namespace: default
  labels:
    app.kubernetes.io/name: pipelineoperator
spec:
  # One leader and one standby.
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: pipelineoperator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: pipelineoperator
    spec:
      serviceAccountName: pipelineoperator
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: pipelineoperator
      # Reschedule 30 seconds after a node failure instead of five minutes.
      tolerations:
        - key: node.kubernetes.io/not-ready
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 30
        - key: node.kubernetes.io/unreachable
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 30
      containers:
        - name: operator
          image: docker.io/pipelineoperator/pipelineoperator:0.1.0
          imagePullPolicy: IfNotPresent
          command: [/pipeline-operator, run]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # Image of the agents, and the default image of the Dukes.
            - name: DUKE_IMAGE
              value: docker.io/pipelineoperator/pipelineoperator:0.1.0
          ports:
            - name: http
              containerPort: 8080
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
---
# Keeps one replica running during drains: Services follow a new master only while the operator
# runs.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pipelineoperator
  namespace: default
  labels:
    app.kubernetes.io/name: pipelineoperator
spec:
  maxUnavailable: 1
  # An unready replica does not block a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: pipelineoperator
