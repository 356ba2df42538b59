# Tests the JavaScript packages and a starter on the other supported versions of Node. Everything else runs on Node 24.
name: Node
on:
  workflow_call:
permissions: {contents: read}
jobs:
  node:
    strategy:
      fail-fast: false
      matrix:
        node: [20, 22, 26]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version: "1.26"}
      - uses: actions/setup-node@v6
        with: {node-version: "${{ matrix.node }}"}
      - if: matrix.node < 24
        run: npm install --global npm@11 # these versions come with npm 10, and the lock files and the tests are made with 11
      - run: make js
      - run: npm run --prefix sdk/js test:node
      - run: bin/trunkline new ../my-game
      - run: npm install
        working-directory: ../my-game
      - run: node --test test/quick-start.test.js
        env: {STARTER: ../my-game}
