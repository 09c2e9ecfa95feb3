limits:
  - metric: decodes/msg
    max: 1.11e-05
  - metric: hashes/msg
    max: 0.3333
  - metric: encodes/msg
    max: 0.01235
  - metric: copies/msg
    max: 1
  - metric: decoded bytes/msg
    max: 0.0003333
  - metric: hashed bytes/msg
    max: 33.33
  - metric: encoded bytes/msg
    max: 1.235
  - metric: copied bytes/msg
    max: 2000000
