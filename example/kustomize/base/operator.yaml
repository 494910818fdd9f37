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
            description: What a Pipeline is to be; `{}` is three data pods and three Dukes.
            properties:
              auth:
                description: |-
                  Who may log in. `{}` has a password made for the user `default`, which ordinary clients are, in
                  the Secret `pipeline-<NAME>-auth`; without this field they need none. Applied to running servers;
                  connections that are open go on.
                nullable: true
                properties:
                  discovery:
                    description: |-
                      Whether Dukes, too, ask clients for a password of the user `default` (`Password`), or tell anybody
                      where the master is (`Open`, unless given). A change replaces the Dukes, one after the other.
                    enum:
                    - Open
                    - Password
                    type: string
                  secret:
                    description: A Secret of yours with the passwords, instead of one that is made.
                    nullable: true
                    properties:
                      keys:
                        default:
                        - password
                        description: |-
                          The keys that hold passwords, `password` alone unless given. Each of these passwords is valid,
                          so that a new one can be in force before the old one is taken away.
                        items:
                          maxLength: 253
                          type: string
                        maxItems: 16
                        type: array
                      name:
                        description: Its name.
                        maxLength: 253
                        type: string
                    required:
                    - name
                    type: object
                    x-kubernetes-validations:
                    - message: >-
                        name the Secret with the passwords, and at least one key of it; leave out keys
                        for 'password'
                      rule: self.name.size() > 0 && self.keys.size() > 0
                  users:
                    description: |-
                      Further users, each with passwords and rights of its own. Applied to running servers; one that
                      is taken out of the list is gone from all of them, and its connections end.
                    items:
                      description: "A user of an application: its passwords and what it may do. What is not granted is denied."
                      properties:
                        channels:
                          description: The channels it may use.
                          properties:
                            patterns:
                              description: Channels that may be published to and subscribed to.
                              items:
                                maxLength: 256
                                type: string
                              maxItems: 32
                              type: array
                          type: object
                        commands:
                          description: |-
                            The commands it may use. Those with which an application could take the group over are denied
                            to everybody, whatever is allowed here.
                          properties:
                            allow:
                              description: What is allowed.
                              items:
                                maxLength: 64
                                type: string
                              maxItems: 64
                              type: array
                            deny:
                              description: What of that is denied again.
                              items:
                                maxLength: 64
                                type: string
                              maxItems: 64
                              type: array
                          type: object
                        keys:
                          description: The keys it may use, by patterns such as `app:*`.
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
                          description: As whom the application logs in.
                          maxLength: 64
                          type: string
                        passwordSecret:
                          description: The Secret with its passwords. Each of them is valid.
                          properties:
                            keys:
                              default:
                              - password
                              description: |-
                                The keys that hold passwords, `password` alone unless given. Each of these passwords is valid,
                                so that a new one can be in force before the old one is taken away.
                              items:
                                maxLength: 253
                                type: string
                              maxItems: 16
                              type: array
                            name:
                              description: Its name.
                              maxLength: 253
                              type: string
                          required:
                          - name
                          type: object
                          x-kubernetes-validations:
                          - message: >-
                              name the Secret with the passwords, and at least one key of it; leave out keys
                              for 'password'
                            rule: self.name.size() > 0 && self.keys.size() > 0
                        permissions:
                          description: |-
                            ACL rules as `ACL SETUSER` takes them, instead of `commands`, `keys` and `channels`:
                            `+@read -keys %R~app:* &news`.
                          maxLength: 2048
                          type: string
                      required:
                      - name
                      - passwordSecret
                      type: object
                      x-kubernetes-validations:
                      - message: "spec.auth.users: a name has letters, digits and -_.:@ and is none of agent, client, default, duke, exporter, operator, peer, replica, which are the group's own; choose another one"
                        rule: >-
                          self.name.matches('^[A-Za-z0-9][-A-Za-z0-9_.:@]*$') && !(self.name in ['agent',
                          'client', 'default', 'duke', 'exporter', 'operator', 'peer', 'replica'])
                      - message: "spec.auth.users: say what a user may do, by commands.allow with keys and channels, or by permissions alone; nothing is allowed by itself"
                        rule: "(has(self.permissions) && self.permissions != '') ? !(has(self.commands) || has(self.keys) || has(self.channels)) : (has(self.commands) && has(self.commands.allow) && self.commands.allow.size() > 0)"
                      - message: "spec.auth.users.commands: one command (get), subcommand (client|list) or category (@read) per item, without + or -; correct the others"
                        rule: "!has(self.commands) || ((!has(self.commands.allow) || self.commands.allow.all(word, word.matches(r'^(@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)$'))) && (!has(self.commands.deny) || self.commands.deny.all(word, word.matches(r'^(@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)$'))))"
                      - message: "spec.auth.users.commands.allow: acl, client|kill, client|pause, client|unpause, cluster, config, debug, failover, module, psync, replconf, replicaof, shutdown, slaveof, sync could take the group over and are denied to all applications; remove them"
                        rule: "!has(self.commands) || !has(self.commands.allow) || !self.commands.allow.exists(word, word.matches(r'(?i)^(acl|client\\|kill|client\\|pause|client\\|unpause|cluster|config|debug|failover|module|psync|replconf|replicaof|shutdown|slaveof|sync)(\\|[-a-z0-9_.]+)?$'))"
                      - message: "spec.auth.users: patterns of keys and channels hold no blanks, because ACL rules are separated by them; write ? in their place"
                        rule: >-
                          (!has(self.keys) || !has(self.keys.readWrite) || self.keys.readWrite.all(text,
                          text.matches(r'^[^\pZ\p{Cc}]+$'))) && (!has(self.keys) ||
                          !has(self.keys.readOnly) || self.keys.readOnly.all(text, text.matches(r'^[^\pZ\p{Cc}]+$'))) &&
                          (!has(self.keys) || !has(self.keys.writeOnly) || self.keys.writeOnly.all(text,
                          text.matches(r'^[^\pZ\p{Cc}]+$'))) && (!has(self.channels) || !has(self.channels.patterns)
                          || self.channels.patterns.all(text, text.matches(r'^[^\pZ\p{Cc}]+$')))
                      - message: "spec.auth.users.permissions: only rules for commands (+get -@admin), keys (~a %R~b) and channels (&c); passwords belong into the Secret, and instead of a selector write another user"
                        rule: "!has(self.permissions) || self.permissions.matches(r'^\\s*(([-+](@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\\|[-A-Za-z0-9_.]+)?)|(~|&|%R~|%W~|%RW~)[^\\pZ\\p{Cc}]+|allchannels|allcommands|allkeys|nocommands|resetchannels|resetkeys)(\\s+|$))*$')"
                      - message: "spec.auth.users.permissions: acl, client|kill, client|pause, client|unpause, cluster, config, debug, failover, module, psync, replconf, replicaof, shutdown, slaveof, sync could take the group over and are denied to all applications; remove them"
                        rule: "!has(self.permissions) || !self.permissions.matches(r'(?i)(^|\\s)\\+(acl|client\\|kill|client\\|pause|client\\|unpause|cluster|config|debug|failover|module|psync|replconf|replicaof|shutdown|slaveof|sync)(\\|[-a-z0-9_.]+)?(\\s|$)')"
                    maxItems: 32
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
              binding:
                description: The Secret that tells applications how to reach the group.
                properties:
                  enabled:
                    default: true
                    description: Whether there is one. Switched off it is deleted.
                    type: boolean
                  template:
                    additionalProperties:
                      type: string
                    description: |-
                      Further keys, for applications that want other names or shapes, as `REDIS_URL: $(uri)/2`. `$(KEY)` stands for
                      one of the Secret's own keys, and for nothing while the group has no such thing, as a password.
                    type: object
                type: object
              duke:
                default:
                  replicas: 3
                description: The Dukes, which watch the data pods and replace a dead master.
                properties:
                  affinity:
                    description: Placement of the Dukes; its parts replace ours as they do for data pods.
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
                      The command that starts a Duke, instead of `/duke /etc/duke/duke.conf --sentinel announce-ip
                      $(POD_IP)`. It must read that file.
                    items:
                      type: string
                    type: array
                  customConfig:
                    description: |-
                      Settings of `SENTINEL SET mymaster`, one `option value` per line, applied without a restart:
                      `down-after-milliseconds` (a master that has long answered at once is missed up to a quarter
                      sooner), `failover-timeout`, `parallel-syncs`.
                    items:
                      maxLength: 256
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-validations:
                    - message: "spec.duke.customConfig: one directive per item, its name unquoted, then its values; split items with line breaks"
                      rule: >-
                        self.all(line, !line.matches(r'[\r\n]') &&
                        line.matches(r'^\s*($|#|[A-Za-z][-_A-Za-z0-9]*($|\s))'))
                    - message: "spec.duke.customConfig: 'option number' with an option of down-after-milliseconds, failover-timeout, parallel-syncs; remove other lines"
                      rule: >-
                        self.all(line,
                        line.matches(r'(?i)^\s*($|#|(down-after-milliseconds|failover-timeout|parallel-syncs)\s+[0-9]+\s*$)'))
                  exporter:
                    description: |-
                      An exporter beside every Duke, for dashboards that were made for Redis Sentinel (`redis_sentinel_*`); Dukes tell
                      metrics of their own without one. It has no password: not with `auth.discovery: Password`.
                    nullable: true
                    properties:
                      disableProbes:
                        description: Leaves its probes out, for an exporter under a load that makes them fail.
                        type: boolean
                      enabled:
                        default: false
                        description: Whether there is one.
                        type: boolean
                      image:
                        description: Its image, with tag or digest.
                        maxLength: 512
                        minLength: 1
                        nullable: true
                        type: string
                      imagePullPolicy:
                        description: When the kubelet pulls an image; `IfNotPresent` unless given.
                        enum:
                        - Always
                        - IfNotPresent
                        - Never
                        nullable: true
                        type: string
                      resources:
                        description: Requests and limits of its container; small requests and no limits unless given.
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
                    description: Whether two Dukes may never share a node, instead of the spec's setting.
                    nullable: true
                    type: boolean
                  image:
                    description: The image with `/duke` in it; the operator's own unless given.
                    maxLength: 512
                    minLength: 1
                    nullable: true
                    type: string
                  imagePullPolicy:
                    description: When the kubelet pulls an image; `IfNotPresent` unless given.
                    enum:
                    - Always
                    - IfNotPresent
                    - Never
                    nullable: true
                    type: string
                  quorum:
                    description: |-
                      How many Dukes must find the master down before one of them may be elected to replace it;
                      more than half of them unless given. The election itself always takes a majority.
                    format: int32
                    nullable: true
                    type: integer
                  replicas:
                    default: 3
                    description: |-
                      How many Dukes there are. Odd numbers make sense: a majority of four is three, so four bear
                      no more losses than three. Two bear none at all and are refused.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: "spec.duke.replicas: 1, or from 3 to 9; of 2 none may fail, so take 3"
                      rule: self >= 1 && self <= 9 && self != 2
                  resources:
                    description: >-
                      Requests and limits of a Duke's container; small requests and no limits unless
                      given.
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
                    description: Which taints the Dukes tolerate, instead of the spec's list.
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
                - message: "spec.duke.quorum: from 1 to spec.duke.replicas; leave it out for more than half of them"
                  rule: "!has(self.quorum) || (self.quorum >= 1 && self.quorum <= self.replicas)"
              durability:
                description: |-
                  What may become of writes when their master is lost. At a master that is cut off, and so may have been
                  replaced, `Async` takes them, and all others do so for 0.7 s at most. `Acked` besides loses none
                  that half of the data pods, rounded down, have confirmed (`WAIT`); `AckedDurable` none that they have
                  confirmed to be on disks (`WAITAOF`, from Redis 7.2 on), though all pods fail at once. Both need two
                  data pods, `AckedDurable` also volumes. Unless given `Bounded` from three data pods on, else `Async`.
                enum:
                - Async
                - Bounded
                - Acked
                - AckedDurable
                nullable: true
                type: string
              hardAntiAffinity:
                description: |-
                  Whether two pods of the same kind (data, Duke) may never share a node. Otherwise they are
                  kept apart only while there are nodes enough. A section's own field takes precedence.
                type: boolean
              monitoring:
                description: What Prometheus' operator is told of the group.
                properties:
                  podMonitor:
                    description: >-
                      The `PodMonitor` `pipeline-<NAME>`, by which Dukes, agents and exporters are
                      scraped.
                    properties:
                      enabled:
                        default: false
                        description: Whether there is one. Switched off it is deleted.
                        type: boolean
                      interval:
                        description: From one scrape to the next, as `30s`; Prometheus' own unless given.
                        nullable: true
                        pattern: ^[1-9][0-9]*(ms|s|m|h)$
                        type: string
                      labels:
                        additionalProperties:
                          type: string
                        description: "Further labels of it: most installations of Prometheus look only at objects with a certain one."
                        type: object
                    type: object
                  prometheusRule:
                    description: |-
                      The `PrometheusRule` `pipeline-<NAME>`, with all alerts about this group. Most of them need the metrics of the
                      operator, too.
                    properties:
                      enabled:
                        default: false
                        description: Whether there is one. Switched off it is deleted.
                        type: boolean
                      labels:
                        additionalProperties:
                          type: string
                        description: "Further labels of it: most installations of Prometheus look only at objects with a certain one."
                        type: object
                    type: object
                type: object
              networking:
                description: Who may connect to the group's pods.
                properties:
                  networkPolicy:
                    description: Network policies that let in nobody but who has to come in.
                    properties:
                      clients:
                        description: The pods of clients; all pods of the Pipeline's namespace unless given.
                        items:
                          description: Pods whose labels match, in namespaces whose labels match.
                          properties:
                            namespaceSelector:
                              description: In which namespaces; `{}` means all, nothing the Pipeline's own.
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
                              description: Which pods; `{}` or nothing means all of the namespaces.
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
                          - message: "spec.networking.networkPolicy.clients: an item has podSelector, namespaceSelector or both; {} selects all"
                            rule: has(self.podSelector) || has(self.namespaceSelector)
                        maxItems: 32
                        type: array
                      enabled:
                        default: false
                        description: |-
                          Whether there are policies. The group's own pods, the operator and whoever scrapes metrics are
                          let in by themselves.
                        type: boolean
                    type: object
                type: object
              nodeAffinity:
                description: >-
                  Which nodes pods may run on. A section's `affinity.nodeAffinity` takes
                  precedence.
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
                default:
                  replicas: 3
                description: The data pods.
                properties:
                  affinity:
                    description: |-
                      Placement of the data pods. Its parts replace ours: `nodeAffinity` that of the spec,
                      `podAntiAffinity` the preference for nodes without another data pod.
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
                      The command that starts the server, instead of `redis-server /etc/pipeline/redis.conf` (or
                      `valkey-server`). It must read that file, and is run by the agent, as its child. After a crash the agent
                      runs it again if it names the file; else the container ends, and Kubernetes does.
                    items:
                      type: string
                    type: array
                  customConfig:
                    description: |-
                      Lines of redis.conf, one directive each. Applied to running servers where they take them,
                      by restarting the pods one by one where they do not.
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 128
                    type: array
                    x-kubernetes-validations:
                    - message: "spec.pipeline.customConfig: one directive per item, its name unquoted, then its values; split items with line breaks"
                      rule: >-
                        self.all(line, !line.matches(r'[\r\n]') &&
                        line.matches(r'^\s*($|#|[A-Za-z][-_A-Za-z0-9]*($|\s))'))
                    - messageExpression: "'spec.pipeline.customConfig: remove ' + self.filter(line, line.matches(r'(?i)^\\s*(aclfile|appenddirname|appendfilename|bind|bind-source-addr|daemonize|dbfilename|dir|enable-debug-command|enable-module-command|enable-protected-configs|include|masterauth|masteruser|pidfile|port|primaryauth|primaryuser|protected-mode|rename-command|replica-announce-ip|replica-announce-port|replica-announced|replica-ignore-maxmemory|replica-read-only|replicaof|requirepass|slaveof|supervised|unixsocket|unixsocketperm|user|cluster-[-a-z0-9]*|tls-[-a-z0-9]*)(\\s|$)'))[0] + ', which the operator sets itself or which would break the group'"
                      rule: "!self.exists(line, line.matches(r'(?i)^\\s*(aclfile|appenddirname|appendfilename|bind|bind-source-addr|daemonize|dbfilename|dir|enable-debug-command|enable-module-command|enable-protected-configs|include|masterauth|masteruser|pidfile|port|primaryauth|primaryuser|protected-mode|rename-command|replica-announce-ip|replica-announce-port|replica-announced|replica-ignore-maxmemory|replica-read-only|replicaof|requirepass|slaveof|supervised|unixsocket|unixsocketperm|user|cluster-[-a-z0-9]*|tls-[-a-z0-9]*)(\\s|$)'))"
                    - messageExpression: "'spec.pipeline.customConfig: servers cannot read the size in ' + self.filter(line, line.matches(r'(?i)^\\s*(active-defrag-ignore-bytes|auto-aof-rewrite-min-size|client-output-buffer-limit|client-query-buffer-limit|hash-max-listpack-value|hash-max-ziplist-value|hll-sparse-max-bytes|maxmemory|maxmemory-clients|proto-max-bulk-len|repl-backlog-size|set-max-listpack-value|stream-node-max-bytes|zset-max-listpack-value|zset-max-ziplist-value)\\s(.*\\s)?[0-9.]+[KMGT]iB?(\\s|$)'))[0] + '; write kb for Ki, mb for Mi, gb for Gi, as in maxmemory 1gb'"
                      rule: "!self.exists(line, line.matches(r'(?i)^\\s*(active-defrag-ignore-bytes|auto-aof-rewrite-min-size|client-output-buffer-limit|client-query-buffer-limit|hash-max-listpack-value|hash-max-ziplist-value|hll-sparse-max-bytes|maxmemory|maxmemory-clients|proto-max-bulk-len|repl-backlog-size|set-max-listpack-value|stream-node-max-bytes|zset-max-listpack-value|zset-max-ziplist-value)\\s(.*\\s)?[0-9.]+[KMGT]iB?(\\s|$)'))"
                  exporter:
                    description: The metrics exporter beside every server.
                    nullable: true
                    properties:
                      disableProbes:
                        description: Leaves its probes out, for an exporter under a load that makes them fail.
                        type: boolean
                      enabled:
                        default: false
                        description: Whether there is one.
                        type: boolean
                      image:
                        description: Its image, with tag or digest.
                        maxLength: 512
                        minLength: 1
                        nullable: true
                        type: string
                      imagePullPolicy:
                        description: When the kubelet pulls an image; `IfNotPresent` unless given.
                        enum:
                        - Always
                        - IfNotPresent
                        - Never
                        nullable: true
                        type: string
                      resources:
                        description: Requests and limits of its container; small requests and no limits unless given.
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
                    description: Whether two data pods may never share a node, instead of the spec's setting.
                    nullable: true
                    type: boolean
                  image:
                    description: The server's image, a Redis from 7.0 or a Valkey, with its tag or digest.
                    maxLength: 512
                    minLength: 1
                    nullable: true
                    type: string
                  imagePullPolicy:
                    description: When the kubelet pulls an image; `IfNotPresent` unless given.
                    enum:
                    - Always
                    - IfNotPresent
                    - Never
                    nullable: true
                    type: string
                  installerResources:
                    description: |-
                      Requests and limits of the container `installer`, which brings the agent's program and then idles; next to nothing
                      unless given. For namespaces whose limit ranges or quotas ask for more.
                    nullable: true
                    properties:
                      claims:
                        description: |-
                          Claims lists the names of resources, defined in spec.resourceClaims, that are used by this container.

                          This field depends on the DynamicResourceAllocation feature gate.

                          This field is immutable. It can only be set for containers.
                        items:
                          description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                          properties:
                            name:
                              description: >-
                                Name must match the name of one entry in pod.spec.resourceClaims of the Pod
                                where this field is used. It makes that resource available inside a container.
                              type: string
                            request:
                              description: >-
                                Request is the name chosen for a request in the referenced claim. If empty,
                                everything from the claim is made available, otherwise only the result of this
                                request.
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
                        description: "Limits describes the maximum amount of compute resources allowed. More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/"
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
                        description: "Requests describes the minimum amount of compute resources required. If Requests is omitted for a container, it defaults to Limits if that is explicitly specified, otherwise to an implementation-defined value. Requests cannot exceed Limits. More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/"
                        type: object
                    type: object
                  replicas:
                    default: 3
                    description: How many data pods there are, the master included.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: "spec.pipeline.replicas: from 1 to 64; leave it out for 3, delete the Pipeline to have none"
                      rule: self >= 1 && self <= 64
                  resources:
                    description: >-
                      Requests and limits of the server's container, which its agent shares; small
                      requests and no limits unless given.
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
                      A ConfigMap of this namespace whose key `shutdown.sh` is run with `/bin/sh` before a server
                      is stopped. If that is the master, another one takes its place meanwhile: the script may then
                      reach that one under its own server's address. The server is stopped when both are done, or when
                      two thirds of `terminationGracePeriodSeconds` at most are over: the script is killed then.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  storage:
                    description: Where the data lies; in an empty directory that goes with its pod unless given.
                    nullable: true
                    properties:
                      emptyDir:
                        description: An empty directory with these settings. Gone with its pod.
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
                        default: true
                        description: "Whether the volumes outlive the Pipeline. They do unless this is `false`: then they also go when the StatefulSet is deleted."
                        type: boolean
                      persistentVolumeClaim:
                        description: |-
                          A volume per pod, made from this template. The template cannot be changed later, because
                          Kubernetes cannot change it in a StatefulSet.
                        nullable: true
                        properties:
                          metadata:
                            description: Name, labels and annotations of the claims.
                            nullable: true
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                description: Further annotations.
                                type: object
                              labels:
                                additionalProperties:
                                  type: string
                                description: Further labels.
                                type: object
                              name:
                                description: >-
                                  The volume's name; a claim is called `<name>-pipeline-<NAME>-<N>`. `data`
                                  unless given.
                                maxLength: 32
                                minLength: 1
                                nullable: true
                                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                type: string
                            type: object
                          spec:
                            description: What is claimed.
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
                        - message: "spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests.storage: missing; say how large the volumes are to be, as in 1Gi"
                          rule: >-
                            has(self.spec.resources) && has(self.spec.resources.requests) && 'storage' in
                            self.spec.resources.requests
                    type: object
                    x-kubernetes-validations:
                    - message: "spec.pipeline.storage: emptyDir and persistentVolumeClaim exclude each other; remove one"
                      rule: "!(has(self.emptyDir) && has(self.persistentVolumeClaim))"
                  terminationGracePeriodSeconds:
                    description: |-
                      How long a pod may take to stop, the shutdown script and saving its data included; 30 seconds unless given. The only pod of a
                      group has an hour to save its data when the operator replaces it, for nobody else has that; its script has no more time.
                    format: int64
                    nullable: true
                    type: integer
                    x-kubernetes-validations:
                    - message: "spec.pipeline.terminationGracePeriodSeconds: from 1 to 3600; leave it out for 30"
                      rule: self >= 1 && self <= 3600
                  tolerations:
                    description: Which taints the data pods tolerate, instead of the spec's list.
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
                - message: "spec.pipeline.storage: a Pipeline cannot change between an empty directory and volume claims; make a new Pipeline and copy the data"
                  rule: >-
                    (has(self.storage) && has(self.storage.persistentVolumeClaim)) ==
                    (has(oldSelf.storage) && has(oldSelf.storage.persistentVolumeClaim))
                - message: "spec.pipeline.storage.persistentVolumeClaim: the template of existing volumes cannot be changed; put it back, or make a new Pipeline and copy the data"
                  rule: "!(has(self.storage) && has(self.storage.persistentVolumeClaim)) || !(has(oldSelf.storage) && has(oldSelf.storage.persistentVolumeClaim)) || self.storage.persistentVolumeClaim == oldSelf.storage.persistentVolumeClaim"
              tls:
                description: |-
                  TLS for clients, and for everything that the group's own servers say to each other. `{}` is
                  enough; without this field nothing is encrypted.
                nullable: true
                properties:
                  clientAuth:
                    description: >-
                      Whether clients have to show a certificate of an authority in `ca.crt`; `None`
                      unless given.
                    enum:
                    - None
                    - Optional
                    - Require
                    type: string
                  issuerRef:
                    description: |-
                      An issuer of [cert-manager](https://cert-manager.io), which then makes and renews the certificate. Not together
                      with `secretName`.
                    nullable: true
                    properties:
                      group:
                        default: cert-manager.io
                        description: The API group it belongs to; `cert-manager.io` unless given.
                        type: string
                      kind:
                        default: Issuer
                        description: "`Issuer`, which is one of the Pipeline's namespace, unless given; else `ClusterIssuer` or what the group has."
                        type: string
                      name:
                        description: Its name.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  plaintext:
                    description: |-
                      Whether clients may connect without TLS, too, for as long as they are moved over; `Denied`
                      unless given.
                    enum:
                    - Allowed
                    - Denied
                    type: string
                  secretName:
                    description: |-
                      A Secret of yours with the keys `tls.crt`, `tls.key` and `ca.crt`, instead of a certificate
                      that is made. When it changes, running servers are given the new one.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: "spec.tls: either secretName or issuerRef says where the certificate comes from; take one of them out"
                  rule: "!has(self.secretName) || !has(self.issuerRef)"
              tolerations:
                description: Which taints pods tolerate. A section's own list takes precedence.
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
            description: The observed state of a Pipeline.
            nullable: true
            properties:
              appendFsync:
                description: >-
                  The `appendfsync` of the master when it was last seen, where the class is
                  `AckedDurable`.
                nullable: true
                type: string
              binding:
                description: >-
                  The Secret that tells applications how to reach the group, where the Service
                  Binding specification looks for it.
                nullable: true
                properties:
                  name:
                    description: Its name.
                    type: string
                required:
                - name
                type: object
              conditions:
                default: []
                description: What holds and what does not, by type.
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
                  The data nodes of record: the pods that hold, or held last, the group's data. Written when
                  one of them is replaced, falls out of sync or is back in sync, and only while there is a master.
                items:
                  description: A data node of record.
                  properties:
                    address:
                      description: Where its server listens, `ip:port`.
                      type: string
                    caughtUp:
                      description: |-
                        The run id of the last process that the Dukes have seen catch up with the master, where writes are confirmed. Only
                        that one, and those started after it without a crash, count as having every confirmed write.
                      nullable: true
                      type: string
                    claim:
                      description: The uid of its volume claim, if its data outlives the pod.
                      nullable: true
                      type: string
                    inSync:
                      default: false
                      description: Whether it had everything that the master had when both were seen last.
                      type: boolean
                    node:
                      description: The Kubernetes node that it runs on.
                      type: string
                    pod:
                      description: Its pod.
                      type: string
                    runId:
                      description: Tells its server's process from a later one.
                      nullable: true
                      type: string
                    uid:
                      description: Tells it from a later pod of the same name.
                      type: string
                  required:
                  - address
                  - node
                  - pod
                  - uid
                  type: object
                type: array
              dukes:
                description: Dukes that exist.
                format: int32
                nullable: true
                type: integer
              dukesColumn:
                description: Dukes ready and wanted, for the column, as `3/3`.
                nullable: true
                type: string
              durability:
                description: |-
                  The class of `spec.durability` under which the master took writes when it was last seen. One that is set later promises
                  nothing of those.
                nullable: true
                type: string
              epoch:
                description: The epoch in which the present master was elected.
                format: int64
                nullable: true
                type: integer
              failovers:
                default: []
                description: The last ten changes of master, the newest first.
                items:
                  description: A change of master.
                  properties:
                    cause:
                      default: ""
                      description: What was seen of it; a sentence for humans.
                      type: string
                    discardedBytes:
                      description: |-
                        Bytes of its stream of writes that the former master had when it came back, and that were given up: writes that no
                        replica had, and a few for each second in which it was apart. Nothing if it has not come back with them.
                      format: int64
                      nullable: true
                      type: integer
                    epoch:
                      description: The epoch in which the new master was elected.
                      format: int64
                      type: integer
                    evidence:
                      description: |-
                        What the Dukes had found of the former master; a clause for humans. Nothing if it was well, or if the Duke that led
                        the change was gone before it could tell.
                      nullable: true
                      type: string
                    from:
                      default: ""
                      description: The pod that was master before; empty for the group's first master.
                      type: string
                    kind:
                      description: "What it came from: `Outage`, `Order`, `Seeding`, or `Unknown` where nobody saw it."
                      type: string
                    time:
                      description: When the operator learned of it.
                      format: date-time
                      type: string
                    timings:
                      description: >-
                        How long each part took; nothing if the Duke that led the change was gone
                        before it could tell.
                      nullable: true
                      properties:
                        agreement:
                          description: Until enough Dukes had found it down; nothing if it was well.
                          format: int64
                          nullable: true
                          type: integer
                        detection:
                          description: >-
                            From the former master's last sign of life until a Duke found it down; nothing
                            if it was well.
                          format: int64
                          nullable: true
                          type: integer
                        election:
                          description: Until a Duke was elected to replace it.
                          format: int64
                          type: integer
                        promotion:
                          description: Until that server took writes.
                          format: int64
                          type: integer
                        selection:
                          description: >-
                            Until another server was told to become master; the former one, if it was well,
                            had made way by then.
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
              hadData:
                description: |-
                  Whether the master was ever seen with a key: a group that had data is not seeded empty
                  without a word.
                nullable: true
                type: boolean
              histories:
                default: []
                description: |-
                  The names of the streams of writes (`master_replid`) that made the group's data, the newest
                  first: servers that were started anew are compared by them.
                items:
                  type: string
                type: array
              image:
                description: The image of the master's server.
                nullable: true
                type: string
              lastMaster:
                description: |-
                  The master that the group had last, which may be gone. Never cleared: after a loss of
                  everything it says where the newest data lay.
                nullable: true
                properties:
                  address:
                    description: Its address, `ip:port`.
                    type: string
                  pod:
                    description: Its pod.
                    type: string
                required:
                - address
                - pod
                type: object
              master:
                description: The master's pod; absent while nobody is master.
                nullable: true
                type: string
              masterAddress:
                description: The master's address, `ip:port`; absent while nobody is master.
                nullable: true
                type: string
              masterSince:
                description: Since when that pod has been master; absent while nobody is.
                format: date-time
                nullable: true
                type: string
              nodes:
                default: []
                description: How the servers in the data pods are doing, by what they answered last.
                items:
                  description: A server and how it is doing.
                  properties:
                    inSync:
                      default: false
                      description: Whether it is the master, or follows the master with nothing left to copy.
                      type: boolean
                    lagBytes:
                      description: |-
                        How many bytes of the master's writes a replica lacks: told in powers of two, and as 0 below a MiB, which may be under way
                        at any time. Absent as long as it has data of another history.
                      format: int64
                      nullable: true
                      type: integer
                    linkUp:
                      description: Whether a replica is connected to its master, and has its copy.
                      nullable: true
                      type: boolean
                    node:
                      description: The Kubernetes node that its pod is on.
                      nullable: true
                      type: string
                    offset:
                      description: |-
                        How many bytes of the stream of writes it had when anything else about the servers changed last: a status is not
                        written for writes alone.
                      format: int64
                      nullable: true
                      type: integer
                    pod:
                      description: Its pod.
                      type: string
                    revision:
                      description: The revision of the StatefulSet that its pod was made from.
                      type: string
                    role:
                      description: "`master` or `replica`, by its own word; absent while it does not answer."
                      nullable: true
                      type: string
                    version:
                      description: The version of its server.
                      nullable: true
                      type: string
                    zone:
                      description: >-
                        That node's zone, on clusters that label pods with it, as Kubernetes does from
                        1.35 on.
                      nullable: true
                      type: string
                  required:
                  - pod
                  - revision
                  type: object
                type: array
              observedGeneration:
                description: The generation of the object that this status speaks of.
                format: int64
                nullable: true
                type: integer
              pendingRestart:
                default: []
                description: >-
                  The data pods that have yet to be replaced, for another revision or for what
                  servers read at their start only.
                items:
                  type: string
                type: array
              phase:
                description: One word for humans; programs read the conditions.
                nullable: true
                type: string
              phaseReason:
                description: >-
                  What keeps the phase from being `Ready`, and what to do about it; a sentence
                  for humans.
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
                description: Data pods ready and wanted, for the column, as `3/3`.
                nullable: true
                type: string
              seedGeneration:
                description: >-
                  How often the group was seeded. Whatever is of an older generation is refused
                  by everyone.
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
              targetMaster:
                description: The pod that a person has ordered the master to, until that is done or refused.
                nullable: true
                type: string
              waitingFor:
                default: []
                description: Why the operator does not take its next steps yet; a sentence for each.
                items:
                  type: string
                type: array
              wasSpread:
                description: "Whether the Dukes have run on three nodes since the spec was last changed: then there is room to spread them again after drains."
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
          message: "metadata.name: at most 40 characters, because the names of pods and Services are made from it; choose a shorter name"
          rule: self.metadata.name.size() <= 40
        - fieldPath: .metadata.name
          message: "metadata.name: lower-case letters, digits and '-' only, because it is part of DNS names; replace the dots"
          rule: self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
        - fieldPath: .metadata.name
          message: "metadata.name: must not end in -master, -replicas, -pods, because Services of other Pipelines do; choose another ending"
          rule: "!self.metadata.name.endsWith('-master') && !self.metadata.name.endsWith('-replicas') && !self.metadata.name.endsWith('-pods')"
        - fieldPath: .spec.durability
          message: "spec.durability: nobody confirms the writes of a single data pod; set spec.pipeline.replicas to 2 or more, or choose Async"
          rule: "!has(self.spec.durability) || !self.spec.durability.startsWith('Acked') || !has(self.spec.pipeline) || !has(self.spec.pipeline.replicas) || self.spec.pipeline.replicas >= 2"
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.pipeline.replicas
        statusReplicasPath: .status.replicas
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
# What the operator may do in every namespace, verb by verb.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: pipelineoperator
  labels:
    app.kubernetes.io/name: pipelineoperator
rules:
  # To learn of Pipelines and of their changes (get, list, watch), and to take away the annotations
  # by which people give orders when they are answered (patch). It changes nothing else of one, and
  # never makes or deletes one.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline]
    verbs: [get, list, watch, patch]
  # To answer in their status.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline/status]
    verbs: [update]
  # To name them as owners of what it makes, on clusters that ask for this permission.
  - apiGroups: [kubernetes.lol]
    resources: [pipeline/finalizers]
    verbs: [update]
  # To see pods come and go; to label them with their roles (patch); to replace those of an old
  # revision (delete).
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  # Where others could take another pod of the group at the same moment, as whoever drains nodes
  # does, the group's disruption budget decides who is first.
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # To make the configuration, the system users and the Services (create), keep them as they should
  # be (patch), notice when somebody changes them (get, list, watch: those with its own label
  # only, and the Secrets that Pipelines name for clients' passwords), and remove what a Pipeline does
  # not need any more (delete).
  - apiGroups: [""]
    resources: [configmaps, secrets, services]
    verbs: [get, list, watch, create, patch, delete]
  # Likewise for the data pods and the Dukes.
  - apiGroups: [apps]
    resources: [statefulsets, deployments]
    verbs: [get, list, watch, create, patch, delete]
  # Likewise for the endpoints of pipeline-<NAME>.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch, create, patch, delete]
  # To write addresses of pods into them on OpenShift, which asks for this permission.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices/restricted]
    verbs: [create]
  # Likewise for the disruption budgets.
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  # Likewise for the network policies.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # Likewise for what cert-manager is to issue, where a Pipeline names an issuer of it.
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [get, list, watch, create, patch, delete]
  # Likewise for what Prometheus' operator is told of a Pipeline that asks for it.
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, prometheusrules]
    verbs: [get, list, watch, create, patch, delete]
  # To know whose volumes may hold data, before a group is given a master that has less (metadata
  # only). Restored volumes carry labels of any kind, so they are found by name.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list, watch]
  # To learn why a StatefulSet's pods are not admitted or a pod does not start, where nothing but
  # events says so; only while pods are missing.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # To know whether the node lives from which a data pod vanished, when a group has lost its master
  # and most of its Dukes: a pod that was removed by force may run on where nobody stops it. Read one
  # by one and only then. Without this rule such groups wait, and say so.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  # To tell what happened (create), and that it happened again (patch).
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
# For controllers that bind applications to services (https://servicebinding.io): they may read which Secret of a
# Pipeline tells that.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: pipelineoperator-binding
  labels:
    app.kubernetes.io/name: pipelineoperator
    servicebinding.io/controller: "true"
rules:
  - apiGroups: [kubernetes.lol]
    resources: [pipeline]
    verbs: [get, list, watch]
---
# To agree which of the operator's replicas works, in its own namespace only.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: pipelineoperator
  namespace: default
  labels:
    app.kubernetes.io/name: pipelineoperator
rules:
  # Making a Lease cannot be confined to a name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  # Reading, taking and renewing it can, and watching for it to be given back.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [pipelineoperator]
    verbs: [get, list, watch, update]
  # OpenShift lets a pod choose its user only by this.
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
# To see when the kubelet of such a node has spoken last.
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
  # One works, the other takes over within seconds.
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
      # Made elsewhere half a minute after its node was lost, and not after five minutes.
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
            # The Dukes of Pipelines that name no image.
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
# A drain leaves one replica at work: Services follow a master that it moves only while an operator runs.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pipelineoperator
  namespace: default
  labels:
    app.kubernetes.io/name: pipelineoperator
spec:
  maxUnavailable: 1
  # One that is not ready keeps no node from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: pipelineoperator
