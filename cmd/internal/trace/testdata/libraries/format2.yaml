# A budget for "msgpath gate --budget THIS-FILE TRACE", written by "msgpath gate init".
#
# traced holds the work per message as it is now, and fails when its steady count or its bytes
# rise. To allow more, raise count, steady and bytes, or replace it with max: a count that may be
# exceeded by 0.1. When the code gets better, "msgpath gate ratchet" lowers the limits.
# Give a limit a name and a reason: both are printed when it fails.

settings:
  smallest buffer: 64 B

limits:
  - scenario: codecs
    path: EncodeDecode/sonic
    metric: decodes/msg
    max: 0
  - scenario: codecs
    path: EncodeDecode/sonic
    metric: hashes/msg
    max: 0
  - scenario: codecs
    path: EncodeDecode/sonic
    metric: encodes/msg
    traced: {count: 1, steady: 1, bytes: 4031, size: 4031}
  - scenario: codecs
    path: EncodeDecode/sonic
    metric: copies/msg
    traced: {count: 2, steady: 0, bytes: 8062, size: 4031, stacks: 2}
  - scenario: codecs
    path: EncodeDecode/sonic
    metric: signatures/msg
    max: 0
  - scenario: codecs
    path: EncodeDecode/sonic
    metric: signature checks/msg
    max: 0
  - scenario: codecs
    path: EncodeDecode/sonic
    metric: compressions/msg
    max: 0
  - scenario: codecs
    path: EncodeDecode/sonic
    metric: decompressions/msg
    max: 0
