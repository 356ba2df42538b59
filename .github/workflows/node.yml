# Tests the JavaScript packages on the newer versions of Node, each night and for a release.
name: Node
on:
  workflow_call:
permissions: {contents: read}
jobs:
  node:
    strategy:
      fail-fast: false
      matrix:
        node: [22, 24]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version: "1.26"}
      - uses: actions/setup-node@v6
        with: {node-version: "${{ matrix.node }}"}
      - run: make js
      - run: npm run --prefix sdk/js test:node
