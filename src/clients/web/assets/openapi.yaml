openapi: 3.0.3
info:
  title: Canopy HTTP API
  version: "1"
  description: >-
    The routes of `canopyd --http`. `x-right` names the right that the bearer token needs.
    `work` and `inspect` include `watch`. A subscription needs `work` to take anycasts, or to use a
    queue group or a consumer. The rights `send` and `queue` apply only to `canopy --server`.
    A route without a request body of its own also takes its parameters as a form or JSON body.
    Unknown query parameters and JSON fields are refused. Responses may gain fields.
security: [{bearer: []}]
paths:
  /v1/groups/{name}/messages:
    post:
      operationId: publish
      summary: Publish the body as one message
      description: Each request header `Canopy-Header-KEY` becomes the message header `key`.
      x-right: publish
      parameters: &publishParameters
        - &group {$ref: "#/components/parameters/Group"}
        - &groupToken {$ref: "#/components/parameters/GroupToken"}
        - {name: ack, in: query, schema: {type: string, enum: [none, root, members], default: root}}
        - {name: to, in: query, schema: {type: string, enum: [all, one], default: all}}
        - {name: key, in: query, description: Chooses a queue member., schema: {type: string}}
        - {name: id, in: query, description: Is stored only once., schema: {type: string}}
        - name: require_storage
          in: query
          description: Fail unless a durable group has stored the message.
          schema: {type: boolean}
        - name: remove
          in: query
          description: Remove the name from a durable group with `keep_last`.
          schema: {type: boolean}
        - name: if_position
          in: query
          description: Fail unless the name's last message has this position, or 0 if it has none.
          schema: {type: integer, format: int64}
        - name: allow_empty
          in: query
          description: Discard the message without an error if the group does not exist.
          schema: {type: boolean}
        - name: timeout_ms
          in: query
          description: How long to wait for members, with `ack=members` or `to=one`.
          schema: {type: integer, minimum: 1, maximum: 60000}
      requestBody: &bytes
        content: {application/octet-stream: {schema: {type: string, format: binary}}}
      responses:
        "200":
          description: The message was acknowledged.
          content: {application/json: {schema: {$ref: "#/components/schemas/Receipt"}}}
        default: &error {$ref: "#/components/responses/Error"}
  /v1/groups/{name}/batch:
    post:
      operationId: publishBatch
      summary: Publish several messages
      description: >-
        Nothing is sent if any message is invalid. If sending fails for some, the response has the
        status of the first failure, and `results` has a receipt or an error for each message.
      x-right: publish
      parameters: *publishParameters
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [messages]
              properties:
                messages:
                  type: array
                  minItems: 1
                  maxItems: 1000
                  items: &content {$ref: "#/components/schemas/Content"}
      responses:
        "200":
          description: All messages were acknowledged.
          content:
            application/json:
              schema:
                type: object
                properties:
                  results: {type: array, items: {$ref: "#/components/schemas/Receipt"}}
        default: *error
  /v1/groups/{name}/requests:
    post:
      operationId: request
      summary: Send the body as a request and wait for replies
      x-right: publish
      parameters:
        - *group
        - *groupToken
        - {name: to, in: query, schema: {type: string, enum: [one, all], default: one}}
        - {name: replies, in: query, schema: {type: integer, minimum: 1, maximum: 1000}}
        - {name: timeout_ms, in: query, schema: {type: integer, minimum: 1, maximum: 600000}}
      requestBody: *bytes
      responses:
        "200":
          description: The replies.
          content: {application/json: {schema: {$ref: "#/components/schemas/Replies"}}}
        default: *error
  /v1/groups/{name}/events:
    get:
      operationId: subscribe
      summary: Subscribe with server-sent events
      x-right: watch
      security: &streamSecurity [{bearer: []}, {query: []}]
      parameters:
        - *group
        - *groupToken
        - {name: group_token, in: query, description: Same as the header., schema: {type: string}}
        - {name: Last-Event-ID, in: header, description: Resume here., schema: {type: string}}
        - {name: after, in: query, description: Same as Last-Event-ID., schema: {type: string}}
        - {name: lastEventId, in: query, description: Overrides `after`., schema: {type: string}}
        - name: cursor
          in: query
          description: With `false`, event ids are shorter, but a best-effort group cannot resume.
          schema: {type: boolean}
        - name: announce
          in: query
          description: >-
            Start with a `subscribed` event, which shows a page the first event id. With `after`,
            `caught_up` follows the missed messages.
          schema: {type: boolean}
        - name: from
          in: query
          description: Replay a durable group from `earliest`, a position, a time or an age.
          schema: {type: string}
        - {name: consumer, in: query, description: Resume this consumer., schema: {type: string}}
        - &bridgeFilter
          {name: filter, in: query, description: Stored names to take., schema: {type: string}}
        - name: until
          in: query
          description: End after this position of a durable group, or before this time.
          schema: {type: string}
        - name: until_end
          in: query
          description: End after the last message that a durable group has stored now.
          schema: {type: boolean}
        - name: flow
          in: query
          description: The default is the daemon's, which is `auto` unless it has `--flow`.
          schema: {type: string, enum: [drop, auto, wait]}
        - {name: pattern, in: query, description: The name has wildcards., schema: {type: boolean}}
        - {name: queue_group, in: query, description: Share the messages., schema: {type: string}}
        - name: at_most_once
          in: query
          description: Accept losing jobs on a disconnect. `queue_group` and `anycast` need it.
          schema: {type: boolean}
        - name: prefetch
          in: query
          description: The most jobs that wait in the daemon for this client.
          schema: {type: integer, minimum: 1}
        - name: last
          in: query
          description: Get the last message first, of each name if the group has `keep_last`.
          schema: {type: boolean}
        - {name: presence, in: query, description: Get presence events., schema: {type: boolean}}
        - {name: anycast, in: query, description: Take `to=one` messages., schema: {type: boolean}}
        - {name: name, in: query, description: Identifies a slow client., schema: {type: string}}
      responses:
        "200":
          description: The subscription is active. The data of each event is an Event in JSON.
          content: {text/event-stream: {schema: {type: string}}}
        default: *error
  /v1/groups/{name}/create:
    post:
      operationId: createGroup
      summary: Create a group, by default open to anyone
      x-right: admin
      parameters:
        - *group
        - *groupToken
        - {name: mode, in: query, schema: {type: string, enum: [best-effort, ordered, durable]}}
        - {name: max_age, in: query, description: Durable only., schema: {type: string}}
        - {name: max_size, in: query, description: Durable only., schema: {type: string}}
        - &keepLast
          name: keep_last
          in: query
          description: Keep the last message of each name, whatever the limits.
          schema: {type: boolean}
        - name: subjects
          in: query
          description: Patterns to store, separated by commas. JSON may also have them as an array.
          schema: {type: string}
        - name: flow
          in: query
          description: With `drop`, no subscriber can slow the group's publishers.
          schema: {type: string, enum: [auto, drop]}
        - &publishGrant
          name: publish
          in: query
          description: "`anyone`, `nobody`, or a list of `peer:NAME`, `id:HEX` and `key:HEX`."
          schema: {type: string}
        - &joinGrant {name: join, in: query, description: Like publish., schema: {type: string}}
        - &manageGrant {name: manage, in: query, description: Like publish., schema: {type: string}}
        - &tokenManages
          name: token_manages
          in: query
          description: Adds the caller's group token to `manage`.
          schema: {type: boolean}
        - &keepManage
          name: keep_manage
          in: query
          description: Fails with `locked_out` if the caller could not manage the group afterwards.
          schema: {type: boolean}
        - &checkPeers
          name: check_peers
          in: query
          description: Fails with `no_such_peer` if a newly listed peer is not in the ring.
          schema: {type: boolean}
      responses:
        "200":
          description: >-
            The group exists with the given settings. If it existed with others, the answer is
            409 `conflict` instead. A setting that is left out accepts any value.
          content:
            application/json:
              schema:
                type: object
                properties:
                  existed: {type: boolean}
                  max_age_ms: {type: integer, description: In force in a durable group.}
                  max_size: {type: integer, description: Like max_age_ms.}
                  keep_last: {type: boolean, description: Like max_age_ms.}
                  warning: {type: string, description: What looks mistyped.}
        default: *error
  /v1/groups/{name}/access:
    get:
      operationId: getAccess
      summary: Read a group's mode and access list
      x-right: inspect
      parameters: [*group, *groupToken]
      responses: &access
        "200":
          description: The group's definition.
          content:
            application/json:
              schema:
                type: object
                properties:
                  group_id: {type: string}
                  mode: {type: string}
                  created: {type: boolean}
                  version:
                    type: string
                    description: A decimal number that changes with the list, or 0 without a list.
                  unconfirmed:
                    type: boolean
                    description: A daemon that is out of reach may lack the latest change.
                  created_by: {type: string, description: "The name of that peer, if known."}
                  created_by_id:
                    type: string
                    description: The id of that peer, if its name is known.
                  publish: {type: string}
                  join: {type: string}
                  manage: {type: string}
        default: *error
  /v1/groups/{name}/set-access:
    post:
      operationId: setAccess
      summary: Replace the given grants of a group's access list
      x-right: admin
      parameters:
        - *group
        - *groupToken
        - *publishGrant
        - *joinGrant
        - *manageGrant
        - *tokenManages
        - *keepManage
        - *checkPeers
        - name: version
          in: query
          description: >-
            The `version` of the list that the change is based on. If the list has changed since,
            the request fails with `conflict`. `manage=nobody` needs this parameter.
          schema: {type: string}
      responses: *access
  /v1/groups/{name}/delete:
    post:
      operationId: deleteGroup
      summary: Delete a group, and the log of a durable group
      x-right: admin
      parameters: [*group, *groupToken]
      responses:
        "200": {description: Deleted., content: {application/json: {schema: {type: object}}}}
        default: *error
  /v1/groups/{name}/members:
    get:
      operationId: countMembers
      summary: Count the peers that have subscribers of a name
      x-right: inspect
      parameters: [*group, *groupToken]
      responses:
        "200":
          description: The count, which is a lower bound unless `complete` is true.
          content:
            application/json:
              schema:
                type: object
                properties: {members: {type: integer}, complete: {type: boolean}}
        default: *error
  /v1/groups/{name}/subscribers:
    get:
      operationId: listSubscribers
      summary: List who in the cluster gets a name, and who is behind
      x-right: inspect
      parameters: [*group, *groupToken]
      responses:
        "200":
          description: The name needs no group. Those with most unread messages come first.
          content:
            application/json:
              schema:
                type: object
                required: [subscribers, complete, missing, reasons, silent_logs]
                properties:
                  subscribers:
                    type: array
                    items:
                      type: object
                      required: [name, kind, subscription, unread]
                      properties:
                        name: {type: string}
                        host: {type: string, description: A consumer without a reader has none.}
                        kind:
                          type: string
                          enum: [subscriber, pattern, queue_group, reader, consumer, bridge, log]
                        subscription: {type: string, description: "Its group, name or pattern."}
                        queue_group: {type: string}
                        consumer: {type: string}
                        unread: {type: integer, description: The messages of all its names.}
                        oldest_unread_ms: {type: integer}
                        far_behind: {type: boolean}
                        refused: {type: boolean, description: The name's access list keeps it out.}
                        connected: {type: boolean, description: False if a consumer is away.}
                  complete: {type: boolean}
                  missing: {type: array, items: {type: string}, description: Silent peers.}
                  reasons: {type: object, additionalProperties: {type: string}}
                  silent_logs:
                    type: array
                    items: {type: string}
                    description: Durable groups whose stored consumers could not be read.
                  withheld: {type: boolean, description: The caller may not see some logs' readers.}
                  truncated: {type: boolean}
        default: *error
  /v1/groups/{name}/history:
    get:
      operationId: getHistory
      summary: Describe what a durable group has stored
      x-right: inspect
      parameters: [*group, *groupToken]
      responses:
        "200":
          description: The retained positions, the limits, and the position of each consumer.
          content:
            application/json:
              schema:
                type: object
                properties:
                  epoch: {type: integer}
                  first: {type: integer}
                  last: {type: integer}
                  bytes: {type: integer}
                  max_age_ms: {type: integer}
                  max_size: {type: integer}
                  keep_last: {type: boolean}
                  consumers: {type: object, additionalProperties: {type: integer}}
                  filters:
                    type: object
                    description: The stored filter of each consumer; empty if it reads everything.
                    additionalProperties: {type: string}
                  lag:
                    type: object
                    description: For each consumer, the unread messages that remain and are gone.
                    additionalProperties:
                      type: object
                      properties: {behind: {type: integer}, expired: {type: integer}}
        default: *error
  /v1/groups/{name}/set-retention:
    post:
      operationId: setRetention
      summary: Change the given limits of a durable group, and remove what exceeds them
      x-right: admin
      parameters:
        - *group
        - *groupToken
        - {name: max_age, in: query, description: Such as 7d or 0., schema: {type: string}}
        - {name: max_size, in: query, description: Such as 2GiB or 0., schema: {type: string}}
        - *keepLast
      responses:
        "200":
          description: The limits now in force.
          content:
            application/json:
              schema:
                type: object
                properties:
                  max_age_ms: {type: integer}
                  max_size: {type: integer}
                  keep_last: {type: boolean}
        default: *error
  /v1/groups/{name}/purge:
    post:
      operationId: purgeGroup
      summary: Remove messages of a durable group, and keep its consumers
      x-right: admin
      parameters:
        - *group
        - *groupToken
        - name: before
          in: query
          description: A position, an ISO 8601 time, or an age such as `15min`. Omit it for all.
          schema: {type: string}
      responses:
        "200":
          description: The number of messages removed, and the positions that remain.
          content:
            application/json:
              schema:
                type: object
                properties:
                  removed: {type: integer}
                  first: {type: integer}
                  last: {type: integer}
        default: *error
  /v1/groups/{name}/commit:
    post:
      operationId: commitPosition
      summary: Store the EPOCH-POSITION of the last message that a consumer has processed
      x-right: work
      parameters:
        - *group
        - *groupToken
        - &consumer {name: consumer, in: query, required: true, schema: {type: string}}
        - {name: position, in: query, required: true, schema: {type: string}}
      responses: &stored
        "200": {description: Stored., content: {application/json: {schema: {type: object}}}}
        default: *error
  /v1/groups/{name}/forget:
    post:
      operationId: forgetConsumer
      summary: Remove a consumer of a durable group
      x-right: admin
      parameters: [*group, *groupToken, *consumer]
      responses: *stored
  /v1/bridges:
    get:
      operationId: listBridges
      summary: List the bridges between groups and queues or topics
      x-right: inspect
      responses:
        "200":
          description: The bridges.
          content:
            application/json:
              schema:
                type: object
                properties:
                  bridges: {type: array, items: &bridge {$ref: "#/components/schemas/Bridge"}}
        default: *error
  /v1/groups/{name}/add-bridge:
    post:
      operationId: addBridge
      summary: Feed a queue or topic from a group, or a group from a queue
      description: >-
        The caller must be allowed to join the group, or with `to_group` to publish to it. A bridge
        that would close a loop gets status 409.
      x-right: admin
      parameters:
        - *group
        - *groupToken
        - &bridgeQueue
          name: queue
          in: query
          required: true
          description: A queue's name or URL, `topic:NAME`, or a topic's ARN.
          schema: {type: string}
        - &bridgeDirection
          name: direction
          in: query
          description: With `to_group`, the queue feeds the group.
          schema: {type: string, enum: [to_queue, to_group]}
        - name: from
          in: query
          description: Where a new bridge starts in a durable group, as for a subscription.
          schema: {type: string}
        - {name: filter, in: query, description: Stored names to take., schema: {type: string}}
        - name: by_key
          in: query
          description: A message's key is its message group.
          schema: {type: boolean}
      responses:
        "200": {description: The bridge., content: {application/json: {schema: *bridge}}}
        default: *error
  /v1/groups/{name}/remove-bridge:
    post:
      operationId: removeBridge
      summary: Remove a bridge, and keep the messages in its queue
      x-right: admin
      parameters:
        - *group
        - *groupToken
        - *bridgeQueue
        - *bridgeDirection
        - *bridgeFilter
        - name: force
          in: query
          description: Discard the messages that cannot be stored first.
          schema: {type: boolean}
      responses: *stored
  /v1/ws:
    get:
      operationId: openWebSocket
      summary: Open a WebSocket
      description: >-
        Any valid token may connect. Each command needs its own right. A browser can give its token
        by offering the subprotocols `canopy` and `bearer.TOKEN`, with TOKEN in unpadded Base64url.
      security: *streamSecurity
      responses:
        "101": {description: The connection follows the protocol in docs/reference/clients.md.}
        default: *error
  /v1/control:
    get:
      operationId: openControlSocket
      summary: Open a WebSocket for `canopy --server`
      description: Any valid token may connect. Each request needs its own right.
      security: *streamSecurity
      responses:
        "101": {description: Binary messages carry the frames of proto/control.proto.}
        default: *error
  /v1/status:
    get:
      operationId: getStatus
      summary: Describe this daemon and the caller's rights
      x-right: inspect
      parameters:
        - {name: details, in: query, schema: {type: boolean},
           description: "Adds the ring's state, the counters and the problems."}
      responses:
        "200":
          description: The status.
          content:
            application/json:
              schema:
                anyOf:
                  - $ref: "#/components/schemas/Status"
                  - $ref: "#/components/schemas/StatusDetails"
        default: *error
  /v1/health:
    get:
      operationId: getHealth
      summary: Read this daemon's standing assessment
      x-right: inspect
      responses: &assessed
        "200":
          description: The findings, worst first.
          content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}
        default: *error
  /v1/doctor:
    get:
      operationId: runDoctor
      summary: Check peers and storage now, and read the assessment
      x-right: inspect
      responses: *assessed
  /v1/forget-peer:
    post:
      operationId: forgetPeer
      summary: Stop reporting a failed neighbour that is dead for good
      x-right: admin
      parameters: [{name: name, in: query, required: true, schema: {type: string}}]
      responses:
        "200":
          description: The peer's name.
          content:
            application/json: {schema: {type: object, properties: {forgotten: {type: string}}}}
        default: *error
  /v1/ring:
    get:
      operationId: getRing
      summary: List all peers
      x-right: inspect
      parameters:
        - {name: probe, in: query, description: Check each peer's health., schema: {type: boolean}}
      responses:
        "200":
          description: The peers in id order.
          content: {application/json: {schema: {$ref: "#/components/schemas/Ring"}}}
        default: *error
  /v1/route:
    get:
      operationId: getRoute
      summary: Trace the route from this daemon to a key
      x-right: inspect
      parameters:
        - {name: key, in: query, required: true, schema: {type: string},
           description: 1 to 40 hexadecimal digits.}
      responses:
        "200":
          description: The route.
          content:
            application/json:
              schema:
                type: object
                properties:
                  key: {type: string, description: All 40 digits.}
                  hops:
                    type: array
                    description: The peers up to the key's root. Empty if this daemon is the root.
                    items: {$ref: "#/components/schemas/Peer"}
        default: *error
  /v1/groups:
    get:
      operationId: listGroups
      summary: List the groups whose tree includes this daemon, or all created groups
      x-right: inspect
      parameters:
        - {name: prefix, in: query, schema: {type: string}}
        - {name: limit, in: query, description: Not with `all`.,
           schema: {type: integer, minimum: 1, maximum: 1000000, default: 1000}}
        - {name: all, in: query, schema: {type: boolean},
           description: Lists the cluster's created groups and stored logs.}
        - {name: joined, in: query, schema: {type: boolean},
           description: "With `all`, adds the groups that are joined but were never created."}
        - {name: after, in: query, schema: {type: string},
           description: "With `all`, the `next` of the previous page."}
        - *groupToken
      responses:
        "200":
          description: The first `limit` groups by name; with `all`, a page of up to 1,000.
          content:
            application/json:
              schema:
                anyOf:
                  - $ref: "#/components/schemas/Groups"
                  - $ref: "#/components/schemas/AllGroups"
        default: *error
  /v1/peers:
    get:
      operationId: listPeers
      summary: Ask every peer for its version and resource use
      x-right: inspect
      responses:
        "200":
          description: Up to 1,024 peers by name.
          content: {application/json: {schema: {$ref: "#/components/schemas/Peers"}}}
        default: *error
  /v1/top:
    get:
      operationId: getTop
      summary: Measure the cluster's busiest names, and find its slow subscribers
      description: >-
        It takes a little longer than the window. A token whose right has a pattern gets only the
        matching names, and no totals. A group is left out if its access list does not let the
        client inspect it.
      x-right: inspect
      parameters:
        - *groupToken
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 100, default: 10}}
        - name: window_ms
          in: query
          schema: {type: integer, minimum: 1000, maximum: 20000, default: 1000}
        - {name: pattern, in: query, description: Of the names., schema: {type: string}}
      responses:
        "200":
          description: The busiest names first, and the worst of at most 100 subscribers first.
          content:
            application/json:
              schema:
                type: object
                required: [names, slow, peers, complete, missing, reasons]
                properties:
                  names:
                    type: array
                    items:
                      type: object
                      properties:
                        group: {type: string}
                        messages_per_s: {type: number}
                        bytes_per_s: {type: number}
                        publishers: {type: integer, description: Daemons.}
                        publisher_names: {type: array, maxItems: 8, items: {type: string}}
                        subscribers: {type: integer, description: Daemons.}
                        subscriber_names: {type: array, maxItems: 8, items: {type: string}}
                  slow:
                    type: array
                    items:
                      type: object
                      properties:
                        group: {type: string}
                        peer: {type: string}
                        subscriber: {type: string}
                        state: {type: string, enum: [behind, limiting, lagging, losing]}
                        lost: {type: integer, description: During the window. 0 if unknown.}
                  messages_per_s: {type: number}
                  bytes_per_s: {type: number}
                  peers: {type: integer}
                  complete: {type: boolean}
                  missing: {type: array, items: {type: string}}
                  reasons: {type: object, additionalProperties: {type: string}}
        default: *error
  /v1/rates:
    get:
      operationId: getRates
      summary: Read the running totals of the busiest queues and topics
      x-right: inspect
      responses:
        "200":
          description: Up to 1,000 of each. A total restarts when its queue or topic moves.
          content: {application/json: {schema: {$ref: "#/components/schemas/Rates"}}}
        default: *error
  /v1/clients:
    get:
      operationId: listClients
      summary: List the clients that are connected to this daemon
      x-right: inspect
      responses:
        "200":
          description: The oldest 1,000 NATS clients, and then the oldest 1,000 others.
          content: {application/json: {schema: {$ref: "#/components/schemas/Clients"}}}
        default: *error
  /v1/transfers:
    get:
      operationId: listTransfers
      summary: List the file transfers of this daemon's commands
      x-right: inspect
      responses:
        "200":
          description: The 256 most recently reported, each also with its `group` and `idle_ms`.
          content:
            application/json:
              schema:
                type: object
                properties:
                  transfers:
                    type: array
                    items: &transfer
                      type: object
                      required: [id]
                      properties:
                        id: {type: string}
                        instance: {type: string, description: Identifies the command.}
                        role: {type: string, enum: [send, receive]}
                        state: {type: string, enum: [waiting, running, complete, failed]}
                        label: {type: string}
                        sender: {type: string}
                        problem: {type: string}
                        files: {type: integer}
                        bytes: {type: integer}
                        done_bytes: {type: integer}
                        moved_bytes: {type: integer}
                        receivers: {type: integer}
                        receivers_complete: {type: integer}
        default: *error
  /v1/groups/{name}/report-transfer:
    post:
      operationId: reportTransfer
      summary: Record the progress of `canopy file`; the name is GROUP._files.status
      x-right: publish
      parameters: [*group, {name: transfer, in: query, explode: true, schema: *transfer}]
      responses: *stored
  /v1/groups/{name}/restriction:
    get:
      operationId: getRestriction
      summary: Tell whether a group is created, and whether its access list restricts publishing
      x-right: watch
      parameters: [*group]
      responses:
        "200":
          description: What `canopy file receive` checks before it accepts a transfer.
          content:
            application/json:
              schema:
                type: object
                properties:
                  created: {type: boolean}
                  restricted: {type: boolean}
        default: *error
  /v1/groups/{name}/tree:
    get:
      operationId: getTree
      summary: Read a group's tree and the paths of its data
      x-right: inspect
      parameters: [*group, *groupToken]
      responses:
        "200":
          description: The root, then the other nodes level by level.
          content: {application/json: {schema: {$ref: "#/components/schemas/Tree"}}}
        default: *error
  /v1/groups/{name}/path:
    get:
      operationId: getPath
      summary: Show which way this daemon would send a message with this name
      x-right: inspect
      parameters: [*group, *groupToken]
      responses:
        "200":
          description: The name needs no group. Each list has at most 100 entries.
          content:
            application/json:
              schema:
                type: object
                required: [path, routes, routed_patterns, tree_patterns, queue_groups, logs]
                properties:
                  path: {type: string, enum: [tree, tree_and_matches, matches]}
                  path_text: {type: string}
                  routes:
                    type: string
                    description: >-
                      As in a tree, `no_group` if nobody has joined the name itself, or `unknown` if
                      only the group's root can tell.
                  routes_text: {type: string}
                  routed_patterns: {type: array, items: {type: string}}
                  tree_patterns: {type: array, items: {type: string}}
                  queue_groups: {type: array, items: {type: string}}
                  logs: {type: array, items: {type: string}}
        default: *error
  /v1/queues:
    get:
      operationId: listQueues
      summary: List the queues of all accounts and regions
      x-right: inspect
      parameters: [{name: prefix, in: query, description: Of the names., schema: {type: string}}]
      responses:
        "200":
          description: Up to 1,000 queues.
          content: {application/json: {schema: {$ref: "#/components/schemas/Queues"}}}
        default: *error
  /v1/placement:
    get:
      operationId: getPlacement
      summary: Show the pool, partition and owner of each shard of a queue
      x-right: inspect
      parameters:
        - {name: queue, in: query, required: true, description: Name or URL, schema: {type: string}}
      responses:
        "200": {description: The places., content: {application/json: {schema: {type: object}}}}
        default: *error
  /v1/storage:
    get:
      operationId: getStorage
      summary: List the pools, partitions and pinned accounts
      x-right: inspect
      responses:
        "200": {description: The lists., content: {application/json: {schema: {type: object}}}}
        default: *error
  /v1/storage/{name}:
    post:
      operationId: changeStorage
      summary: Start a storage command, or ask for its progress
      description: >
        A command returns the number of its job. Pass that to the command `job` until `finished`
        is true or the job's error is returned. Only `attach` and `forget-empty` return their
        results directly.
      x-right: admin
      parameters:
        - name: name
          in: path
          required: true
          schema:
            type: string
            enum: [attach, add, weight, zone, pin, unpin, drain, rm, rebuild, migrate, job,
                   forget, forget-empty]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                pool: {type: string}
                url: {type: string}
                weight: {type: integer}
                partitions: {type: integer}
                allow_unreplicated: {type: boolean}
                delete_duplicates: {type: boolean}
                zone: {type: string}
                account: {type: string}
                queue: {type: string}
                job: {type: integer}
      responses:
        "200": {description: The job., content: {application/json: {schema: {type: object}}}}
        default: *error
  /v1/gateway/{name}:
    post:
      operationId: callGateway
      summary: Perform a queue or topic action as the owner, as the console does
      description: The action's parameters, result and errors have AWS's JSON form.
      x-right: admin
      parameters:
        - name: name
          in: path
          required: true
          schema:
            type: string
            enum: [CreateQueue, DeleteQueue, GetQueueAttributes, SetQueueAttributes, PeekMessage,
                   ReceiveMessage, ChangeMessageVisibility, DeleteMessage,
                   SendMessage, PurgeQueue, StartMessageMoveTask, ListMessageMoveTasks,
                   SNS.CreateTopic, SNS.DeleteTopic, SNS.ListTopics, SNS.GetTopicAttributes,
                   SNS.SetTopicAttributes, SNS.GetTopicStats, SNS.Publish, SNS.Subscribe,
                   SNS.Unsubscribe, SNS.ListSubscriptionsByTopic, SNS.GetSubscriptionAttributes,
                   SNS.SetSubscriptionAttributes]
        - {name: account, in: query, schema: {type: string}}
        - {name: region, in: query, schema: {type: string}}
        - *groupToken
      requestBody: {content: {application/json: {schema: {type: object}}}}
      responses:
        "200": {description: The result., content: {application/json: {schema: {type: object}}}}
        default: *error
  /healthz:
    get:
      operationId: getHealth
      summary: Check that the daemon is running
      security: []
      responses: {"200": {description: The daemon is running.}}
  /readyz:
    get:
      operationId: getReadiness
      summary: Check that the daemon is ready for clients
      security: []
      parameters:
        - name: seeds
          in: query
          description: With majority, most seeds must have been in its ring since it started.
          schema: {type: string, enum: [any, majority]}
        - name: ring
          in: query
          description: With majority, it must have met a majority, and not be in a minority now.
          schema: {type: string, enum: [any, majority]}
      responses:
        "200": {description: The daemon is in the ring and its queue store works.}
        "503": {description: It is not ready. The JSON field `reason` says why.}
  /metrics:
    get:
      operationId: getMetrics
      summary: Read the daemon's metrics
      description: >-
        Beyond loopback, this needs a token with the right `inspect`, unless the daemon has
        `--trusted-network` or `--http-allow-anonymous`. It answers 401 or 403 otherwise.
      security: [{}, {bearer: []}]
      responses: {"200": {description: Metrics in the Prometheus text format.}}
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer}
    query: {type: apiKey, in: query, name: access_token}
  parameters:
    Group: {name: name, in: path, required: true, description: NAME or NAME@CREATOR.,
            schema: {type: string}}
    GroupToken: {name: Canopy-Group-Token, in: header, schema: {type: string},
                 description: A token from the group's access list.}
  responses:
    Error:
      description: The request failed.
      content:
        application/json:
          schema:
            type: object
            properties:
              error: {type: string, description: A stable code such as `no_such_group`.}
              cause: {type: string, description: Tells apart the situations that share a code.}
              mode: {type: string, description: "With `mode_conflict` from `create`, the group's."}
              message: {type: string}
  schemas:
    Content:
      type: object
      description: Bytes that are not UTF-8 use the field with the suffix `_base64`.
      properties:
        payload: {type: string}
        payload_base64: {type: string, format: byte}
        headers:
          oneOf:
            - {type: object, additionalProperties: {type: string}, description: Requests only.}
            - type: array
              maxItems: 64
              items:
                type: object
                properties:
                  key: {type: string}
                  key_base64: {type: string, format: byte}
                  value: {type: string}
                  value_base64: {type: string, format: byte}
    Receipt:
      type: object
      properties:
        id: {type: string}
        epoch: &long {type: integer, format: int64}
        position: *long
        members_reached: {type: integer}
        complete: {type: boolean, description: All members confirmed the message.}
        member: {type: string, description: The peer that took a `to=one` message.}
        discarded: {type: boolean}
        duplicate: {type: boolean, description: The log already had a message with this id.}
        stored_in: {type: string, description: The durable group whose subjects match the name.}
        no_subscribers: {type: boolean, description: The group exists but had no subscribers.}
        out_of_reach:
          type: boolean
          description: Nobody has the message yet, and it is kept for peers that are missing.
    Replies:
      type: object
      properties:
        replies:
          type: array
          items: {allOf: [*content, {properties: {peer: {type: string}, status: *long}}]}
        dropped: {type: integer}
        members: {type: integer}
        complete: {type: boolean}
    Event:
      allOf:
        - *content
        - required: [event]
          properties:
            event:
              type: string
              enum: [message, lost, gap, presence, no_last, subscribed, skipped, ended, caught_up,
                     reset, behind, log_unreachable, no_majority]
            group: {type: string}
            id: {type: string}
            epoch: *long
            position: *long
            stored_at_ms: {type: integer, format: int64, description: Unix time; set in a replay.}
            removed: {type: boolean, description: The message removes its name.}
            count: {type: integer, description: Messages lost; 0 if the number is unknown.}
            cause: {type: string}
            complete: {type: boolean, description: "In `ended`: `until` or `until_end` is reached."}
            after: {type: string, description: "With it, the EPOCH-POSITION of that end."}
    Peer:
      type: object
      properties:
        name: {type: string}
        id: {type: string}
        zone: {type: string}
        incarnation: {type: integer, format: int64, description: Grows when the peer restarts.}
        addresses: {type: array, items: {type: string}}
    Status:
      allOf:
        - &peer {$ref: "#/components/schemas/Peer"}
        - properties:
            version: {type: string}
            cluster: {type: string}
            state: {type: string}
            problem: {type: string, description: Empty if the daemon is ready.}
            uptime_ms: *long
            links: {type: integer}
            groups: {type: integer}
            subscriptions: {type: integer}
            rights:
              type: array
              items: {type: string, enum: [inspect, work, publish, admin]}
            gateway:
              type: object
              properties: {url: {type: string}, account: {type: string}, region: {type: string}}
    StatusDetails:
      description: The status with `details`. Its findings are only the warnings and errors.
      allOf:
        - $ref: "#/components/schemas/Status"
        - $ref: "#/components/schemas/Health"
        - properties:
            cluster_uuid: {type: string, description: Empty until it has founded or joined one.}
            founded: {type: boolean, description: It has founded the cluster since its start.}
            digit_bits: {type: integer}
            leaf_set_size: {type: integer}
            leaves: {type: array, items: *peer, description: Clockwise from this daemon.}
            table_entries: {type: integer, description: Of its routing table.}
            neighbors: {type: integer}
            missing_neighbors:
              type: integer
              description: Those that have failed, and were neither replaced nor forgotten.
            in_minority: {type: boolean, description: More neighbours are missing than present.}
            rights_may_be_stale:
              type: boolean
              description: It is in a minority, or has not met a majority since its start.
            stale_for_ms: {type: integer, format: int64, description: How long that has been so.}
            counters:
              type: object
              description: Diagnostics, whose names may change.
              additionalProperties: *long
    Ring:
      type: object
      properties:
        complete: {type: boolean}
        peers:
          type: array
          items:
            allOf:
              - *peer
              - properties:
                  health: {type: string, enum: [ok, one-way, unreachable, unknown]}
                  round_trip_us: {type: integer}
                  hops: {type: integer}
        gone:
          type: array
          description: Up to 64 former neighbours of this peer.
          items:
            allOf:
              - *peer
              - properties:
                  reason: {type: string, enum: [left, failed]}
                  since_ms: {type: integer, description: How long ago it went.}
    Health:
      type: object
      required: [ready, findings]
      properties:
        ready: {type: boolean, description: Whether /readyz succeeds.}
        findings:
          type: array
          items:
            type: object
            properties:
              check: {type: string}
              severity: {type: string, enum: [ok, warning, error]}
              message: {type: string}
              remedy: {type: string}
    Bridge:
      type: object
      description: "`canopy bridge list --help` explains the counters."
      properties:
        group: {type: string}
        queue: {type: string, description: "The queue's name, or `topic:NAME`."}
        url: {type: string, description: The queue's URL or the topic's ARN.}
        direction: {type: string, enum: [to_queue, to_group]}
        existed: {type: boolean, description: Present if `add-bridge` has changed nothing.}
        filter: {type: string}
        joined: {type: boolean}
        problem: {type: string, description: Empty if it works.}
        by_key: {type: boolean}
        backlog: *long
        sent: *long
        duplicates: *long
        late: *long
        unseen: *long
        lost: *long
        refused: *long
        encoded: *long
        headers_left_out: *long
    Clients:
      type: object
      required: [clients, complete]
      properties:
        nats: {type: string, description: The address of --nats. Absent without that option.}
        complete: {type: boolean}
        clients:
          type: array
          items:
            type: object
            properties:
              id: {type: integer}
              protocol: {type: string, enum: [nats, control, events, websocket]}
              address: {type: string, description: Empty for the local control socket.}
              token_fingerprint:
                type: string
                description: The first 8 hex digits of its token's SHA-256. Empty without a token.
              name: {type: string}
              language: {type: string, description: NATS only.}
              version: {type: string, description: NATS only.}
              groups:
                type: array
                description: Up to 8 of its subscriptions.
                items: {type: string}
              connected_ms: {type: integer}
              subscriptions: {type: integer}
              published: {type: integer}
              delivered: {type: integer}
              unread: {type: integer, description: The messages that wait for the client.}
              unsent_bytes: {type: integer}
    Groups:
      type: object
      properties:
        complete: {type: boolean}
        groups:
          type: array
          items:
            type: object
            properties:
              group: {type: string}
              id: {type: string}
              mode: &mode {type: string, enum: [best-effort, ordered, durable]}
              root: {type: boolean}
              member: {type: boolean}
              attached: {type: boolean}
              parent:
                allOf: [*peer]
                nullable: true
                description: This daemon's parent in the tree.
              depth: {type: integer, description: The number of peers above this daemon.}
              children: {type: integer}
              subscriptions: {type: integer}
    AllGroups:
      type: object
      properties:
        complete: {type: boolean, description: Nothing is missing and no page follows.}
        next: {type: string, description: Present if another page follows.}
        page_complete: {type: boolean, description: "With `next`: nothing is missing in this page."}
        missing: &missingPeers {type: array, items: {type: string}, description: Names of peers.}
        reasons: &missingReasons
          type: object
          additionalProperties:
            {type: string, enum: [no_answer, storage_failed, not_in_ring]}
        groups:
          type: array
          items:
            type: object
            properties:
              group: {type: string}
              mode: *mode
              root: {type: string, description: The name of a peer.}
              problem: {type: string, enum: [log_unavailable, orphaned]}
              place: {type: string, description: The pool of a durable group's log.}
              gateway: {type: string, description: The peer that serves the log.}
              max_age_ms: {type: integer}
              max_size: {type: integer}
              keep_last: {type: boolean}
              restricted: {type: boolean, description: The caller may not see the fields below.}
              bytes: {type: integer}
              first: {type: integer}
              last: {type: integer}
              consumers:
                type: object
                additionalProperties:
                  type: object
                  properties: {behind: {type: integer}, expired: {type: integer}}
    Peers:
      type: object
      properties:
        complete: {type: boolean}
        missing: *missingPeers
        reasons: *missingReasons
        peers:
          type: array
          items:
            type: object
            properties:
              name: {type: string}
              id: {type: string}
              version: {type: string}
              uptime_ms: {type: integer}
              memory_bytes: {type: integer}
              cpu_seconds: {type: number}
              open_files: {type: integer}
              gateway: {type: string, description: Its URL. Absent without a gateway.}
    Rates:
      type: object
      properties:
        complete: {type: boolean}
        queues:
          type: array
          description: Those that this gateway serves or shares.
          items:
            type: object
            properties:
              name: {type: string}
              account: {type: string}
              region: {type: string}
              sent: {type: integer}
              received: {type: integer}
              deleted: {type: integer}
        topics:
          type: array
          description: Those in the partitions that this gateway owns.
          items:
            type: object
            additionalProperties: {type: integer}
            properties:
              name: {type: string}
              account: {type: string}
              region: {type: string}
              published: {type: integer}
              delivered: {type: integer}
              dropped: {type: integer}
              filtered: {type: integer}
              retried: {type: integer}
    Tree:
      type: object
      properties:
        group: {type: string}
        group_id: {type: string}
        mode: *mode
        stripes:
          type: integer
          description: The stripes of a busy group's relay plan, or 0 if the data follows the tree.
        routes:
          type: string
          enum: [direct, sole_publisher, none, created, disabled,
                 too_many_members]
        sole_publisher: {type: string, description: The name of that peer. Empty without one.}
        routes_text: {type: string, description: Explains `routes`.}
        complete: {type: boolean}
        nodes:
          type: array
          items:
            allOf:
              - *peer
              - properties:
                  parent: {type: integer, nullable: true, description: An index into `nodes`.}
                  member: {type: boolean}
                  answered: {type: boolean}
                  denied: {type: boolean, description: Its access list forbids it to answer.}
                  routed: {type: boolean, description: Publishers send straight to it.}
                  messages: {type: integer, format: int64, description: The latest message number.}
                  round_trip_us: {type: integer}
                  slow_consumers:
                    type: array
                    items: {properties: {name: {type: string}, lagging: {type: boolean}}}
                  sources:
                    type: array
                    description: >-
                      For each stripe, the peer that sends it to this one. Empty for the root, for a
                      peer that did not answer, and for one that gets everything from its `parent`.
                    items:
                      type: integer
                      nullable: true
                      description: An index into `nodes`, or null if the source is unknown.
                  copies:
                    type: number
                    description: The copies of the stream that it sends to peers that answered.
    Queues:
      type: object
      properties:
        complete: {type: boolean}
        queues:
          type: array
          items:
            type: object
            properties:
              name: {type: string}
              account: {type: string}
              region: {type: string}
              arn: {type: string}
              visible: *long
              in_flight: *long
              delayed: *long
              oldest_age_ms: *long
              dead_letter_arn: {type: string, description: Empty without a redrive policy.}
