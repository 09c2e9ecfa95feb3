# A budget for "msgpath gate --budget THIS-FILE TRACE", written by "msgpath gate init".
#
# traced holds the work per message as it is now, and fails when its steady count or its bytes
# rise. To allow more, raise count, steady and bytes, or replace it with max: a count that may be
# exceeded by 0.1. When the code gets better, "msgpath gate ratchet" lowers the limits.
# Give a limit a name and a reason: both are printed when it fails.
#
# Allocations and system calls vary with scheduling, so choose their max yourself. Their metrics
# are heap allocations/msg, heap-allocated bytes/msg, read syscalls/msg and write syscalls/msg.
#
# Note: not traced: example.org/shapes looks like a codec. To count it, add to the events of
# msgpath-trace.yaml: 'hash=example.org/shapes.(salted).Write'.

format: trace-3

settings:
  smallest buffer: 64 B

limits:
  - scenario: shapes
    path: Shape/stream
    metric: decodes/msg
    max: 0
  - scenario: shapes
    path: Shape/stream
    metric: hashes/msg
    max: 0
  - scenario: shapes
    path: Shape/stream
    metric: encodes/msg
    max: 0
  - scenario: shapes
    path: Shape/stream
    metric: copies/msg
    traced: {count: 1, steady: 0, bytes: 1000, size: 1000, from: copies, stacks: 1}
  - scenario: shapes
    path: Shape/stream
    metric: signatures/msg
    max: 0
  - scenario: shapes
    path: Shape/stream
    metric: signature checks/msg
    max: 0
  - scenario: shapes
    path: Shape/stream
    metric: compressions/msg
    max: 0
  - scenario: shapes
    path: Shape/stream
    metric: decompressions/msg
    max: 0
  - scenario: shapes
    path: Shape/superseded
    metric: decodes/msg
    traced: {count: 1, steady: 1, bytes: 1000, size: 1000}
  - scenario: shapes
    path: Shape/superseded
    metric: hashes/msg
    max: 0
  - scenario: shapes
    path: Shape/superseded
    metric: encodes/msg
    max: 0
  - scenario: shapes
    path: Shape/superseded
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 1000, stacks: 0}
  - scenario: shapes
    path: Shape/superseded
    metric: signatures/msg
    max: 0
  - scenario: shapes
    path: Shape/superseded
    metric: signature checks/msg
    max: 0
  - scenario: shapes
    path: Shape/superseded
    metric: compressions/msg
    max: 0
  - scenario: shapes
    path: Shape/superseded
    metric: decompressions/msg
    max: 0
  - scenario: shapes
    path: Shape/resized
    metric: decodes/msg
    max: 0
  - scenario: shapes
    path: Shape/resized
    metric: hashes/msg
    traced: {count: 4, steady: 4, bytes: 400, size: 100}
  - scenario: shapes
    path: Shape/resized
    metric: encodes/msg
    max: 0
  - scenario: shapes
    path: Shape/resized
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 100, stacks: 0}
  - scenario: shapes
    path: Shape/resized
    metric: signatures/msg
    max: 0
  - scenario: shapes
    path: Shape/resized
    metric: signature checks/msg
    max: 0
  - scenario: shapes
    path: Shape/resized
    metric: compressions/msg
    max: 0
  - scenario: shapes
    path: Shape/resized
    metric: decompressions/msg
    max: 0
