# Builds, tests and benchmarks. CI runs `make test`, and `make help` lists all targets.

SHELL       := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := build
.DELETE_ON_ERROR:
MAKEFLAGS += --no-print-directory

# All targets use the same flags, so dependencies compile only twice: with and without the race detector.
export GOFLAGS += -trimpath -buildvcs=false -vet=off -tags=e2e
export CGO_ENABLED = 0

# The go command cannot read the revision of a clone that belongs to another user, so make passes it in.
GIT     := git -c safe.directory='$(CURDIR)'
STAMPS  := -s -w -X main.revision=$(shell $(GIT) describe --always --exclude '*' --abbrev=40 --dirty 2>/dev/null)

TOOLS       := $(CURDIR)/.tools
BUILD       := $(CURDIR)/.build
NODE        := test/compat/node
JS          := sdk/js
GOFUMPT     := $(TOOLS)/gofumpt-v0.12.0
STATICCHECK := $(TOOLS)/staticcheck-v0.8.2
NFPM        := $(TOOLS)/nfpm-v2.48.0
TOFU        := $(or $(shell command -v tofu),$(TOOLS)/opentofu-1.11.5/bin/tofu)
PROVIDERS   := $(TOOLS)/providers
HOST        := linux_$(shell go env GOHOSTARCH)
OPENSTACK   := $(PROVIDERS)/registry.opentofu.org/terraform-provider-openstack/openstack/3.4.0/$(HOST)/terraform-provider-openstack
HCLOUD      := $(PROVIDERS)/registry.opentofu.org/hetznercloud/hcloud/1.62.0/$(HOST)/terraform-provider-hcloud

FUZZTIME ?= 3s
SOAK     ?= 20
BENCH    ?= echo
SCHEDULES ?= 100000

# test/gate requires a minimum coverage for these packages.
COVERED := wire placement auth

.PHONY: $(shell sed -nE 's/^([a-z-]+):.*/\1/p' Makefile)

help: ## list the targets
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 18

# Releases and images use this target too, and set GOOS, GOARCH and BIN.
BIN ?= bin
build: ## build bin/trunkline
	go build -ldflags "$(STAMPS)" -o $(BIN)/ ./cmd/trunkline

demo: ## kill a backend and a node of a small cluster, and count every message
	go run ./cmd/trunkline demo

fmt: $(GOFUMPT) ## format the tree
	$(GOFUMPT) -w .

# ---------------------------------------------------------------- tests

# The gate comes last, because it checks the logs of all other steps.
test: build npm js ## install the tools and run all checks of CI
	$(MAKE) -j 2 test-foreground test-background
	$(MAKE) cover unit
	$(MAKE) -j 2 node compat-clustered compat faults examples packages
	$(MAKE) gate

# These suites check time limits and mostly wait. Steps without time limits use the idle processor time.
test-foreground:
	MAKEFLAGS= $(MAKE) -s cluster browser transports

test-background:
	MAKEFLAGS= nice -n 19 $(MAKE) -s lint build-race compile-unit tools fuzz simulation

lint: $(GOFUMPT) $(STATICCHECK) ## check formatting, vet, staticcheck, the import rules, and the Windows and macOS builds
	@unformatted=$$($(GOFUMPT) -l .); \
	if [ -n "$$unformatted" ]; then echo "These files need make fmt:"; echo "$$unformatted"; exit 1; fi
	go vet ./...
	$(STATICCHECK) ./...
	go test -count=1 .
	go test -count=1 -run TestEveryMutantMatchesItsFile ./test/mutants

UNIT     = $$(go list ./... | grep -v -e /test/ -e 'edge/trunkline$$') ./test/faultnet ./test/compat/legacy...
GO_TEST := go test -count=1 -timeout 20m -v
# The arithmetic of TLS handshakes shares no memory, and is many times slower with race instrumentation.
RACE    := -race $(foreach p,edwards25519/... mlkem nistec/... bigmod,-gcflags=crypto/internal/fips140/$(p)=-race=false)
# Fewer garbage collections and page faults save about a quarter of the processor time under the race detector.
RACE_ENV := GOGC=400 GORACE=clear_shadow_mmap_threshold=33554432

build-race:
	CGO_ENABLED=1 go build $(RACE) -o $(BUILD)/race/ ./cmd/trunkline

compile-unit:
	CGO_ENABLED=1 go list $(RACE) -test -export $(UNIT) >/dev/null

# Tests that measure memory skip under the race detector, so the second command runs the skipped tests without it.
unit: ## run the tests of each package with the race detector
	@$(call logged,unit,env CGO_ENABLED=1 $(GO_TEST) $(RACE) -exec 'env CGO_ENABLED=0 $(RACE_ENV)' $(UNIT))
	@skipped=$$(sed -nE 's/^--- SKIP: ([^ ]+).*/\1/p' $(BUILD)/logs/unit.log | paste -sd '|' -); [ -z "$$skipped" ] || \
	go test -count=1 -run "^($$skipped)$$" $$(grep -rlE "^func ($$skipped)\(" --include='*_test.go' ./* | sed 's,/[^/]*$$,,' | sort -u)

js: build $(JS)/node_modules/.package-lock.json ## type-check, test and pack the JavaScript packages
	cd $(JS) && npm run --silent check && npm test --silent
	cd $(JS)/client && npm pack --dry-run --silent
	cd $(JS) && npm run --silent build-backend && npm pack --dry-run --silent ./backend/dist

faults: ## test the control plane in memory, with network and disk faults
	@$(call logged,$@,$(GO_TEST) -parallel 4 ./test/faults)

# Suites with tight time limits use the binary without the race detector.
WITH_BINARY = env TRUNKLINE_LOGS=$(BUILD)/logs/$@ TRUNKLINE_BINARY=$(CURDIR)/bin/trunkline
WITH_RACE   = env TRUNKLINE_LOGS=$(BUILD)/logs/$@ TRUNKLINE_BINARY=$(BUILD)/race/trunkline TRUNKLINE_RACE=1

node: build-race ## test node processes: failover, ordering, restarts and hostile peers
	@$(call logged,$@,$(WITH_RACE) $(GO_TEST) ./test/node)

compat: build-race npm ## test the published Hathora packages and the old protocols
	@$(call logged,$@,$(WITH_RACE) $(GO_TEST) ./test/compat)

compat-clustered: build-race npm ## run the compat tests against three nodes
	@$(call logged,$@,$(WITH_RACE) TRUNKLINE_CLUSTERED=1 $(GO_TEST) ./test/compat)

cluster: build ## test clusters of processes with network and disk faults (needs root)
	@$(call logged,$@,$(WITH_BINARY) $(GO_TEST) -parallel 2 ./test/cluster)

browser: build ## test the JavaScript client in Chromium
	@$(call logged,$@,$(WITH_BINARY) $(GO_TEST) ./test/browser)

transports: build ## test every client on every transport
	@$(call logged,$@,$(WITH_BINARY) $(GO_TEST) ./test/transports)

examples: build npm ## test the programs in examples
	@$(call logged,$@,$(WITH_BINARY) $(GO_TEST) ./test/examples)

simulation: ## run SCHEDULES (100000) simulated schedules of faults, and check the invariants
	@$(call logged,$@,$(GO_TEST) ./test/simulation -schedules $(SCHEDULES))

mutants: build $(JS)/node_modules/.package-lock.json ## switch off each fencing rule in turn, and check that a test fails
	go test -count=1 -timeout 1h -v ./test/mutants

cover: ## measure the coverage of the packages in COVERED
	@mkdir -p $(BUILD)
	@for group in $(COVERED); do \
	  go test -count=1 -coverpkg=./$$group/... -coverprofile=$(BUILD)/cover-$$group.out ./$$group/...; \
	done

# Only this module is instrumented, so the dependencies come from the build cache. The fuzzer may report "context deadline
# exceeded" when its time ends. The recipe ignores that error unless the fuzzer also wrote a failing input.
fuzz: ## run each fuzz target for FUZZTIME (3s)
	@mkdir -p $(BUILD)/fuzz; \
	targets=$$(grep -rE '^func Fuzz[A-Z]' --include='*_test.go' --exclude-dir=node_modules --exclude-dir='.*' * | sed -E 's,/[^/]+:func (\w+).*, \1,'); \
	go test -c -gcflags='./...=-d=libfuzzer' -o $(BUILD)/fuzz/ $$(sed 's,^,./,; s, .*,,' <<<"$$targets" | sort -u); \
	xargs -n 2 -P $$(nproc) bash -c 'cd $$0; echo "fuzz $$1 ($$0, $(FUZZTIME))"; \
	  out=$$($(BUILD)/fuzz/$${0##*/}.test -test.run ^$$ -test.fuzz ^$$1$$ -test.fuzztime $(FUZZTIME) -test.fuzzminimizetime 10x \
	    -test.parallel 1 -test.fuzzcachedir $(BUILD)/fuzz/$$0 2>&1) && exit; \
	  echo "$$out"; ! grep -q "Failing input written" <<<"$$out" && grep -q "context deadline exceeded" <<<"$$out"' <<<"$$targets"

gate: ## check coverage, documents, and the logs for secrets
	TRUNKLINE_LOGS=$(BUILD)/logs TRUNKLINE_COVER=$(BUILD) go test -count=1 ./test/gate

# $(call logged,NAME,COMMAND) saves the output of a test run in .build/logs. It prints a summary, and details after a failure.
define logged
mkdir -p $(BUILD)/logs; rm -rf $(BUILD)/logs/$(1).log $(BUILD)/logs/$(1); \
if ! $(2) 2>&1 | tee $(BUILD)/logs/$(1).log | grep --line-buffered -E '^(ok|FAIL|\?|panic:|--- FAIL|\s+--- FAIL)'; then \
  grep -vE '^\s*(=== (RUN|PAUSE|CONT|NAME)|--- (PASS|SKIP))' $(BUILD)/logs/$(1).log | tail -n 400; \
  grep -E '^(FAIL|ok|--- FAIL)' $(BUILD)/logs/$(1).log | tail -n 40; exit 1; \
fi
endef

# ---------------------------------------------------------------- benchmarks and soaks

bench-js: build $(JS)/node_modules/.package-lock.json $(JS)/bench/node_modules/.package-lock.json ## compare the JavaScript backend with ws and Socket.IO
	node $(JS)/bench/echo.js 1 1
	node $(JS)/bench/echo.js 100 8

build-bench: build ## build the load generator, bin/trunkline-bench
	go build -o $(BIN)/ ./cmd/trunkline-bench

bench: build-bench ## run one benchmark: make bench BENCH="echo --conns 100"
	bin/trunkline-bench $(BENCH)

bench-docs: build-bench ## run the benchmarks of docs/performance.md; needs an idle machine
	@sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | sort | uniq -c; uname -sr
	bin/trunkline-bench transports
	bin/trunkline-bench idle --native --transport ws,wss,tcp,tls,quic,webtransport,udp-datagrams --rounds 1
	bin/trunkline-bench echo --native --window 8 --nodes 2
	bin/trunkline-bench echo --native --window 8 --nodes 2 --size 1024
	bin/trunkline-bench isolation --rounds 6

bench-peers: build-bench ## compare with HAProxy and nginx (installs their Debian packages)
	@missing=; for peer in haproxy nginx; do command -v $$peer >/dev/null || missing="$$missing $$peer"; done; \
	if [ -n "$$missing" ]; then \
	  if [ "$$(id -u)" = 0 ]; then apt-get install -y --no-install-recommends $$missing; \
	  else sudo apt-get install -y --no-install-recommends $$missing; fi; \
	fi
	bin/trunkline-bench $(BENCH) --peers

soak: build npm ## run the randomized and process tests SOAK (20) times, longer and with random seeds
	TRUNKLINE_SOAK=1 go test -count=$(SOAK) -timeout 0 ./placement ./cluster ./edge ./cmd/trunkline ./test/faults ./test/simulation
	TRUNKLINE_SOAK=1 $(WITH_BINARY) go test -count=$(SOAK) -timeout 0 -p 1 -parallel 2 ./test/cluster ./test/node
	CGO_ENABLED=1 TRUNKLINE_RACE=1 go test -count=$(SOAK) -timeout 0 ./test/compat

SOAK_TIME ?= 60m
soak-messages: ## account for every message of 2,000 clients under random faults, for SOAK_TIME (60m; needs root)
	TRUNKLINE_SOAK=1 TRUNKLINE_SOAK_TIME=$(SOAK_TIME) go test -count=1 -timeout 0 -v -run TestNoMessageIsLostWhileEverythingBreaks ./test/cluster

ONLY     ?= F
PARALLEL ?= 1
LIMITS   ?= 1
SCENARIOS = $(WITH_BINARY) TRUNKLINE_SOAK=1 TRUNKLINE_ALL_SCENARIOS=1 TRUNKLINE_LIMITS=$(LIMITS) TRUNKLINE_RUNS=$(RUNS) \
  TRUNKLINE_CLIENTS=$(CLIENTS) TRUNKLINE_SEED=$(SEED) TRUNKLINE_LOGS=$(BUILD)/scenarios/$$$$
TEST_SCENARIOS := go test -count=1 -timeout 0 -v -parallel $(PARALLEL) ./test/cluster -run

scenarios: build ## run the faults of docs/failover.md: make scenarios ONLY='F01|F05' RUNS=100 CLIENTS=200 (needs root)
	$(SCENARIOS) $(TEST_SCENARIOS) 'TestScenarios/($(ONLY))'

soak-faults: build ## run scenario F33, up to three random faults at once, for SOAK_TIME (60m; needs root)
	$(SCENARIOS) TRUNKLINE_SOAK_TIME=$(SOAK_TIME) $(TEST_SCENARIOS) TestScenarios/F33

# ---------------------------------------------------------------- releases

PLATFORMS ?= linux_amd64 linux_arm64 darwin_amd64 darwin_arm64 windows_amd64 windows_arm64
release: build $(NFPM) ## build archives, packages and checksums in dist
	deploy/package/release.sh "$$(cat VERSION)" $(NFPM) $(PLATFORMS)

packages: ## build the Linux packages and test the Debian service (needs root)
	$(MAKE) release PLATFORMS=$(HOST)
	@$(call logged,packages,env TRUNKLINE_DIST=$(CURDIR)/dist go test -count=1 -v ./test/packages)

TERRAFORM := env PATH="$(dir $(TOFU)):$$PATH" TRUNKLINE_PROVIDERS=$(PROVIDERS)
terraform-modules: $(TOFU) $(OPENSTACK) $(HCLOUD) ## check formatting, validate and run `tofu test` in deploy/terraform
	@$(call logged,terraform-modules,$(TERRAFORM) go test -count=1 -v -run TestModules ./test/terraform)

terraform-test: terraform-modules ## also deploy three regions to a fake cloud (needs root, Debian, systemd, bird2, curl and jq)
	@for tool in apt-get systemctl bird curl jq ip; do command -v $$tool >/dev/null || { echo "$$tool is missing: install it"; exit 1; }; done
	$(MAKE) release PLATFORMS=$(HOST)
	@$(call logged,terraform,$(TERRAFORM) TRUNKLINE_DIST=$(CURDIR)/dist TRUNKLINE_BINARY=$(CURDIR)/bin/trunkline \
	  TRUNKLINE_LOGS=$(BUILD)/logs/terraform go test -count=1 -timeout 30m -v -exec 'unshare --net' -skip TestModules ./test/terraform)

# ---------------------------------------------------------------- tools

tools: $(GOFUMPT) $(STATICCHECK) $(NFPM) ## install the pinned tools in .tools

$(GOFUMPT):
	GOBIN=$(TOOLS) go install mvdan.cc/gofumpt@v0.12.0
	mv $(TOOLS)/gofumpt $@

$(STATICCHECK):
	GOBIN=$(TOOLS) go install honnef.co/go/tools/cmd/staticcheck@v0.8.2
	mv $(TOOLS)/staticcheck $@

$(NFPM):
	GOBIN=$(TOOLS) go install github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
	mv $(TOOLS)/nfpm $@

$(TOOLS)/opentofu-%/bin/tofu:
	@command -v micromamba >/dev/null || { echo "tofu is missing: see https://opentofu.org/docs/intro/install/"; exit 1; }
	micromamba create -qy -p $(TOOLS)/opentofu-$* -c conda-forge opentofu=$*

$(OPENSTACK):
	GOBIN=$(@D) go install github.com/terraform-provider-openstack/terraform-provider-openstack/v3@v3.4.0

$(HCLOUD): $(wildcard test/terraform/testdata/hcloud/*)
	go build -C test/terraform/testdata/hcloud -o $@ .

npm: $(addsuffix /node_modules/.package-lock.json,$(NODE) examples/socketio examples/ws) ## install the locked npm packages

%/node_modules/.package-lock.json: %/package-lock.json
	cd $* && npm ci --no-audit --no-fund --ignore-scripts
	touch $@

clean: ## remove all generated files
	rm -rf $(TOOLS) $(BUILD) bin dist $(NODE)/node_modules examples/*/node_modules $(JS)/node_modules
