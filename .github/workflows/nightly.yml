# Runs the tests that take too long for every change. `make test-nightly` runs the same targets one after the other.
name: Nightly
on:
  schedule: [{cron: "17 2 * * *"}]
  workflow_dispatch:
  workflow_call:
permissions: {contents: read}
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        target: [simulation fuzz, race-all hundred-nodes runbooks, repeat, scenarios, world-scenarios, mutants, terraform-test, helm-test,
          soak-faults, soak-messages, soak]
    runs-on: ubuntu-24.04
    # Tests make network namespaces and mounts.
    container: {image: "golang:1.26-bookworm", options: --privileged}
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v6
        with: {fetch-depth: 0} # tests build earlier releases
      - uses: actions/setup-node@v6
        with: {node-version: 20}
      - if: matrix.target == 'terraform-test'
        run: apt-get update -q && apt-get install -qy --no-install-recommends systemd systemd-sysv curl jq nftables
      - run: apt-get update -q && apt-get install -qy --no-install-recommends bzip2
      - uses: mamba-org/setup-micromamba@v2 # for MinIO, moto, OpenTofu, its providers and Kubernetes
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none, generate-run-shell: false}
      - run: .ci/run ${{ matrix.target }} SOAK=5
  node:
    strategy:
      matrix:
        node: [22, 24]
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version: "1.26"}
      - uses: actions/setup-node@v6
        with: {node-version: "${{ matrix.node }}"}
      - run: make js
