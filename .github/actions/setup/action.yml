name: Set up
description: Installs what .ci/run needs in the image golang, and restores the caches.
inputs:
  cache:
    description: The name of the job's cache. A job without one starts from that of `make test`, and saves none.
    default: ""
runs:
  using: composite
  steps:
    - uses: actions/setup-node@v6
      with: {node-version: 26}
    - run: apt-get update -q && apt-get install -qy --no-install-recommends bzip2 zstd # for micromamba and the cache
      shell: bash
    - uses: mamba-org/setup-micromamba@v3
      with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none, generate-run-shell: false}
    # A cache is never replaced, so the week in the key renews what the compiler has made of our own code.
    - run: |
        echo "GOCACHE=/go/cache" >>"$GITHUB_ENV"
        echo "CACHE_PREFIX=$(go env GOVERSION)-${{ hashFiles('make/tools.mk') }}" >>"$GITHUB_ENV"
        echo "CACHE_VERSION=${{ hashFiles('**/go.sum', '**/package-lock.json') }}-$(date +%G-%V)" >>"$GITHUB_ENV"
      shell: bash
    - if: inputs.cache != ''
      uses: actions/cache@v5
      with:
        path: |
          /go/cache
          /go/pkg/mod
          ~/.npm
          .tools/*-v[0-9]*
        key: ${{ env.CACHE_PREFIX }}-${{ inputs.cache }}-${{ env.CACHE_VERSION }}
        restore-keys: ${{ env.CACHE_PREFIX }}-${{ inputs.cache }}-
    - if: inputs.cache == ''
      uses: actions/cache/restore@v5
      with:
        path: |
          /go/cache
          /go/pkg/mod
          ~/.npm
          .tools/*-v[0-9]*
        key: ${{ env.CACHE_PREFIX }}-test-${{ env.CACHE_VERSION }}
        restore-keys: ${{ env.CACHE_PREFIX }}-test-
