# Searches for new bugs each night, with the steps of `make test-search` side by side. These jobs can fail on unchanged code, so no
# release waits for them. test/gate compares the list with make/nightly.mk.
name: Search
on:
  schedule: [{cron: "47 2 * * *"}]
  workflow_dispatch:
permissions: {contents: read}
jobs:
  search:
    strategy:
      fail-fast: false
      matrix:
        steps: [fuzz, random-schedules, random-faults, random-scenarios, repeat, soak-messages, soak-faults, soak]
    runs-on: ubuntu-24.04
    container: {image: "golang:1.27-bookworm", options: --privileged --init --shm-size 4g} # as in ci.yml
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v6
        with: {fetch-depth: 0} # tests build earlier releases
      - uses: ./.github/actions/setup
      - run: .ci/run test-search STEPS='${{ matrix.steps }}'
      # A failure may not recur, and a job that passes may have a finding. So keep the logs, the histories and the fuzzer's inputs.
      - if: ${{ !cancelled() }}
        run: find . \( -path ./.build/logs -o -path ./.build/scenarios -o -path '*/testdata/fuzz' \) -prune -print | tar -czf logs.tgz -T -
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with: {name: "${{ matrix.steps }}", path: logs.tgz, overwrite: true, retention-days: 30}
