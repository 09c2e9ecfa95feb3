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
  - scenario: edits
    path: Edit/extracts-header
    metric: decodes/msg
    traced: {count: 2, steady: 2, bytes: 4200, size: 4000, handwritten: 1, delegated: 1}
  - scenario: edits
    path: Edit/extracts-header
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 4000, stacks: 0}
  - scenario: edits
    path: Edit/loses-small-codec
    metric: decodes/msg
    traced: {count: 1, steady: 1, bytes: 4000, size: 4000, handwritten: 1}
  - scenario: edits
    path: Edit/loses-small-codec
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 4000, stacks: 0}
  - scenario: edits
    path: Edit/marshal-allocates
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 0, stacks: 0}
  - scenario: edits
    path: Edit/reuses-hmac
    metric: hashes/msg
    traced: {count: 1, steady: 1, bytes: 200, size: 200}
  - scenario: edits
    path: Edit/reuses-hmac
    metric: copies/msg
    traced: {count: 2, steady: 0, bytes: 128, size: 200, stacks: 2}
  - scenario: edits
    path: Edit/decodes-header
    metric: decodes/msg
    traced: {count: 2, steady: 2, bytes: 4200, size: 4000, handwritten: 1, delegated: 1}
  - scenario: edits
    path: Edit/decodes-header
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 4000, stacks: 0}
  - scenario: edits
    path: Edit/decodes-fewer-fields
    metric: decodes/msg
    traced: {count: 6, steady: 2, bytes: 4500, size: 4000, handwritten: 1, delegated: 5}
  - scenario: edits
    path: Edit/decodes-fewer-fields
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 4000, stacks: 0}
  - scenario: edits
    path: Edit/encodes-header
    metric: encodes/msg
    traced: {count: 2, steady: 2, bytes: 4200, size: 4000, handwritten: 1, delegated: 1}
  - scenario: edits
    path: Edit/encodes-header
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 4000, stacks: 0}
  - scenario: edits
    path: Edit/calls-unmarshal
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 0, stacks: 0}
  - scenario: edits
    path: Edit/calls-literal
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 0, stacks: 0}
  - scenario: edits
    path: Edit/clones-list
    metric: copies/msg
    traced: {count: 1, steady: 1, bytes: 64, size: 64, from: copies, stacks: 1}
  - scenario: edits
    path: Edit/decodes-header-by-name
    metric: decodes/msg
    traced: {count: 2, steady: 2, bytes: 4200, size: 4000, handwritten: 1, delegated: 1}
  - scenario: edits
    path: Edit/decodes-header-by-name
    metric: copies/msg
    traced: {count: 0, steady: 0, bytes: 0, size: 4000, stacks: 0}
