# Does on macOS and Windows what a new user does: the README's quick start, a new project with its `npm run dev` and `npm test`, and
# the two builds of `npm run deploy`. The steps run in bash on macOS, and in PowerShell on Windows. `make quick-start` is the part
# that CI runs on Linux.
name: Quick start
on:
  push: {branches: [main]}
  pull_request:
  workflow_dispatch:
permissions: {contents: read}
jobs:
  user:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version-file: go.mod} # the oldest Go that it accepts
      - uses: actions/setup-node@v6
        with: {node-version: 26}
      - if: runner.os == 'macOS'
        run: for n in 2 3 4 5; do sudo ifconfig lo0 alias 127.0.0.$n; done
      # Each command is a step, because PowerShell goes on after a program has failed.
      - run: go run ./cmd/trunkline new ../my-game
      - run: npm install
        working-directory: ../my-game
      - run: node --test test/quick-start.test.js
        env: {STARTER: ../my-game}
      - run: go run -C "${{ github.workspace }}" ./deploy/package deb amd64
        working-directory: ../my-game
      - run: npm run build
        working-directory: ../my-game
      - uses: actions/upload-artifact@v7
        with: {name: "deb-${{ matrix.os }}", path: dist/trunkline.deb, overwrite: true, if-no-files-found: error, retention-days: 1}
  server:
    needs: user
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, windows-2025]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/download-artifact@v8
        with: {name: "deb-${{ matrix.os }}"}
      - name: The package from that system installs, and its node starts
        run: |
          sudo apt-get install -qy ./trunkline.deb
          sudo sed -i 's/^#tls: off/tls: off/' /etc/trunkline/trunkline.yaml
          sudo systemctl start trunkline
          sudo timeout 60 sh -c 'until trunkline health; do sleep 1; done'
