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

limits:
  - scenario: benchmark
    path: messages
    metric: decodes/msg
    max: 2
  - scenario: benchmark
    path: messages
    metric: hashes/msg
    max: 2
  - scenario: benchmark
    path: messages
    metric: encodes/msg
    max: 0
  - scenario: benchmark
    path: messages
    metric: copies/msg
    max: 2
  - scenario: benchmark
    path: messages
    metric: signatures/msg
    max: 0
  - scenario: benchmark
    path: messages
    metric: signature checks/msg
    max: 0
  - scenario: benchmark
    path: messages
    metric: compressions/msg
    max: 0
  - scenario: benchmark
    path: messages
    metric: decompressions/msg
    max: 0
