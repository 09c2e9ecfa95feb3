# Fails a pull request that decodes, hashes or encodes messages more often than its base branch.
# Copy this file to .github/workflows/ and adjust the variables under env.
name: msgpath

on: pull_request

permissions:
  contents: read

env:
  MSGPATH_VERSION: main # pin a commit for repeatable results
  PACKAGE: . # one package with a benchmark that sends messages through your code
  BENCHMARK: . # pattern for go test -bench

defaults:
  run:
    shell: bash

jobs:
  diff:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      # HEAD is the pull request merged into the base branch, which is its first parent.
      - uses: actions/checkout@v5
        with:
          fetch-depth: 2
          persist-credentials: false

      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod

      - name: Install msgpath
        id: install
        env:
          GOTOOLCHAIN: auto # msgpath may need a newer Go than your module
        run: go install "github.com/msgpath/msgpath/cmd/msgpath@$MSGPATH_VERSION"

      - name: Trace the base branch and the pull request
        run: |
          trace() {
            git checkout --quiet --detach "$2"
            mkdir "$RUNNER_TEMP/$1"
            MSGPATH_TRACE="$RUNNER_TEMP/$1" msgpath trace go test -run '^$' -bench "$BENCHMARK" -benchtime 200x "$PACKAGE"
            if ! mv "$RUNNER_TEMP/$1"/*.trace "$RUNNER_TEMP/$1.trace"; then
              echo "::error::Expected one trace of the $1 commit. Check PACKAGE and BENCHMARK."
              exit 1
            fi
          }
          trace base "$GITHUB_SHA^1"
          trace head "$GITHUB_SHA"

      - name: Compare
        run: |
          traces=("$RUNNER_TEMP/base.trace" "$RUNNER_TEMP/head.trace")
          status=0
          msgpath diff --format markdown "${traces[@]}" >>"$GITHUB_STEP_SUMMARY" || status=$?
          msgpath diff --format github "${traces[@]}" || status=$?
          exit "$status"
