# The long tests of `make test-nightly`. Those of deployments are in release.mk.

SCHEDULES ?= 100000
simulation: ## run SCHEDULES (100000) simulated schedules of faults, and check the invariants
	@$(LOGGED) $(GO_TEST) ./test/simulation -schedules $(SCHEDULES)

FUZZTIME ?= 30s
fuzz: ## run each fuzz target for FUZZTIME (30s)
	@test/fuzz.sh $(FUZZTIME)

race-all: build-race npm $(MINIO) ## run the tests of all packages, and the suites faults and node, with the race detector
	@$(WITH_MINIO) $(RACE_TEST) $(shell go list ./... | grep -v -e /test/ -e 'edge/trunkline$$') ./test/faultnet ./test/compat/legacy...
	@test/logged.sh race-faults env CGO_ENABLED=1 $(GO_TEST) $(RACE) -exec 'env $(RACE_ENV)' -parallel 2 ./test/faults
	@test/logged.sh race-node $(WITH_RACE) $(GO_TEST) ./test/node

hundred-nodes: ## form a cluster of 100 nodes in one process, and take a region away
	@$(LOGGED) go test -count=1 -timeout 30m -v -tags nightly -run TestHundredNodes ./cluster

runbooks: build ## follow the commands of docs/operations on real nodes
	@$(LOGGED) $(WITH_BINARY) $(GO_TEST) -tags e2e,nightly -run Runbook ./test/cluster

# Most of the time goes into compiling each mutant, which is faster with fewer garbage collections.
mutants: build $(JS_TOOLS) ## switch off each fencing rule in turn, and check that a test fails
	@$(LOGGED) env GOGC=400 go test -count=1 -timeout 3h -v -tags nightly ./test/mutants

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

SOAK_TIME ?= 60m
soak-messages: ## account for every message of 2,000 clients under random faults, for SOAK_TIME (60m; needs root)
	TRUNKLINE_SOAK=1 TRUNKLINE_SOAK_TIME=$(SOAK_TIME) go test -tags e2e -count=1 -timeout 0 -v -run TestNoMessageIsLostWhileEverythingBreaks ./test/cluster

soak-faults: build ## run scenarios F33 and F47, up to three random faults at once, for SOAK_TIME each (60m; needs root)
	$(SCENARIOS) TRUNKLINE_SOAK_TIME=$(SOAK_TIME) $(TEST_SCENARIOS) 'TestScenarios/(F33|F47)'

SOAK ?= 20
soak: build npm ## run the randomized and process tests SOAK (20) times, longer and with random seeds
	TRUNKLINE_SOAK=1 go test -tags e2e -count=$(SOAK) -timeout 0 ./placement ./cluster ./edge ./cmd/trunkline ./test/faults ./test/simulation
	TRUNKLINE_SOAK=1 $(WITH_BINARY) go test -tags e2e -count=$(SOAK) -timeout 0 -p 1 -parallel 2 ./test/cluster ./test/node
	CGO_ENABLED=1 TRUNKLINE_RACE=1 go test -tags e2e -count=$(SOAK) -timeout 0 ./test/compat
