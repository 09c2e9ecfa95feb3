# A budget for "msgpath gate --budget THIS-FILE TRACE", written by "msgpath gate init".
#
# traced holds the work per message as it is now, and fails when its steady count or its bytes
# rise. To allow more, raise count, steady and bytes, or replace it with max: a count that may be
# exceeded by 0.1. When the code gets better, "msgpath gate ratchet" lowers the limits.
# Give a limit a name and a reason: both are printed when it fails.
#
# Allocations and system calls vary with scheduling, so choose their max yourself. Their metrics
# are heap allocations/msg, heap-allocated bytes/msg, read syscalls/msg and write syscalls/msg.

format: trace-3

settings:
  smallest buffer: 64 B

limits:
  - scenario: inbox
    path: Receive
    metric: decodes/msg
    traced: {count: 2, steady: 2, bytes: 4042, size: 2021}
  - scenario: inbox
    path: Receive
    metric: hashes/msg
    traced: {count: 1, steady: 1, bytes: 2021, size: 2021}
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
