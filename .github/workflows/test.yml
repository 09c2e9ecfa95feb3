# The two commands of the README. .ci/run has the other gates, but needs Debian and a network namespace.
name: test

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.runner }}
    continue-on-error: ${{ matrix.runner != 'ubuntu-24.04' }} # until the others have passed once
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27' # go.mod would select 1.27.0, which has known advisories
          check-latest: true
      - run: make bench-msgpath
      - run: make test
        if: ${{ !cancelled() }}

  newest-go:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: stable
      - run: make bench-msgpath
      - run: make test
        if: ${{ !cancelled() }}
