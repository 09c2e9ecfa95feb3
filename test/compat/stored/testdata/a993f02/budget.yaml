# A budget for "msgpath gate --budget THIS-FILE RUN", written by "msgpath gate init".
#
# Counts are exact: one event more for each message fails. When the code gets better,
# "msgpath gate ratchet" lowers the limits. Allocations scatter and have 10 % to spare.
# Give a limit a name and a reason: both are printed when it fails.
#
# To look closer, add node: receiver or site: relay.validator. To allow no rise since an
# earlier run, whatever the figures are, add this and give that run as --base:
#
#  - metric: [decodes/msg, hashes/msg]
#    change: 0%

settings: # allocations are judged only in runs with these
  workload: 'seed 42, profile 10/50/150kB@25/50/25, hash blake3, archive sqlite::memory:'
  messages: '20'
  warm-up: 2 in micro, 2 in macro
  window: '32'
  cold: 'false'

limits:
  - scenario: micro
    path: baseline
    metric: decodes/msg
    max: 2
  - scenario: micro
    path: baseline
    metric: hashes/msg
    max: 2
  - scenario: micro
    path: baseline
    metric: id hashes/msg
    max: 0
  - scenario: micro
    path: baseline
    metric: encodes/msg
    max: 0
  - scenario: micro
    path: baseline
    metric: copies/msg
    max: 2
  - scenario: micro
    path: baseline
    metric: allocated bytes/msg
    max: 163307
  - scenario: micro
    path: baseline
    metric: allocations/msg
    max: 136
  - scenario: micro
    path: envelope
    metric: decodes/msg
    max: 2
  - scenario: micro
    path: envelope
    metric: hashes/msg
    max: 1
  - scenario: micro
    path: envelope
    metric: id hashes/msg
    max: 0
  - scenario: micro
    path: envelope
    metric: encodes/msg
    max: 0
  - scenario: micro
    path: envelope
    metric: copies/msg
    max: 2
  - scenario: micro
    path: envelope
    metric: allocated bytes/msg
    max: 161729
  - scenario: micro
    path: envelope
    metric: allocations/msg
    max: 117
  - scenario: micro
    path: zerocopy
    metric: decodes/msg
    max: 1
  - scenario: micro
    path: zerocopy
    metric: hashes/msg
    max: 1
  - scenario: micro
    path: zerocopy
    metric: id hashes/msg
    max: 0
  - scenario: micro
    path: zerocopy
    metric: encodes/msg
    max: 0
  - scenario: micro
    path: zerocopy
    metric: copies/msg
    max: 0
  - scenario: micro
    path: zerocopy
    metric: allocated bytes/msg
    max: 4205
  - scenario: micro
    path: zerocopy
    metric: allocations/msg
    max: 65
  - scenario: macro
    path: baseline
    metric: decodes/msg
    max: 6
  - scenario: macro
    path: baseline
    metric: hashes/msg
    max: 5
  - scenario: macro
    path: baseline
    metric: id hashes/msg
    max: 2
  - scenario: macro
    path: baseline
    metric: encodes/msg
    max: 1
  - scenario: macro
    path: baseline
    metric: copies/msg
    max: 6
  - scenario: macro
    path: baseline
    metric: allocated bytes/msg
    max: 708274
  - scenario: macro
    path: baseline
    metric: allocations/msg
    max: 419
  - scenario: macro
    path: envelope
    metric: decodes/msg
    max: 3
  - scenario: macro
    path: envelope
    metric: hashes/msg
    max: 3
  - scenario: macro
    path: envelope
    metric: id hashes/msg
    max: 2
  - scenario: macro
    path: envelope
    metric: encodes/msg
    max: 1
  - scenario: macro
    path: envelope
    metric: copies/msg
    max: 3
  - scenario: macro
    path: envelope
    metric: allocated bytes/msg
    max: 484254
  - scenario: macro
    path: envelope
    metric: allocations/msg
    max: 289
  - scenario: macro
    path: zerocopy
    metric: decodes/msg
    max: 1
  - scenario: macro
    path: zerocopy
    metric: hashes/msg
    max: 2
  - scenario: macro
    path: zerocopy
    metric: id hashes/msg
    max: 2
  - scenario: macro
    path: zerocopy
    metric: encodes/msg
    max: 1
  - scenario: macro
    path: zerocopy
    metric: copies/msg
    max: 0
  - scenario: macro
    path: zerocopy
    metric: allocated bytes/msg
    max: 259158
  - scenario: macro
    path: zerocopy
    metric: allocations/msg
    max: 186
  - scenario: macro
    path: raw
    metric: decodes/msg
    max: 0
  - scenario: macro
    path: raw
    metric: hashes/msg
    max: 0
  - scenario: macro
    path: raw
    metric: id hashes/msg
    max: 2
  - scenario: macro
    path: raw
    metric: encodes/msg
    max: 1
  - scenario: macro
    path: raw
    metric: copies/msg
    max: 0
  - scenario: macro
    path: raw
    metric: allocated bytes/msg
    max: 256508
  - scenario: macro
    path: raw
    metric: allocations/msg
    max: 103
