# The long tests of `make test-release` and `make test-nightly`, and the searches of `make test-search`. Deployments are in release.mk.

# These steps gate a release, so all of them use fixed seeds. An interrupted step starts over, so split one that takes over 20 minutes.
# The scenarios and the failover test mostly wait but have time limits, so only steps at the lowest priority run alongside them. Nodes with
# the race detector need both cores, so race-node runs alone.
RELEASE_SCENARIOS := process-scenarios-1 process-scenarios-2 world-process-scenarios-1 world-process-scenarios-2
RELEASE_STAGES     = \
  '$(filter %-1,$(RELEASE_SCENARIOS)) runbooks | $(filter %-2,$(RELEASE_SCENARIOS)) | nice race-rest simulation compat' \
  '$(SOLO_DEPLOYMENTS) | nice race-faults hundred-nodes terraform-modules terraform-openstack terraform-aws helm-test' \
  race-node '-j3 $(filter-out $(SOLO_DEPLOYMENTS),$(LONG_DEPLOYMENTS))'

# The nightly run works through the same steps, so that a release holds no surprises. Only it runs the mutants, and repeats the fake-time
# scenarios with processes. DAY, from 1 to 7, chooses one of the WEEKLY lists and a seventh of the scenarios and the mutants.
DAY              ?= $(shell date -u +%u)
NIGHTLY_SETTINGS  = env DAY=$(DAY) TRUNKLINE_DAY=$(DAY)
NIGHTLY_STEPS    := race-rest mutants simulation weekly long-deployments compat process-scenarios daily-scenarios

WEEKLY_1 := terraform-modules terraform-openstack
WEEKLY_2 := terraform-aws
WEEKLY_3 := helm-test
WEEKLY_4 := race-node
WEEKLY_5 := hundred-nodes
WEEKLY_6 := race-faults
WEEKLY_7 := runbooks
weekly: $(WEEKLY_$(DAY))

# Searches try new inputs, seeds or goroutine orders on each run, so they can fail on unchanged code and must not gate a release.
# DAY chooses a seventh of the scenarios and of the packages to repeat.
SEARCH_SETTINGS = $(NIGHTLY_SETTINGS) SOAK_TIME=8m SOAK=1 FUZZTIME=10s REPEAT=12
SEARCH_STEPS   := fuzz random-schedules random-faults random-scenarios repeat soak-messages soak-faults soak

SCHEDULES ?= 100000
simulation: ## run SCHEDULES (100000) simulated schedules of faults, and check the invariants
	@$(LOGGED) $(GO_TEST) ./test/simulation -schedules $(SCHEDULES)

random-schedules: ## run SCHEDULES further schedules with new seeds
	@$(LOGGED) env TRUNKLINE_SOAK=1 $(GO_TEST) ./test/simulation -run TestSchedules -schedules $(SCHEDULES)

FUZZTIME ?= 30s
fuzz: ## run each fuzz target for FUZZTIME (30s)
	@$(LOGGED) test/fuzz.sh $(FUZZTIME)

race-all: race race-rest race-faults race-node ## run the tests of all packages, and the suites faults and node, with the race detector

# In the gate, these two get only the CPU time that other steps leave.
race-rest: build-race npm $(JS_TOOLS) $(MINIO)
	@$(LOGGED) $(WITH_MINIO) $(RACE_TEST) -timeout 1h $(filter-out . ./test/% $(RACE_PACKAGES),$(call packages_of,./...)) ./test/faultnet ./test/compat/hathora...

race-faults:
	@$(LOGGED) $(RACE_BUILD) $(CHECK_TEST) $(RACE) -exec 'env $(RACE_ENV)' -parallel 2 ./test/faults

# The tests in fake time have their nodes inside the test program, so that needs the detector too. The other nodes would inherit
# RACE_ENV, which costs the memory that some tests measure.
race-node: RACE_ENV :=
race-node: build-race
	@$(LOGGED) $(WITH_RACE) $(RACE_TEST) -timeout 40m -parallel 2 ./test/node

compat: build-race npm ## run the tests of compat-clustered against a single node
	@$(LOGGED) $(WITH_RACE) $(GO_TEST) ./test/compat

hundred-nodes: ## form a cluster of 100 nodes in one process, and take a region away
	@$(LOGGED) go test -count=1 -timeout 30m -v -tags nightly -run TestHundredNodes ./cluster

runbooks: build ## follow the commands of docs/operations on real nodes
	@$(LOGGED) $(WITH_BINARY) $(GO_TEST) -tags e2e,nightly -run 'Runbook|TestUpgradeFrom' ./test/cluster

# Most of the time goes into compiling each mutant, which is faster with fewer garbage collections.
mutants: build npm $(JS_TOOLS) ## switch off each fencing rule in turn, and check that a test fails; RULE selects those whose rule has a text
	@$(LOGGED) env GOGC=400 TRUNKLINE_RULE="$${RULE:-}" go test -count=1 -timeout 3h -v -tags nightly ./test/mutants

# With an empty SEED, each scenario draws a new one.
SEED     ?= 1
ONLY     ?= F
PARALLEL ?= 1
LIMITS   ?= 1
SCENARIOS = $(LOGGED) $(WITH_BINARY) TRUNKLINE_SOAK=1 TRUNKLINE_ALL_SCENARIOS=1 TRUNKLINE_LIMITS=$(LIMITS) TRUNKLINE_RUNS=$(RUNS) \
  TRUNKLINE_CLIENTS=$(CLIENTS) TRUNKLINE_SEED=$(SEED) TRUNKLINE_LOGS=$(BUILD)/scenarios/$$$$
TEST_SCENARIOS := go test -tags e2e -count=1 -timeout 0 -v -parallel $(PARALLEL) ./test/cluster -run

scenarios: build ## run the faults of test/cluster/README.md: make scenarios ONLY='F01|F05' RUNS=100 CLIENTS=200 (needs root)
	@$(SCENARIOS) $(TEST_SCENARIOS) 'TestScenarios/($(ONLY))'

world-scenarios: build ## run the same faults across three distant regions, with the same options (needs root)
	@$(SCENARIOS) $(TEST_SCENARIOS) 'TestWorldScenarios/($(ONLY))'

process-scenarios: build ## run the scenarios that cannot run in fake time, with the same options (needs root)
	@$(SCENARIOS) TRUNKLINE_ALL_SCENARIOS=processes $(TEST_SCENARIOS) 'TestScenarios/($(ONLY))'

# The gate runs those scenarios in one region and across the world, each in two parts.
SCENARIO_PART_1 := F[0-2]
SCENARIO_PART_2 := F[3-9]
.PHONY: $(RELEASE_SCENARIOS)
$(RELEASE_SCENARIOS): build
	@$(SCENARIOS) TRUNKLINE_ALL_SCENARIOS=processes $(TEST_SCENARIOS) \
	  'Test$(if $(filter world-%,$@),World)Scenarios/$(SCENARIO_PART_$(lastword $(subst -, ,$@)))'

# In odd weeks these scenarios run in one region, and in even weeks across the world.
WEEK ?= $(shell date -u +%V)
DAILY = 'Test$(if $(filter %0 %2 %4 %6 %8,$(WEEK)),World)Scenarios/($(shell seq -s '|' -f F%02g $(DAY) 7 99))'
daily-scenarios: build
	@$(SCENARIOS) $(TEST_SCENARIOS) $(DAILY)

random-scenarios: SEED :=
random-scenarios: build
	@$(SCENARIOS) $(TEST_SCENARIOS) $(DAILY)

SOAK_TIME ?= 60m
SOAK_TEST  = $(LOGGED) env TRUNKLINE_SOAK=1 TRUNKLINE_SOAK_TIME=$(SOAK_TIME) TRUNKLINE_LOGS=$(BUILD)/scenarios/$$$$ \
  go test -tags e2e -count=1 -timeout 0 -v ./test/cluster -run

random-faults: ## run random faults with new seeds on whole clusters in fake time, for SOAK_TIME (60m)
	@$(SOAK_TEST) TestFakeTimeRandomFaults

soak-messages: ## account for every message of 2,000 clients under random faults, for SOAK_TIME (60m; needs root)
	@$(SOAK_TEST) TestNoMessageIsLostWhileEverythingBreaks

soak-faults: SEED :=
soak-faults: build ## run scenarios F33 and F47 with new seeds, up to three random faults at once, for SOAK_TIME each (60m; needs root)
	@$(SCENARIOS) TRUNKLINE_SOAK_TIME=$(SOAK_TIME) $(TEST_SCENARIOS) 'TestScenarios/(F33|F47)'

SOAK ?= 5
REPEATED_TEST = TRUNKLINE_SOAK=1 go test -tags e2e -count=$(SOAK) -timeout 0 -v
soak: build npm $(JS_TOOLS) ## run the randomized and process tests SOAK (5) times, longer and with random seeds
	@$(LOGGED) env $(REPEATED_TEST) ./placement ./cluster ./edge ./cmd/trunkline ./test/faults ./test/simulation
	@$(STEP) soak-processes $(WITH_BINARY) $(REPEATED_TEST) -p 1 -parallel 2 -skip TestFakeTime ./test/cluster ./test/node
	@$(STEP) soak-compat env CGO_ENABLED=1 TRUNKLINE_RACE=1 $(REPEATED_TEST) ./test/compat
