# Deprecated targets. "make help" does not list them; each names its replacement.

deprecated = @echo "make: $@ is deprecated: use $(1)" >&2
removed = @echo "make: $@ was removed: $(1)" >&2; exit 2

.PHONY: baseline examples
baseline examples: documents
	$(call deprecated,make documents)

# The commands name their replacements.
.PHONY: bench-limits bench-scale bench-transport
bench-limits bench-scale bench-transport: build
	bin/msgpath $@

.PHONY: check-rest
check-rest: need-go
	$(call deprecated,make check)
	@$(MAKE) check checks="$(patsubst test,compat,$(checks))"

.PHONY: example
example: need-go
	$(call deprecated,make test)
	MSGPATH_SLOW_TESTS=1 go test -count=1 -tags=$(tag) -run='CheckPage|TracePage|GatingPage|CountersPage' ./cmd/msgpath

.PHONY: performance
performance: build
	bin/msgpath performance out/limits/limits.json --scale out/scale/scale.json --transport out/transport.json

.PHONY: selftest-readme
selftest-readme: selftest
	$(call deprecated,make selftest; README.md does not quote its output)

.PHONY: overhead
overhead:
	$(call removed,run make prove-zero to prove that production builds carry no counters)

.PHONY: record
record:
	$(call removed,run make check)
