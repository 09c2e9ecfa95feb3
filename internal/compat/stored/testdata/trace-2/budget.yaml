# A budget for "msgpath gate --budget THIS-FILE TRACE", written by "msgpath gate init".
#
# max fails when a count per message exceeds it by more than 0.1. traced is for counts that depend
# on buffer growth or scheduling: it fails when the steady count or the bytes rise. size lets both
# allow for larger messages. When the code gets better, "msgpath gate ratchet" lowers the limits.
# Give a limit a name and a reason: both are printed when it fails.

settings:
  smallest buffer: 64 B

limits:
  - scenario: inbox
    path: Receive
    metric: decodes/msg
    max: 2
    size: 2021
  - scenario: inbox
    path: Receive
    metric: hashes/msg
    max: 1
    size: 2021
  - scenario: inbox
    path: Receive
    metric: encodes/msg
    max: 0
  - scenario: inbox
    path: Receive
    metric: copies/msg
    traced: {count: 12, steady: 0, bytes: 8042, size: 2021, stacks: 5}
  - scenario: inbox
    path: Receive
    metric: signatures/msg
    max: 0
  - scenario: inbox
    path: Receive
    metric: signature checks/msg
    max: 0
  - scenario: inbox
    path: Receive
    metric: compressions/msg
    max: 0
  - scenario: inbox
    path: Receive
    metric: decompressions/msg
    max: 0
