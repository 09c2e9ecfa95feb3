# Bytes that the process allocates per message, in an instrumented build. Unexplained bytes are
# allocated but not counted as copied or encoded, so an uncounted copy shows there.
#
# The limits are slightly above the figures in docs/baseline.md. The mean payload has 65 kB, so
# one uncounted copy of each message breaks the limit of its path. A copy of only the small
# messages (10 kB, a quarter of them) breaks the limit in micro, and may not in macro.
settings: # the limits apply only to runs with these
  workload: "seed 42, profile 10/50/150kB@25/50/25, hash blake3, archive sqlite::memory:"
  messages: 1000
  window: 32
  cold: "false"

limits:
  - name: &name allocated bytes show no uncounted copy
    reason: &reason a copy lacks its counter; restore one that was deleted, or run msgpath vet ./...
    scenario: micro
    path: baseline
    metric: unexplained bytes/msg
    max: 14 kB
  - name: *name
    reason: *reason
    scenario: micro
    path: baseline
    metric: allocated bytes/msg
    max: 145 kB
  - name: *name
    reason: *reason
    scenario: micro
    path: envelope
    metric: unexplained bytes/msg
    max: 13.5 kB
  - name: *name
    reason: *reason
    scenario: micro
    path: envelope
    metric: allocated bytes/msg
    max: 144.5 kB
  - name: *name
    reason: *reason
    scenario: micro
    path: zerocopy
    metric: unexplained bytes/msg
    max: 2.8 kB
  - name: *name
    reason: *reason
    scenario: micro
    path: zerocopy
    metric: allocated bytes/msg
    max: 2.8 kB
  - name: *name
    reason: *reason
    scenario: macro
    path: baseline
    metric: unexplained bytes/msg
    max: 131 kB
  - name: *name
    reason: *reason
    scenario: macro
    path: baseline
    metric: allocated bytes/msg
    max: 586 kB
  - name: *name
    reason: *reason
    scenario: macro
    path: envelope
    metric: unexplained bytes/msg
    max: 112 kB
  - name: *name
    reason: *reason
    scenario: macro
    path: envelope
    metric: allocated bytes/msg
    max: 372 kB
  - name: *name
    reason: *reason
    scenario: macro
    path: zerocopy
    metric: unexplained bytes/msg
    max: 96 kB
  - name: *name
    reason: *reason
    scenario: macro
    path: zerocopy
    metric: allocated bytes/msg
    max: 161 kB
  - name: *name
    reason: *reason
    scenario: macro
    path: raw
    metric: unexplained bytes/msg
    max: 94 kB
  - name: *name
    reason: *reason
    scenario: macro
    path: raw
    metric: allocated bytes/msg
    max: 159 kB
