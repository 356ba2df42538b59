# Releases, and the tests of their packages and deployments.

PLATFORMS ?= linux_amd64 linux_arm64 darwin_amd64 darwin_arm64 windows_amd64 windows_arm64
release: build ## build archives, Linux and npm packages, and checksums in dist
	go run ./deploy/package release $(PLATFORMS)

host-release:
	$(MAKE) release PLATFORMS=$(HOST)

# The tests of deployments wait for services and browsers. The others mostly install and compile.
DEPLOYMENTS   := 'Deploy|TestAgent'
TEST_PACKAGES  = $(WITH_BINARY) TRUNKLINE_DIST=$(CURDIR)/dist $(GO_TEST) ./test/packages

packages: host-release $(JS_TOOLS) test/packages/node_modules/.package-lock.json ## build the packages, and install them as docs/operations/install.md says (needs root)
	@$(REAL_TIME) $(TEST_PACKAGES) -skip $(DEPLOYMENTS)

# On two cores these take 15 minutes, and longer next to another suite.
deployments: host-release $(JS_TOOLS) test/packages/node_modules/.package-lock.json ## deploy the starters and the agent from the packages (needs root)
	@$(REAL_TIME) $(TEST_PACKAGES) -timeout 40m -run $(DEPLOYMENTS)

# Each long deployment is a target with its test's name. They mostly wait, so the gate runs three at a time. Some tests limit how
# long players wait, so no other deployment runs alongside them.
LONG_DEPLOYMENTS := $(shell sed -nE 's/^func (Test[A-Za-z0-9_]+).*/\1/p' $(wildcard test/packages/*_nightly_test.go) /dev/null)
SOLO_DEPLOYMENTS := TestDeployedDatabaseFailsOver TestDeployedShooterLosesNothingInIncidents

long-deployments: $(LONG_DEPLOYMENTS) ## take a deployed match through releases, faults, moves of its store and restores (needs root)

.PHONY: $(LONG_DEPLOYMENTS)
$(LONG_DEPLOYMENTS): host-release $(JS_TOOLS) $(MINIO)
	@$(LOGGED) $(WITH_MINIO) $(WITH_BINARY) TRUNKLINE_DIST=$(CURDIR)/dist $(GO_TEST) -timeout 60m -tags e2e,nightly ./test/packages -run '^$@$$'

TERRAFORM := env PATH="$(dir $(TOFU)):$$PATH" TRUNKLINE_PROVIDERS=$(PROVIDERS)
# These tests deploy nothing, and must stay out of the deployments' namespace, whose loopback interface starts down.
MODULE_TESTS := TestModules|TestInitStartsNoNode
terraform-modules: $(TOFU) $(OPENSTACK) $(HCLOUD) $(AWS) $(GOOGLE) $(AZURE) ## check formatting, validate and run `tofu test` in deploy/terraform (needs micromamba, dig and jq)
	@$(LOGGED) $(TERRAFORM) go test -tags nightly -count=1 -v -run '$(MODULE_TESTS)' ./test/terraform

terraform-test: terraform-modules terraform-openstack terraform-aws ## also deploy to a fake OpenStack and a fake AWS (needs root, Debian, systemd, bird2, nftables, curl and jq)

# Each deployment has a network namespace of its own, with no route outward.
DEPLOY = $(LOGGED) $(TERRAFORM) TRUNKLINE_DIST=$(CURDIR)/dist TRUNKLINE_BINARY=$(CURDIR)/bin/trunkline TRUNKLINE_LOGS=$(LOGS)/$@ \
  TRUNKLINE_MOTO=$(MOTO) TRUNKLINE_OLD_PACKAGE=$(OLD_PACKAGE) go test -tags nightly -count=1 -timeout 40m -v -exec 'unshare --net' ./test/terraform

terraform-package: host-release
	@for tool in apt-get systemctl bird nft curl jq ip; do command -v $$tool >/dev/null || { echo "$$tool is missing: install it"; exit 1; }; done

terraform-openstack: $(TOFU) $(OPENSTACK) terraform-package
	@$(DEPLOY) -skip '$(MODULE_TESTS)|TestAWS'

terraform-aws: $(TOFU) $(AWS) $(MOTO) $(OLD_PACKAGE) terraform-package
	@$(DEPLOY) -run TestAWS

helm-test: build $(KUBERNETES) ## install and upgrade the chart in a real control plane, and start its nodes (needs root and micromamba)
	@$(LOGGED) env PATH="$(KUBERNETES):$$PATH" $(WITH_BINARY) go test -tags nightly -count=1 -timeout 20m -v ./test/kubernetes
