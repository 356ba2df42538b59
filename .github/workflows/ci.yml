name: CI
on:
  push: {branches: [main]}
  pull_request:
  workflow_call:
permissions: {contents: read}
jobs:
  test:
    runs-on: ubuntu-24.04
    # Tests make network namespaces and mounts.
    container: {image: "golang:1.26-bookworm", options: --privileged}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with: {fetch-depth: 0} # tests build earlier releases
      - uses: actions/setup-node@v6
        with: {node-version: 20}
      - run: apt-get update -q && apt-get install -qy --no-install-recommends bzip2
      - uses: mamba-org/setup-micromamba@v2 # for the .NET SDK and MinIO
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none, generate-run-shell: false}
      - run: .ci/run
