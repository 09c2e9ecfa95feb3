# A budget for "msgpath gate --budget THIS-FILE RUN", written by "msgpath gate init".
#
# Counts are exact: one event more for each message fails. When the code gets better,
# "msgpath gate ratchet" lowers the limits. Allocations vary, so they get a margin of 10 %.
# Give a limit a name and a reason: both are printed when it fails.
#
# To look closer, add node: receiver or site: relay.validator. To allow no rise since an
# earlier run, whatever the figures are, add this and give that run as --base:
#
#  - metric: [decodes/msg, hashes/msg]
#    change: 0%

format: go-test

limits:
  - scenario: Handshake
    metric: decodes/msg
    max: 0.0000111
  - scenario: Handshake
    metric: hashes/msg
    max: 0.3333
  - scenario: Handshake
    metric: encodes/msg
    max: 0.01235
  - scenario: Handshake
    metric: copies/msg
    max: 1
