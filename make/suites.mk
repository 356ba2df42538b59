# The steps of `make test-all`. Each can run alone.

# Each of these is one of two lanes. Suites with time limits mostly wait, so the other lane takes the idle processor time.
test-background:
	@MAKEFLAGS= nice -n 19 $(MAKE) -sk lint vulncheck build-race compile-race tools site-check

test-clients:
	@MAKEFLAGS= $(MAKE) -sk browser transports world

test-race:
	@MAKEFLAGS= nice -n 5 $(MAKE) -sk cover plain race

test-nodes:
	@MAKEFLAGS= $(MAKE) -sk node compat-clustered compat faults released

test-installs:
	@MAKEFLAGS= $(MAKE) -sk packages real s3 runtimes postgres examples

WITH_BINARY = env TRUNKLINE_LOGS=$(BUILD)/logs/$@ TRUNKLINE_BINARY=$(CURDIR)/bin/trunkline
WITH_RACE   = env TRUNKLINE_LOGS=$(BUILD)/logs/$@ TRUNKLINE_BINARY=$(BUILD)/race/trunkline TRUNKLINE_RACE=1
WITH_MINIO  = env PATH="$(MINIO):$$PATH"

plain: ## test the client connections with a goroutine each, as on macOS and Windows
	@$(LOGGED) env TRUNKLINE_NO_LOOPS=1 go test -count=1 -v ./edge/client ./edge/request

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

faults: ## test the control plane in memory, with network and disk faults
	@$(LOGGED) $(GO_TEST) -parallel 4 ./test/faults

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

# The folder of Jupyter and Streamlit comes last in PATH, so that its Python and its tools replace none of the system's.
real: build npm $(NOTEBOOKS) ## test with real proxies, clients and servers on both sides of a node (needs micromamba)
	@$(LOGGED) env PATH="$$PATH:$(NOTEBOOKS)" $(WITH_BINARY) $(GO_TEST) -parallel 8 ./test/real

s3: $(MINIO) ## test the stores of both backend SDKs against MinIO (needs micromamba)
	@$(LOGGED) $(WITH_MINIO) $(GO_TEST) -run TestRealS3Server ./sdk/store

runtimes: $(RUNTIMES) ## test fetched responses of the JavaScript backend on Bun, Deno and a newer Node (needs micromamba)
	@$(LOGGED) env TRUNKLINE_RUNTIMES=$(RUNTIMES) node --test $(JS)/test/codings.test.js

postgres: build npm ## test the stores of both backend SDKs against PostgreSQL and PgBouncer
	@$(LOGGED) $(WITH_BINARY) $(GO_TEST) -parallel 4 ./test/postgres
	@test/logged.sh postgres-formats $(GO_TEST) -run TestPostgresRooms ./cmd/trunkline

released: build ## check that the programs and names of earlier releases still work
	@$(LOGGED) $(WITH_BINARY) $(GO_TEST) -parallel 4 ./test/released

# The version of golang.org/x/vulndb.
VULNDB ?= v0.0.0-20261105234957-e22db6528018
vulncheck: $(GOVULNCHECK) ## look for known vulnerabilities; those of Go itself fail only with RELEASE=1
	@$(LOGGED) env TRUNKLINE_GOVULNCHECK=$(GOVULNCHECK) TRUNKLINE_VULNDB=$(VULNDB) $(GO_TEST) ./test/vulncheck $(if $(RELEASE),-release)

# test/gate requires a minimum coverage for these packages.
COVERED := wire placement auth
cover: ## measure the coverage of the packages in COVERED
	@mkdir -p $(BUILD)
	@for group in $(COVERED); do \
	  go test -count=1 -coverpkg=./$$group/... -coverprofile=$(BUILD)/cover-$$group.out ./$$group/...; \
	done

gate: ## check coverage, documents, and the logs for secrets
	@$(LOGGED) env TRUNKLINE_LOGS=$(BUILD)/logs TRUNKLINE_COVER=$(BUILD) $(GO_TEST) ./test/gate
