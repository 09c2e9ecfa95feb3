# A budget of "msgpath gate": limits that a run of "msgpath bench all" must hold.
#
#   limits:   each has a metric and one or more of
#               hard: {equal: n | min: n, max: n}   FAIL outside
#               soft: {...}                         WARN outside
#               change: {max: 2%}                   against --base; FAIL outside
#               soft-change: {...}                  against --base; WARN outside
#             and patterns, * for any: scenario, path (default *), node (a name or
#             a role, default all), site (default: the sum over sites).
#   tables:   what each site counts per message, exactly; "*" is every other site.
#   settings: what memory and times are limited for. A run with others is
#             INCONCLUSIVE there; counts hold for any.
#
# name, reason and owner are for the reader. Numbers take B, kB, MB (powers of
# 1000), ns, µs, ms, s. "go doc github.com/msgpath/msgpath/verdict/gate" says how a
# limit is judged.
#
# This is the acceptance gate of the published message-path benchmark of the Nim
# system (logos-messaging/logos-delivery, phase 1), and what its refactor reached
# after it: what the two paths behind it must keep.
version: 1

limits:
  - name: a relayed message is decoded at least 4 times on the old path
    scenario: macro
    path: baseline
    metric: decodes/msg
    hard: {min: 4}
    soft: {max: 6}
    reason: the claim that the benchmark was built to confirm; 6 were published
    owner: relay
  - name: a relayed message is hashed 4 to 6 times on the old path
    scenario: macro
    path: baseline
    metric: hashes/msg
    hard: {min: 4, max: 6}
    reason: the claim that the benchmark was built to confirm; 5 were published
    owner: relay
  - name: its receiver alone decodes it 4 times
    scenario: macro
    path: baseline
    node: receiver
    metric: decodes/msg
    hard: {equal: 4}
    reason: on_recv, validator, on_validated and handler each decode for themselves
    owner: relay
  - name: without a network it is decoded twice on the old path
    scenario: micro
    path: baseline
    metric: decodes/msg
    hard: {equal: 2}
    reason: the validator and the handler; observers run under a real dispatch only
    owner: relay
  - name: without a network it is hashed twice on the old path
    scenario: micro
    path: baseline
    metric: hashes/msg
    hard: {equal: 2}
    reason: the archive and the sync set
    owner: relay

  - name: sharing one envelope halves the decodes
    scenario: macro
    path: envelope
    metric: decodes/msg
    hard: {max: 3}
    reason: 3 were published after the refactor
    owner: relay
  - name: sharing one envelope leaves at most 3 hashes
    scenario: macro
    path: envelope
    metric: hashes/msg
    hard: {max: 3}
    reason: 3 were published after the refactor
    owner: relay
  - name: sharing one envelope leaves one hash without a network
    scenario: micro
    path: envelope
    metric: hashes/msg
    hard: {max: 1}
    reason: 1 was published after the refactor
    owner: relay
  - name: a relayed message is decoded once on the zero-copy path
    scenario: macro
    path: zerocopy
    metric: decodes/msg
    hard: {equal: 1}
    reason: the receiver's validator decodes, and everything after it shares the result
    owner: relay
  - name: no payload is copied on the zero-copy path
    path: zerocopy
    metric: copies/msg
    hard: {equal: 0}
    reason: the payload is a slice of the received bytes
    owner: relay
