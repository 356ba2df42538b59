# Builds, tests and benchmarks. CI runs `make test test-all`, and `make help` lists all targets.

SHELL       := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := build
.DELETE_ON_ERROR:
MAKEFLAGS += --no-print-directory

# All targets use the same flags, so dependencies compile only twice: with and without the race detector.
export GOFLAGS += -trimpath -buildvcs=false -vet=off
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
GOVULNCHECK := $(TOOLS)/govulncheck-v1.11.0
NFPM        := $(TOOLS)/nfpm-v2.48.0
TOFU        := $(or $(shell command -v tofu),$(TOOLS)/opentofu-1.11.5/bin/tofu)
PROVIDERS   := $(TOOLS)/providers
HOST        := linux_$(shell go env GOHOSTARCH)
OPENSTACK   := $(PROVIDERS)/registry.opentofu.org/terraform-provider-openstack/openstack/3.4.0/$(HOST)/terraform-provider-openstack
HCLOUD      := $(PROVIDERS)/registry.opentofu.org/hetznercloud/hcloud/1.62.0/$(HOST)/terraform-provider-hcloud
AWS         := $(PROVIDERS)/registry.opentofu.org/hashicorp/aws/6.46.0
GOOGLE      := $(PROVIDERS)/registry.opentofu.org/hashicorp/google/7.33.0
AZURE       := $(PROVIDERS)/registry.opentofu.org/hashicorp/azurerm/4.74.0
MOTO        := $(TOOLS)/moto-5.1.22/bin/moto_server
KUBERNETES  := $(TOOLS)/kubernetes-1.34.3/bin
MINIO       := $(TOOLS)/minio-2025.01.20.14.49.07/bin
JUPYTER     := $(TOOLS)/jupyter-2.21.1/bin
RUNTIMES    := $(TOOLS)/bun-1.3.11-deno-2.8.0-node-24.13.0/bin
DOTNET      := $(TOOLS)/dotnet-8.0.408/lib/dotnet
OLD_PACKAGE := $(TOOLS)/trunkline-a99d6306.deb

FUZZTIME ?= 30s
SOAK     ?= 20
BENCH    ?= echo
REPEAT   ?= 50
SCHEDULES ?= 100000
# The version of golang.org/x/vulndb.
VULNDB   ?= v0.0.0-20261105234957-e22db6528018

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

test: ## run the tests of all Go and JavaScript packages; needs only Go and Node
	@test/steps.sh build '-j2 unit js'

# Each argument of steps.sh is a stage. The gate comes last, because it checks the logs of all other steps.
test-all: test ## also run lint, govulncheck, the race detector, browsers, faults, compatibility and real software (needs root)
	@test/steps.sh --append '-j2 build npm csharp' '-j2 cluster test-background' '-j2 test-clients test-race' \
	  '-j2 test-nodes test-installs' gate

# Each of these is one of two lanes. Suites with time limits mostly wait, so the other lane takes the idle processor time.
test-background:
	@MAKEFLAGS= nice -n 19 $(MAKE) -sk lint vulncheck build-race compile-race tools

test-clients:
	@MAKEFLAGS= $(MAKE) -sk browser transports world

test-race:
	@MAKEFLAGS= nice -n 5 $(MAKE) -sk cover plain race

test-nodes:
	@MAKEFLAGS= $(MAKE) -sk node compat-clustered compat faults released

test-installs:
	@MAKEFLAGS= $(MAKE) -sk packages real s3 runtimes postgres examples

test-nightly: ## run the full simulation, all fault scenarios, repeated tests, fuzzing, mutants, Terraform, Helm and soaks; takes hours (needs root)
	@test/steps.sh 'simulation fuzz race-all hundred-nodes runbooks repeat scenarios world-scenarios mutants terraform-test helm-test soak-faults soak-messages soak'

# The build tag e2e marks tests that need more than Go and Node, or take long. The tag nightly marks the slowest.
GO_TEST := go test -count=1 -timeout 20m -v -tags e2e
LOGGED   = test/logged.sh $@
JS_TOOLS := $(JS)/node_modules/.package-lock.json

# Many tests wait for sockets or timers, so more packages run at once than a small machine has cores.
unit: ## run go test ./...
	@$(LOGGED) go test -count=1 -p 4 -v ./...

plain: ## test the client connections with a goroutine each, as on macOS and Windows
	@$(LOGGED) env TRUNKLINE_NO_LOOPS=1 go test -count=1 -v ./edge/client

js: build $(JS_TOOLS) ## test the JavaScript packages
	@$(LOGGED) npm test --silent --prefix $(JS)

# The compiler and its analyzers are the linter of all C#. The projects need no packages, so their only source is an empty folder.
CSHARP      := $(BUILD)/csharp
WITH_DOTNET := env PATH="$(DOTNET):$$PATH" DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 DOTNET_EnableDiagnostics=0
DOTNET_CLI  := $(WITH_DOTNET) DOTNET_CLI_HOME=$(CSHARP) DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_GENERATE_ASPNET_CERTIFICATE=false \
  DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=1 DOTNET_SKIP_WORKLOAD_INTEGRITY_CHECK=1 DOTNET_TC_CallCounting=0 DOTNET_gcServer=0 dotnet
csharp: $(CSHARP)/built ## build and lint the C# client, its tests and its example (needs Mono and micromamba)

$(CSHARP)/built: $(wildcard $(foreach d,sdk/csharp sdk/csharp/Runtime examples/unity test/transports/testdata/csharp,$(d)/*.cs $(d)/*.csproj)) | $(DOTNET)
	@mkdir -p $(CSHARP)/packages
	$(DOTNET_CLI) build test/transports/testdata/csharp --artifacts-path $(CSHARP) --source $(CSHARP)/packages --disable-build-servers \
	  -c Release -v quiet -warnaserror -p:AnalysisLevel=8.0-recommended -p:NuGetAudit=false -p:UseAppHost=false
	@touch $@

lint: csharp $(GOFUMPT) $(STATICCHECK) $(JS_TOOLS) examples/yjs/node_modules/.package-lock.json ## run the linters and tsc, and check the Windows and macOS builds
	@unformatted=$$($(GOFUMPT) -l .); \
	if [ -n "$$unformatted" ]; then echo "These files need make fmt:"; echo "$$unformatted"; exit 1; fi
	go vet -tags e2e,nightly ./...
	$(STATICCHECK) -tags e2e,nightly ./...
	shellcheck -x test/*.sh test/formats/*.sh examples/unity/run.sh
	pyflakes3 test/real/*.py
	npm run --silent --prefix $(JS) lint
	npm run --silent --prefix $(JS) check
	@$(LOGGED) $(GO_TEST) -run TestOtherSystemsCompile .

vulncheck: $(GOVULNCHECK) ## look for known vulnerabilities; those of Go itself fail only with RELEASE=1
	@$(LOGGED) env TRUNKLINE_GOVULNCHECK=$(GOVULNCHECK) TRUNKLINE_VULNDB=$(VULNDB) $(GO_TEST) ./test/vulncheck $(if $(RELEASE),-release)

# These packages share the most memory between goroutines.
RACE_PACKAGES := ./cluster/... ./server/... ./agent/... ./edge/... ./internal/... ./tunnel ./sdk
# The arithmetic of TLS handshakes shares no memory, and is many times slower with race instrumentation.
RACE := -race $(foreach p,edwards25519/... mlkem nistec/... bigmod,-gcflags=crypto/internal/fips140/$(p)=-race=false)
# Fewer garbage collections and page faults save about a quarter of the processor time under the race detector.
RACE_ENV := GOGC=400 GORACE=clear_shadow_mmap_threshold=33554432

build-race:
	CGO_ENABLED=1 go build $(RACE) -o $(BUILD)/race/ ./cmd/trunkline

compile-race:
	CGO_ENABLED=1 go list $(RACE) -tags e2e -test -export $(RACE_PACKAGES) >/dev/null

# With more than one processor, Go's race detector crashes when two goroutines of a synctest bubble receive from due timers at
# once (https://go.dev/issue/78156). Drop -cpu when Go has fixed that.
RACE_TEST = $(LOGGED) env CGO_ENABLED=1 $(GO_TEST) -p 3 -cpu 1 $(RACE) -exec 'env CGO_ENABLED=0 $(RACE_ENV)'

race: ## run the tests of the node, the agent and the Go SDK with the race detector
	@$(RACE_TEST) $(RACE_PACKAGES)

race-all: build-race npm $(MINIO) ## run the tests of all packages, and the suites faults and node, with the race detector
	@$(WITH_MINIO) $(RACE_TEST) $(shell go list ./... | grep -v -e /test/ -e 'edge/trunkline$$') ./test/faultnet ./test/compat/legacy...
	@test/logged.sh race-faults env CGO_ENABLED=1 $(GO_TEST) $(RACE) -exec 'env $(RACE_ENV)' -parallel 2 ./test/faults
	@test/logged.sh race-node $(WITH_RACE) $(GO_TEST) ./test/node

faults: ## test the control plane in memory, with network and disk faults
	@$(LOGGED) $(GO_TEST) -parallel 4 ./test/faults

WITH_BINARY = env TRUNKLINE_LOGS=$(BUILD)/logs/$@ TRUNKLINE_BINARY=$(CURDIR)/bin/trunkline
WITH_RACE   = env TRUNKLINE_LOGS=$(BUILD)/logs/$@ TRUNKLINE_BINARY=$(BUILD)/race/trunkline TRUNKLINE_RACE=1
WITH_MINIO  = env PATH="$(MINIO):$$PATH"

node: build ## test node processes: failover, ordering, restarts and hostile peers
	@$(LOGGED) $(WITH_BINARY) $(GO_TEST) ./test/node

compat: build-race npm ## test the published Hathora packages and the old protocols
	@$(LOGGED) $(WITH_RACE) $(GO_TEST) ./test/compat

compat-clustered: build-race npm ## run the compat tests against three nodes, with the race detector
	@$(LOGGED) $(WITH_RACE) TRUNKLINE_CLUSTERED=1 $(GO_TEST) ./test/compat

cluster: build ## test clusters of processes with network and disk faults (needs root)
	@$(LOGGED) $(WITH_BINARY) $(GO_TEST) -parallel 3 ./test/cluster

# The players of test/world run in the test's process, so that gets a network namespace without a route outward.
world: build ## test places and round trips across three distant regions (needs root)
	@$(LOGGED) $(WITH_BINARY) $(GO_TEST) -parallel 6 -exec 'unshare --net' ./test/world

browser: build npm ## test the JavaScript client in Chromium
	@$(LOGGED) $(WITH_BINARY) $(GO_TEST) ./test/browser

transports: build csharp ## test every client on every transport
	@$(LOGGED) $(WITH_DOTNET) $(WITH_BINARY) $(GO_TEST) ./test/transports

examples: build npm csharp ## test the programs in examples
	@$(LOGGED) $(WITH_DOTNET) $(WITH_BINARY) $(GO_TEST) ./test/examples

# Jupyter's folder comes last in PATH, so that its Python and its tools replace none of the system's.
real: build npm $(JUPYTER) ## test with real proxies, clients and servers on both sides of a node (needs micromamba)
	@$(LOGGED) env PATH="$$PATH:$(JUPYTER)" $(WITH_BINARY) $(GO_TEST) -parallel 8 ./test/real

s3: $(MINIO) ## test the stores of both backend SDKs against MinIO (needs micromamba)
	@$(LOGGED) $(WITH_MINIO) $(GO_TEST) -run TestRealS3Server ./sdk/store

runtimes: $(RUNTIMES) ## test fetched responses of the JavaScript backend on Bun, Deno and a newer Node (needs micromamba)
	@$(LOGGED) env TRUNKLINE_RUNTIMES=$(RUNTIMES) node --test $(JS)/test/codings.test.js

postgres: build npm ## test the stores of both backend SDKs against PostgreSQL and PgBouncer
	@$(LOGGED) $(WITH_BINARY) $(GO_TEST) -parallel 4 ./test/postgres
	@test/logged.sh postgres-formats $(GO_TEST) -run TestPostgresRooms ./cmd/trunkline

released: build ## check that the programs and names of earlier releases still work
	@$(LOGGED) $(WITH_BINARY) $(GO_TEST) -parallel 4 ./test/released

simulation: ## run SCHEDULES (100000) simulated schedules of faults, and check the invariants
	@$(LOGGED) $(GO_TEST) ./test/simulation -schedules $(SCHEDULES)

repeat: ## run the tests with fake time or goroutines REPEAT (50) times under load: make repeat PACKAGES=./edge/...
	@$(LOGGED) test/repeat.sh $(REPEAT) $(PACKAGES)

runbooks: build ## follow the commands of docs/operations on real nodes
	@$(LOGGED) $(WITH_BINARY) $(GO_TEST) -tags e2e,nightly -run Runbook ./test/cluster

mutants: build $(JS_TOOLS) ## switch off each fencing rule in turn, and check that a test fails
	@$(LOGGED) go test -count=1 -timeout 1h -v -tags nightly ./test/mutants

hundred-nodes: ## form a cluster of 100 nodes in one process, and take a region away
	@$(LOGGED) go test -count=1 -timeout 30m -v -tags nightly -run TestHundredNodes ./cluster

cover: ## measure the coverage of the packages in COVERED
	@mkdir -p $(BUILD)
	@for group in $(COVERED); do \
	  go test -count=1 -coverpkg=./$$group/... -coverprofile=$(BUILD)/cover-$$group.out ./$$group/...; \
	done

fuzz: ## run each fuzz target for FUZZTIME (30s)
	@test/fuzz.sh $(FUZZTIME)

gate: ## check coverage, documents, and the logs for secrets
	@$(LOGGED) env TRUNKLINE_LOGS=$(BUILD)/logs TRUNKLINE_COVER=$(BUILD) $(GO_TEST) ./test/gate

# ---------------------------------------------------------------- benchmarks and soaks

bench-js: build $(JS_TOOLS) $(JS)/bench/node_modules/.package-lock.json ## compare the JavaScript backend with ws and Socket.IO
	node $(JS)/bench/echo.js 1 1
	node $(JS)/bench/echo.js 100 8

build-bench: build ## build the load generator, bin/trunkline-bench
	go build -ldflags "-s -w" -o $(BIN)/ ./cmd/trunkline-bench

bench: build-bench ## run one benchmark: make bench BENCH="echo --conns 100"
	bin/trunkline-bench $(BENCH)

bench-docs: build-bench ## run further benchmarks of docs/reference/performance.md, beside bench-peers; needs an idle machine
	@sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | sort | uniq -c; uname -sr
	-bin/trunkline-bench crowd --conns 10000
	-bin/trunkline-bench crowd --conns 40000
	-bin/trunkline-bench crowd --conns 100000
	bin/trunkline-bench transports --duration 700ms --warmup 200ms
	bin/trunkline-bench requests --rounds 5 --duration 1s
	bin/trunkline-bench uploads --rounds 3
	bin/trunkline-bench isolation --rounds 3
	bin/trunkline-bench storm --rounds 5

APT_INSTALL = $(if $(filter 0,$(shell id -u)),,sudo) apt-get install -y --no-install-recommends

bench-peers: build-bench $(JS_TOOLS) $(JS)/bench/node_modules/.package-lock.json ## compare with HAProxy, nginx, NATS and Socket.IO (installs them): make bench-peers PEERS="--only game"
	@missing=; for peer in haproxy nginx:nginx-light nats-server; do \
	  PATH="$$PATH:/usr/sbin" command -v $${peer%:*} >/dev/null || missing="$$missing $${peer#*:}"; \
	done; \
	if [ -n "$$missing" ]; then $(APT_INSTALL) $$missing; fi
	bin/trunkline-bench $(if $(filter file,$(origin BENCH)),peers $(PEERS),$(BENCH) --peers)

bench-realtime: build-bench test/postgres/node_modules/.package-lock.json ## measure an action game with each backend SDK and store (installs PostgreSQL): make bench-realtime REALTIME="--sdk go"
	@command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || $(APT_INSTALL) postgresql
	bin/trunkline-bench realtime $(REALTIME)

bench-world: build-bench ## measure three distant regions beside direct connections (needs root): make bench-world WORLD="--sdk go --only ticks"
	bin/trunkline-bench world $(WORLD)

soak: build npm ## run the randomized and process tests SOAK (20) times, longer and with random seeds
	TRUNKLINE_SOAK=1 go test -tags e2e -count=$(SOAK) -timeout 0 ./placement ./cluster ./edge ./cmd/trunkline ./test/faults ./test/simulation
	TRUNKLINE_SOAK=1 $(WITH_BINARY) go test -tags e2e -count=$(SOAK) -timeout 0 -p 1 -parallel 2 ./test/cluster ./test/node
	CGO_ENABLED=1 TRUNKLINE_RACE=1 go test -tags e2e -count=$(SOAK) -timeout 0 ./test/compat

SOAK_TIME ?= 60m
soak-messages: ## account for every message of 2,000 clients under random faults, for SOAK_TIME (60m; needs root)
	TRUNKLINE_SOAK=1 TRUNKLINE_SOAK_TIME=$(SOAK_TIME) go test -tags e2e -count=1 -timeout 0 -v -run TestNoMessageIsLostWhileEverythingBreaks ./test/cluster

ONLY     ?= F
PARALLEL ?= 1
LIMITS   ?= 1
SCENARIOS = $(WITH_BINARY) TRUNKLINE_SOAK=1 TRUNKLINE_ALL_SCENARIOS=1 TRUNKLINE_LIMITS=$(LIMITS) TRUNKLINE_RUNS=$(RUNS) \
  TRUNKLINE_CLIENTS=$(CLIENTS) TRUNKLINE_SEED=$(SEED) TRUNKLINE_LOGS=$(BUILD)/scenarios/$$$$
TEST_SCENARIOS := go test -tags e2e -count=1 -timeout 0 -v -parallel $(PARALLEL) ./test/cluster -run

scenarios: build ## run the faults of test/cluster/README.md: make scenarios ONLY='F01|F05' RUNS=100 CLIENTS=200 (needs root)
	$(SCENARIOS) $(TEST_SCENARIOS) 'TestScenarios/($(ONLY))'

world-scenarios: build ## run the same faults across three distant regions, with the same options (needs root)
	$(SCENARIOS) $(TEST_SCENARIOS) 'TestWorldScenarios/($(ONLY))'

soak-faults: build ## run scenarios F33 and F47, up to three random faults at once, for SOAK_TIME each (60m; needs root)
	$(SCENARIOS) TRUNKLINE_SOAK_TIME=$(SOAK_TIME) $(TEST_SCENARIOS) 'TestScenarios/(F33|F47)'

# ---------------------------------------------------------------- releases

PLATFORMS ?= linux_amd64 linux_arm64 darwin_amd64 darwin_arm64 windows_amd64 windows_arm64
release: build $(NFPM) ## build archives, Linux and npm packages, and checksums in dist
	deploy/package/release.sh "$$(cat VERSION)" $(NFPM) $(PLATFORMS)

packages: $(JS_TOOLS) test/packages/node_modules/.package-lock.json ## build the packages, and install them as docs/operations/install.md says (needs root)
	$(MAKE) release PLATFORMS=$(HOST)
	@$(LOGGED) $(WITH_BINARY) TRUNKLINE_DIST=$(CURDIR)/dist $(GO_TEST) ./test/packages

TERRAFORM := env PATH="$(dir $(TOFU)):$$PATH" TRUNKLINE_PROVIDERS=$(PROVIDERS)
terraform-modules: $(TOFU) $(OPENSTACK) $(HCLOUD) $(AWS) $(GOOGLE) $(AZURE) ## check formatting, validate and run `tofu test` in deploy/terraform (needs micromamba)
	@$(LOGGED) $(TERRAFORM) go test -tags nightly -count=1 -v -run TestModules ./test/terraform

terraform-test: terraform-modules terraform-openstack terraform-aws ## also deploy to a fake OpenStack and a fake AWS (needs root, Debian, systemd, bird2, nftables, curl and jq)

# Each deployment has a network namespace of its own, with no route outward.
DEPLOY = $(LOGGED) $(TERRAFORM) TRUNKLINE_DIST=$(CURDIR)/dist TRUNKLINE_BINARY=$(CURDIR)/bin/trunkline TRUNKLINE_LOGS=$(BUILD)/logs/terraform \
  TRUNKLINE_MOTO=$(MOTO) TRUNKLINE_OLD_PACKAGE=$(OLD_PACKAGE) go test -tags nightly -count=1 -timeout 40m -v -exec 'unshare --net' ./test/terraform

terraform-package:
	@for tool in apt-get systemctl bird nft curl jq ip; do command -v $$tool >/dev/null || { echo "$$tool is missing: install it"; exit 1; }; done
	$(MAKE) release PLATFORMS=$(HOST)

terraform-openstack: $(TOFU) $(OPENSTACK) terraform-package
	@$(DEPLOY) -skip 'TestModules|TestAWS'

terraform-aws: $(TOFU) $(AWS) $(MOTO) $(OLD_PACKAGE) terraform-package
	@$(DEPLOY) -run TestAWS

helm-test: build $(KUBERNETES) ## install and upgrade the chart in a real control plane, and start its nodes (needs root and micromamba)
	@$(LOGGED) env PATH="$(KUBERNETES):$$PATH" $(WITH_BINARY) go test -tags nightly -count=1 -timeout 20m -v ./test/kubernetes

# ---------------------------------------------------------------- tools

tools: $(GOFUMPT) $(STATICCHECK) $(GOVULNCHECK) $(NFPM) ## install the pinned tools in .tools

$(GOFUMPT):
	GOBIN=$(TOOLS) go install mvdan.cc/gofumpt@v0.12.0
	mv $(TOOLS)/gofumpt $@

$(STATICCHECK):
	GOBIN=$(TOOLS) go install honnef.co/go/tools/cmd/staticcheck@v0.8.2
	mv $(TOOLS)/staticcheck $@

$(GOVULNCHECK):
	GOBIN=$(TOOLS) go install golang.org/x/vuln/cmd/govulncheck@v1.11.0
	mv $(TOOLS)/govulncheck $@

$(NFPM):
	GOBIN=$(TOOLS) go install github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
	mv $(TOOLS)/nfpm $@

$(TOOLS)/opentofu-%/bin/tofu:
	@command -v micromamba >/dev/null || { echo "tofu is missing: see https://opentofu.org/docs/intro/install/"; exit 1; }
	micromamba create -qy -p $(TOOLS)/opentofu-$* -c conda-forge opentofu=$*

$(TOOLS)/kubernetes-%/bin:
	micromamba create -qy -p $(@D) -c conda-forge kubernetes-server=$* etcd kubernetes-helm=4.2

$(TOOLS)/dotnet-%/lib/dotnet:
	@command -v micromamba >/dev/null || { echo "micromamba is missing: it installs the .NET SDK"; exit 1; }
	micromamba create -qy -p $(TOOLS)/dotnet-$* -c conda-forge dotnet-sdk=$*

$(RUNTIMES):
	micromamba create -qy -p $(@D) -c conda-forge bun=1.3.11 deno=2.8.0 nodejs=24.13.0

$(TOOLS)/jupyter-%/bin:
	micromamba create -qy -p $(@D) -c conda-forge jupyter_server=$* ipykernel=7.4.0 python=3.13

$(TOOLS)/minio-%/bin:
	micromamba create -qy -p $(@D) -c conda-forge minio-server=$*

$(TOOLS)/moto-%/bin/moto_server:
	micromamba create -qy -p $(TOOLS)/moto-$* -c conda-forge moto=$*

# The stem is NAME/VERSION.
$(PROVIDERS)/registry.opentofu.org/hashicorp/%:
	micromamba create -qy -p $(TOOLS)/$(*D)-$(*F) -c conda-forge terraform-provider-$(*D)=$(*F)
	mkdir -p $(@D)
	mv $(TOOLS)/$(*D)-$(*F)/plugins/*/hashicorp/$* $@
	rm -r $(TOOLS)/$(*D)-$(*F)

# The Debian package of an earlier commit.
$(TOOLS)/trunkline-%.deb: | $(NFPM)
	mkdir -p $(BUILD)/$*
	$(GIT) archive $* | tar -x -C $(BUILD)/$*
	$(MAKE) -C $(BUILD)/$* release PLATFORMS=$(HOST) TOOLS=$(TOOLS) STAMPS='-s -w -X main.revision=$*'
	mv $(BUILD)/$*/dist/*.deb $@
	rm -r $(BUILD)/$*

$(OPENSTACK):
	GOBIN=$(@D) go install github.com/terraform-provider-openstack/terraform-provider-openstack/v3@v3.4.0

$(HCLOUD): $(wildcard test/terraform/testdata/hcloud/*)
	go build -C test/terraform/testdata/hcloud -o $@ .

npm: $(addsuffix /node_modules/.package-lock.json,$(NODE) test/real test/postgres examples/socketio examples/ws examples/yjs) ## install the locked npm packages

%/node_modules/.package-lock.json: %/package-lock.json
	cd $* && npm ci --no-audit --no-fund --ignore-scripts
	touch $@

clean: ## remove all generated files
	rm -rf $(TOOLS) $(BUILD) bin dist $(NODE)/node_modules test/real/node_modules test/postgres/node_modules test/packages/node_modules examples/*/node_modules $(JS)/node_modules
