# Fails a pull request whose benchmarks do more work per message than those of its base branch.
# Copy this file to .github/workflows/.
name: msgpath

on: pull_request

permissions:
  contents: read

jobs:
  check:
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
          go-version-file: go.mod # tracing needs Go 1.24 or later; if go.mod names an older one, set go-version

      - id: install
        run: go install github.com/msgpath/msgpath/cmd/msgpath@main # pin a commit for repeatable results
        env:
          GOTOOLCHAIN: auto # msgpath may need a newer Go than your module

      - run: msgpath check --base HEAD^ --format github
