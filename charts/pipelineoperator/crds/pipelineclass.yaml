# Made by `UPDATE=1 cargo test --test generated`; do not edit.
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
