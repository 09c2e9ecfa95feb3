# msgpath: what people make. "make help" lists it.

.DEFAULT_GOAL := help
SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
MAKEFLAGS += --no-print-directory

tag := msgpathcounters
modules := . counters
# $(call tool,NAME) is the path of a program that tools/go.mod names. Only its build leaves the workspace.
tool = "$$(GOWORK=off go tool -modfile=$(CURDIR)/tools/go.mod -n $(1))"
# Packages whose goroutines share memory. Only the production build is tested with the
# race detector: the atomics of the counters would hide races.
race := ./message ./relay ./node ./filter ./archive ./archive/sqlite ./archive/segments ./storesync ./storesync/p2p ./corpus ./cmd/relaynode ./internal/lifecycle
# Those that make check tests so: what they share is mostly the database's.
slowrace := ./archive/postgres ./delivery/...
# Packages with tests that only the production build has, or that the race detector skips.
production := ./message ./verdict/report ./crashlab/page ./internal/tool/commits ./internal/tool/selftest ./internal/tool/uncounted

.PHONY: help
help: ## list what can be made
	@awk -F':.*## ' '/^[a-z-]+:.*## / { printf "%-20s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: bench-msgpath
bench-msgpath: build ## run the benchmark on all paths, judge it, write out/report.html
	bin/msgpath bench all

.PHONY: bench-msgpath-diff
bench-msgpath-diff: build ## run this commit and BASE=<commit, branch or tag> by turns; show what differs
	bin/msgpath bench-diff $(BASE)

.PHONY: counts
counts: build ## count only, in seconds, and show the difference to msgpath.lock
	@bin/msgpath bench all --counts --out out/counts

.PHONY: lock
lock: build ## write msgpath.lock anew: what a change of counts commits
	@bin/msgpath lock -o msgpath.lock

.PHONY: build
build: need-go ## build bin/msgpath, which counts, and bin/relaynode, which does not
	@test -x bin/msgpath || echo "compiling libp2p, about two minutes"
	@go build -buildvcs=auto -tags=$(tag) -o bin/ ./cmd/msgpath
	@go build -buildvcs=auto -o bin/ ./cmd/relaynode

.PHONY: test
test: need-go need-gcc ## run every test, and those of concurrent packages with the race detector too
	@mkdir -p out; $(call tool,gotestsum) --format=pkgname --hide-summary=skipped --raw-command -- $(MAKE) -s test-json | tee out/tests.txt

# The race detector makes code several times as slow, and nothing shares what SQLite has inside of a
# connection. With -short a test tries fewer random cases: the detector finds no more with many.
withrace := -race -gcflags=modernc.org/sqlite/lib=-race=false -gcflags=modernc.org/libc=-race=false

# A program under the race detector would sleep for a second at its exit.
.PHONY: test-json
test-json:
	@status=0; export GORACE=atexit_sleep_ms=0; test="go test -json -vet=off -shuffle=on -p=4"; \
	$$test -tags=$(tag) ./... || status=1; \
	$$test $(production) || status=1; \
	$$test -run='Alloc|Scripts' ./relay ./cmd/msgpath || status=1; \
	$$test -tags=crashpoints -run='PowerLoss|FailedOperations' ./archive/sqlite || status=1; \
	$$test $(withrace) -short $(race) || status=1; \
	if test "$${MSGPATH_SLOW_TESTS:-}"; then $$test $(withrace) $(slowrace) || status=1; $$test $(withrace) -run=Counts ./bench || status=1; fi; \
	cd counters; for tags in "" $(tag); do $$test -race -tags=$$tags ./... || status=1; done; \
	exit $$status

.PHONY: check
check: export MSGPATH_SLOW_TESTS := 1
check: need-go ## run the tests and every longer proof: all that CI runs before the benchmark
	@status=0; for goal in test static vet prove-zero fuzz counts selftest; do echo "== make $$goal"; $(MAKE) $$goal || status=1; done; exit $$status

.PHONY: static
static: need-go ## check every build with vet and staticcheck, and the format
	@for m in $(modules); do cd $(CURDIR)/$$m; for tags in "" $(tag) crashpoints; do go vet -tags=$$tags ./...; $(call tool,staticcheck) -tags=$$tags ./...; done; done
	@unformatted="$$($(call tool,gofumpt) -l .)"; test -z "$$unformatted" || { echo "not formatted (make fmt): $$unformatted"; exit 1; }

.PHONY: vet
vet: build ## look for work on messages that no counter covers
	bin/msgpath vet ./...

.PHONY: prove-zero
prove-zero: build ## prove that production builds carry no counters, and that the proof can fail
	go test ./internal/tool/provezero
	bin/msgpath prove-zero --sites internal/lint/sites.txt

.PHONY: selftest
selftest: build ## show that the judges can fail: mutants of the relay, and like runs compared
	bin/msgpath gate --selftest

.PHONY: witness
witness: need-go ## hold the counts of msgpath.lock to a trace, which knows nothing of the counters
	MSGPATH_SLOW_TESTS=1 go test -count=1 -run=TestWitness -v ./internal/tool/trace

.PHONY: crash
crash: build ## kill real processes in every combination of the crash lab, and compare what is left with its model
	bin/msgpath crashlab prove

.PHONY: soak
soak: need-go ## kill a shop, a relay and a billing at random under load for MINUTES=5, and count orders and invoices
	go run ./examples/orders -every=0 -open=$(or $(MINUTES),5)m -seed=$(or $(SEED),0)

.PHONY: fuzz
fuzz: need-go ## fuzz each fuzz test for a few seconds
	@.ci/fuzz

.PHONY: documents
documents: build ## run the benchmark, and write docs/baseline.md, the pictures and the README's output from it
	.ci/documents

.PHONY: benchmarks
benchmarks: build ## measure the inbox on both databases for 25 minutes, and write docs/benchmarks
	.ci/benchmarks

.PHONY: fmt
fmt: need-go ## format the source
	@$(call tool,gofumpt) -w .

.PHONY: generate
generate: need-go ## generate code from message/pb/*.proto; needs protoc
	cd tools && GOWORK=off go build -o ../bin/protoc-gen-go google.golang.org/protobuf/cmd/protoc-gen-go
	protoc --plugin=protoc-gen-go=bin/protoc-gen-go --go_out=. --go_opt=paths=source_relative message/pb/*.proto

.PHONY: clean
clean: ## remove what was built and measured
	rm -rf bin out

.PHONY: need-go need-gcc
need-go:
	@command -v go >/dev/null || { echo "make: Go is missing: install Go 1.26 or later (https://go.dev/dl)" >&2; exit 1; }
need-gcc:
	@echo '#include <stdlib.h>' | $$(go env CC) -E - >/dev/null 2>&1 || { echo "make: the race detector needs a C compiler: install gcc and libc6-dev" >&2; exit 1; }
