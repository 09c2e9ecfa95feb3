# The exact counts of every path, node and call site; "*" is every other site.
version: 1

tables:
  - name: micro baseline, all
    scenario: micro
    path: baseline
    node: all
    reason: validator and handler each decode, archive and sync set each hash
    owner: relay
    metrics: [decodes/msg, hashes/msg, id-hashes/msg, encodes/msg, copies/msg]
    sites:
      relay.validator:      [1, 0, 0, 0, 1]
      relay.handler:        [1, 0, 0, 0, 1]
      archive.archive:      [0, 1, 0, 0, 0]
      storesync.storesync:  [0, 1, 0, 0, 0]
      "*":                  [0, 0, 0, 0, 0]

  - name: micro envelope, all
    scenario: micro
    path: envelope
    node: all
    reason: the validator decodes, the handler decodes and hashes once for its dispatch
    owner: relay
    metrics: [decodes/msg, hashes/msg, id-hashes/msg, encodes/msg, copies/msg]
    sites:
      relay.validator:      [1, 0, 0, 0, 1]
      relay.handler:        [1, 0, 0, 0, 1]
      relay.envelope:       [0, 1, 0, 0, 0]
      "*":                  [0, 0, 0, 0, 0]

  - name: micro zerocopy, all
    scenario: micro
    path: zerocopy
    node: all
    reason: one decode and one hash for the whole node, and no copy
    owner: relay
    metrics: [decodes/msg, hashes/msg, id-hashes/msg, encodes/msg, copies/msg]
    sites:
      relay.validator:      [1, 0, 0, 0, 0]
      relay.envelope:       [0, 1, 0, 0, 0]
      "*":                  [0, 0, 0, 0, 0]

  - name: macro baseline, publisher
    scenario: macro
    path: baseline
    node: publisher
    reason: on_send and the handler each decode, Publish and on_send each hash
    owner: relay
    metrics: [decodes/msg, hashes/msg, id-hashes/msg, encodes/msg, copies/msg]
    sites:
      relay.publish:        [0, 1, 0, 1, 0]
      relay.gossip_id:      [0, 0, 1, 0, 0]
      relay.on_send:        [1, 1, 0, 0, 1]
      relay.handler:        [1, 0, 0, 0, 1]
      "*":                  [0, 0, 0, 0, 0]

  - name: macro baseline, receiver
    scenario: macro
    path: baseline
    node: receiver
    reason: on_recv, validator, on_validated and handler each decode; on_validated, archive and sync set each hash
    owner: relay
    metrics: [decodes/msg, hashes/msg, id-hashes/msg, encodes/msg, copies/msg]
    sites:
      relay.gossip_id:      [0, 0, 1, 0, 0]
      relay.on_recv:        [1, 0, 0, 0, 1]
      relay.validator:      [1, 0, 0, 0, 1]
      relay.on_validated:   [1, 1, 0, 0, 1]
      relay.handler:        [1, 0, 0, 0, 1]
      archive.archive:      [0, 1, 0, 0, 0]
      storesync.storesync:  [0, 1, 0, 0, 0]
      "*":                  [0, 0, 0, 0, 0]

  - name: macro envelope, publisher
    scenario: macro
    path: envelope
    node: publisher
    reason: Publish hashes, and the handler decodes and hashes once for its dispatch
    owner: relay
    metrics: [decodes/msg, hashes/msg, id-hashes/msg, encodes/msg, copies/msg]
    sites:
      relay.publish:        [0, 1, 0, 1, 0]
      relay.gossip_id:      [0, 0, 1, 0, 0]
      relay.handler:        [1, 0, 0, 0, 1]
      relay.envelope:       [0, 1, 0, 0, 0]
      "*":                  [0, 0, 0, 0, 0]

  - name: macro envelope, receiver
    scenario: macro
    path: envelope
    node: receiver
    reason: the validator decodes, the handler decodes and hashes once for its dispatch
    owner: relay
    metrics: [decodes/msg, hashes/msg, id-hashes/msg, encodes/msg, copies/msg]
    sites:
      relay.gossip_id:      [0, 0, 1, 0, 0]
      relay.validator:      [1, 0, 0, 0, 1]
      relay.handler:        [1, 0, 0, 0, 1]
      relay.envelope:       [0, 1, 0, 0, 0]
      "*":                  [0, 0, 0, 0, 0]

  - name: macro zerocopy, publisher
    scenario: macro
    path: zerocopy
    node: publisher
    reason: one hash for the whole node, which shares the sealed message and neither decodes nor copies
    owner: relay
    metrics: [decodes/msg, hashes/msg, id-hashes/msg, encodes/msg, copies/msg]
    sites:
      relay.publish:        [0, 1, 0, 1, 0]
      relay.gossip_id:      [0, 0, 1, 0, 0]
      "*":                  [0, 0, 0, 0, 0]

  - name: macro zerocopy, receiver
    scenario: macro
    path: zerocopy
    node: receiver
    reason: one decode and one hash for the whole node, and no copy
    owner: relay
    metrics: [decodes/msg, hashes/msg, id-hashes/msg, encodes/msg, copies/msg]
    sites:
      relay.gossip_id:      [0, 0, 1, 0, 0]
      relay.validator:      [1, 0, 0, 0, 0]
      relay.envelope:       [0, 1, 0, 0, 0]
      "*":                  [0, 0, 0, 0, 0]

  - name: macro raw, publisher
    scenario: macro
    path: raw
    node: publisher
    reason: gossipsub alone
    owner: relay
    metrics: [decodes/msg, hashes/msg, id-hashes/msg, encodes/msg, copies/msg]
    sites:
      bench.raw:            [0, 0, 0, 1, 0]
      relay.gossip_id:      [0, 0, 1, 0, 0]
      "*":                  [0, 0, 0, 0, 0]

  - name: macro raw, receiver
    scenario: macro
    path: raw
    node: receiver
    reason: gossipsub alone
    owner: relay
    metrics: [decodes/msg, hashes/msg, id-hashes/msg, encodes/msg, copies/msg]
    sites:
      relay.gossip_id:      [0, 0, 1, 0, 0]
      "*":                  [0, 0, 0, 0, 0]
