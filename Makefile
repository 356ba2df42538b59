# Everything that is built, checked and measured in this project. `make test` is what CI runs.

SHELL       := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := build
.DELETE_ON_ERROR:

# A clone that belongs to another user (containers) must build as well. There the go command fails to ask git for the
# revision, so make asks, and trusts this one folder.
# `make lint` vets, so go test does not.
export GOFLAGS += -buildvcs=false -vet=off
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

# Packages whose statements must be covered to the percentage that test/gate asks for.
COVERED := wire placement auth

.PHONY: help build fmt lint test js unit node compat compat-clustered browser transports cluster faults cover fuzz gate npm tools build-bench bench bench-docs bench-peers soak soak-messages demo release packages terraform-modules terraform-test clean

help: ## list the targets
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 18

# Releases and images are built by this target too, with GOOS, GOARCH and BIN.
BIN ?= bin
build: ## the binary, as bin/trunkline
	CGO_ENABLED=0 go build -trimpath -ldflags "$(STAMPS)" -o $(BIN)/ ./cmd/trunkline

demo: ## crash a backend and a node of a small cluster, and count every message
	go run ./cmd/trunkline demo

fmt: $(GOFUMPT) ## format the tree
	$(GOFUMPT) -w .

# ---------------------------------------------------------------- what CI runs

# The order: what fails in seconds first, what judges the logs of everything else last. The last lines are go test's. Tests of processes mostly
# wait, so two of their suites run at a time. Those of `cluster` measure times and run alone.
test: lint npm js cover fuzz unit ## install and run everything that CI runs
	$(MAKE) --no-print-directory -j 2 node compat compat-clustered browser transports faults packages
	$(MAKE) --no-print-directory cluster
	$(MAKE) --no-print-directory gate

lint: $(GOFUMPT) $(STATICCHECK) ## formatting, go vet, staticcheck, import law, and whether Windows and macOS compile
	@unformatted=$$($(GOFUMPT) -l .); \
	if [ -n "$$unformatted" ]; then echo "gofumpt wants changes (make fmt):"; echo "$$unformatted"; exit 1; fi
	go vet ./...
	$(STATICCHECK) ./...
	go test -count=1 .

# Each run leaves its whole output in .build/logs, where `make gate` looks for secrets; the terminal gets the lines that
# go test prints without -v, and everything of a package that failed.
unit: ## every Go test that needs no process, with the race detector; those of the root run in lint
	@$(call logged,unit,go test -race -count=1 -timeout 20m -v $$(go list ./... | grep -v -e /test/browser -e /test/transports -e /test/compat -e /test/node -e /test/cluster -e /test/faults -e /test/gate -e /test/packages -e /test/terraform -e edge/trunkline$$))

node: ## whole nodes as processes: deaths, order, restarts, hostile peers
	@$(call logged,node,$(PROCESSES)/node go test -count=1 -timeout 12m -v ./test/node)

js: $(JS)/node_modules/.package-lock.json ## types and tests of the JavaScript packages, and the package for npm
	cd $(JS) && npm run --silent check && npm test --silent
	cd $(JS)/client && npm pack --dry-run --silent

browser: ## the JavaScript client in Chromium against whole nodes; skips without Chromium
	@$(call logged,browser,go test -count=1 -timeout 12m -v ./test/browser)

transports: ## one table of cases with every client on every transport; those in JavaScript skip without Chromium
	@$(call logged,transports,go test -count=1 -timeout 5m -v ./test/transports)

compat: npm ## the published npm packages and old protocols against a real process
	@$(call logged,compat,$(PROCESSES)/compat go test -count=1 -timeout 12m -v ./test/compat/...)

compat-clustered: npm ## the same, every node being three, with clients and backends each at another one
	@$(call logged,compat-clustered,$(PROCESSES)/compat-clustered TRUNKLINE_CLUSTERED=1 go test -count=1 -timeout 12m -v ./test/compat)

# Without the race detector: what it asks for are times. Where namespaces are not allowed its tests skip and say why.
cluster: ## several nodes as processes in networks and on disks that break (wants root)
	@$(call logged,cluster,env TRUNKLINE_LOGS=$(BUILD)/logs/cluster go test -count=1 -parallel 2 -timeout 12m -v ./test/cluster)

faults: ## the control plane of several nodes in one process, on a network and disks in memory that break
	@$(call logged,faults,go test -count=1 -parallel 4 -timeout 12m -v ./test/faults)

# The binary that node and compat start has the race detector, and what it logs is kept.
PROCESSES := env TRUNKLINE_RACE=1 TRUNKLINE_LOGS=$(BUILD)/logs

cover: ## statement coverage of the packages that have a floor
	@mkdir -p $(BUILD)
	@for group in $(COVERED); do \
	  go test -count=1 -coverpkg=./$$group/... -coverprofile=$(BUILD)/cover-$$group.out ./$$group/...; \
	done

# Only this module is instrumented, so the build shares everything else with the other steps. Go's fuzzer may report "context deadline
# exceeded" when its time ends while a worker is busy. That is no finding: a finding names the input it wrote.
fuzz: ## every fuzz target, FUZZTIME (3s) each, one for each core at a time
	@mkdir -p $(BUILD)/fuzz; \
	targets=$$(grep -rE '^func Fuzz[A-Z]' --include='*_test.go' --exclude-dir=node_modules --exclude-dir='.*' * | sed -E 's,/[^/]+:func (\w+).*, \1,'); \
	go test -c -gcflags='./...=-d=libfuzzer' -o $(BUILD)/fuzz/ $$(sed 's,^,./,; s, .*,,' <<<"$$targets" | sort -u); \
	xargs -n 2 -P $$(nproc) bash -c 'cd $$0; echo "fuzz $$1 ($$0, $(FUZZTIME))"; \
	  out=$$($(BUILD)/fuzz/$${0##*/}.test -test.run ^$$ -test.fuzz ^$$1$$ -test.fuzztime $(FUZZTIME) -test.fuzzminimizetime 10x \
	    -test.parallel 1 -test.fuzzcachedir $(BUILD)/fuzz/$$0 2>&1) && exit; \
	  echo "$$out"; ! grep -q "Failing input written" <<<"$$out" && grep -q "context deadline exceeded" <<<"$$out"' <<<"$$targets"

gate: ## what must hold of the project itself: coverage floors, guarantees and their tests, no secret in any log
	TRUNKLINE_LOGS=$(BUILD)/logs TRUNKLINE_COVER=$(BUILD) go test -count=1 ./test/gate

# $(call logged,NAME,COMMAND): see `unit`.
define logged
mkdir -p $(BUILD)/logs; rm -rf $(BUILD)/logs/$(1).log $(BUILD)/logs/$(1); \
if ! $(2) 2>&1 | tee $(BUILD)/logs/$(1).log | grep --line-buffered -E '^(ok|FAIL|\?|panic:|--- FAIL|\s+--- FAIL)'; then \
  grep -vE '^\s*(=== (RUN|PAUSE|CONT|NAME)|--- (PASS|SKIP))' $(BUILD)/logs/$(1).log | tail -n 400; \
  grep -E '^(FAIL|ok|--- FAIL)' $(BUILD)/logs/$(1).log | tail -n 40; exit 1; \
fi
endef

# ---------------------------------------------------------------- what is run by hand

build-bench: build ## the load generator, as bin/trunkline-bench
	CGO_ENABLED=0 go build -trimpath -o $(BIN)/ ./cmd/trunkline-bench

bench: build-bench ## run one benchmark: make bench BENCH="echo --conns 100"
	bin/trunkline-bench $(BENCH)

bench-docs: build-bench ## run the benchmarks of docs/performance.md; needs an idle machine
	@sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | sort | uniq -c; uname -sr
	bin/trunkline-bench transports
	bin/trunkline-bench idle --native --transport ws,wss,tcp,tls,quic,webtransport,udp-datagrams --rounds 1
	bin/trunkline-bench echo --native --window 8 --nodes 2
	bin/trunkline-bench echo --native --window 8 --nodes 2 --size 1024
	bin/trunkline-bench isolation --rounds 6

bench-peers: build-bench ## the same beside HAProxy and nginx (installs Debian's packages)
	@missing=; for peer in haproxy nginx; do command -v $$peer >/dev/null || missing="$$missing $$peer"; done; \
	if [ -n "$$missing" ]; then \
	  if [ "$$(id -u)" = 0 ]; then apt-get install -y --no-install-recommends $$missing; \
	  else sudo apt-get install -y --no-install-recommends $$missing; fi; \
	fi
	bin/trunkline-bench $(BENCH) --peers

soak: npm ## the compatibility suite and every story of test/cluster and test/faults SOAK (20) times over, stories longer and each with another seed
	TRUNKLINE_RACE=1 go test -count=$(SOAK) -timeout 0 ./test/compat/...
	TRUNKLINE_SOAK=$(SOAK) go test -count=1 -parallel 2 -timeout 0 ./test/cluster
	TRUNKLINE_SOAK=$(SOAK) go test -count=1 -parallel 4 -timeout 0 ./test/faults

SOAK_TIME ?= 60m
soak-messages: ## account for every message of 2,000 clients and 50 backends while everything breaks, for SOAK_TIME (60m; wants root)
	TRUNKLINE_SOAK_TIME=$(SOAK_TIME) go test -count=1 -timeout 0 -v -run TestNoMessageIsLostWhileEverythingBreaks ./test/cluster

# ---------------------------------------------------------------- releases

PLATFORMS ?= linux_amd64 linux_arm64 darwin_amd64 darwin_arm64 windows_amd64 windows_arm64
release: build $(NFPM) ## archives, packages and checksums of the version in VERSION, in dist
	deploy/package/release.sh "$$(cat VERSION)" $(NFPM) $(PLATFORMS)

packages: ## the packages of this machine's architecture, and the service of the one for Debian (wants root)
	$(MAKE) --no-print-directory release PLATFORMS=$(HOST)
	@$(call logged,packages,env TRUNKLINE_DIST=$(CURDIR)/dist go test -count=1 -v ./test/packages)

TERRAFORM := env PATH="$(dir $(TOFU)):$$PATH" TRUNKLINE_PROVIDERS=$(PROVIDERS)
terraform-modules: $(TOFU) $(OPENSTACK) $(HCLOUD) ## format, validity and `tofu test` of deploy/terraform
	@$(call logged,terraform-modules,$(TERRAFORM) go test -count=1 -v -run TestModules ./test/terraform)

terraform-test: terraform-modules ## the same, then three regions in a fake cloud (wants root, Debian, systemd, bird2, curl and jq)
	@for tool in apt-get systemctl bird curl jq ip; do command -v $$tool >/dev/null || { echo "$$tool is missing: install it"; exit 1; }; done
	$(MAKE) --no-print-directory release PLATFORMS=$(HOST)
	@$(call logged,terraform,$(TERRAFORM) TRUNKLINE_DIST=$(CURDIR)/dist TRUNKLINE_BINARY=$(CURDIR)/bin/trunkline \
	  TRUNKLINE_LOGS=$(BUILD)/logs/terraform go test -count=1 -timeout 30m -v -exec 'unshare --net' -skip TestModules ./test/terraform)

# ---------------------------------------------------------------- what the above needs

tools: $(GOFUMPT) $(STATICCHECK) $(NFPM) ## the pinned tools, in .tools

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

npm: $(NODE)/node_modules/.package-lock.json ## the npm packages, exactly as locked

%/node_modules/.package-lock.json: %/package-lock.json
	cd $* && npm ci --no-audit --no-fund --ignore-scripts
	touch $@

clean: ## remove what make wrote
	rm -rf $(TOOLS) $(BUILD) bin dist $(NODE)/node_modules $(JS)/node_modules
