# A budget for "msgpath gate --budget THIS-FILE TRACE", written by "msgpath gate init".
#
# traced holds the work per message as it is now, and fails when its steady count or its bytes
# rise. To allow more, raise count, steady and bytes, or replace it with max: a count that may be
# exceeded by 0.1. When the code gets better, "msgpath gate ratchet" lowers the limits.
# Give a limit a name and a reason: both are printed when it fails.
#
# Allocations and system calls vary with scheduling, so choose their max yourself. Their metrics
# are heap allocations/msg, heap-allocated bytes/msg, read syscalls/msg and write syscalls/msg.

format: trace-4

settings:
  smallest buffer: 64 B

limits:
  - scenario: handwritten
    path: Handle
    metric: decodes/msg
    traced: {count: 2, steady: 2, bytes: 1980, size: 1000, handwritten: 1, delegated: 1}
  - scenario: handwritten
    path: Handle
    metric: hashes/msg
    max: 0
  - scenario: handwritten
    path: Handle
    metric: encodes/msg
    traced: {count: 1, steady: 1, bytes: 1000, size: 1000, handwritten: 1}
  - scenario: handwritten
    path: Handle
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 1000, stacks: 0}
  - scenario: handwritten
    path: Handle
    metric: signatures/msg
    max: 0
  - scenario: handwritten
    path: Handle
    metric: signature checks/msg
    max: 0
  - scenario: handwritten
    path: Handle
    metric: compressions/msg
    max: 0
  - scenario: handwritten
    path: Handle
    metric: decompressions/msg
    max: 0
