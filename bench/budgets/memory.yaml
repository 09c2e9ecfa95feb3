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
  - scenario: micro
    path: baseline
    metric: unexplained bytes/msg
    max: 14 kB
  - scenario: micro
    path: baseline
    metric: allocated bytes/msg
    max: 145 kB
  - scenario: micro
    path: envelope
    metric: unexplained bytes/msg
    max: 13.5 kB
  - scenario: micro
    path: envelope
    metric: allocated bytes/msg
    max: 144.5 kB
  - scenario: micro
    path: zerocopy
    metric: unexplained bytes/msg
    max: 2.8 kB
  - scenario: micro
    path: zerocopy
    metric: allocated bytes/msg
    max: 2.8 kB
  - scenario: macro
    path: baseline
    metric: unexplained bytes/msg
    max: 131 kB
  - scenario: macro
    path: baseline
    metric: allocated bytes/msg
    max: 586 kB
  - scenario: macro
    path: envelope
    metric: unexplained bytes/msg
    max: 112 kB
  - scenario: macro
    path: envelope
    metric: allocated bytes/msg
    max: 372 kB
  - scenario: macro
    path: zerocopy
    metric: unexplained bytes/msg
    max: 96 kB
  - scenario: macro
    path: zerocopy
    metric: allocated bytes/msg
    max: 161 kB
  - scenario: macro
    path: raw
    metric: unexplained bytes/msg
    max: 94 kB
  - scenario: macro
    path: raw
    metric: allocated bytes/msg
    max: 159 kB
