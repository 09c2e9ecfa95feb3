# Fails a pull request that adds work per message, or that removes a copy which was needed.
# Copy this file to .github/workflows/.
name: msgpath

on:
  pull_request:
  merge_group:
  push: # fills the cache that pull requests start from
    branches: [main]

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      # GitHub shows annotations on the lines of the pull request's head, which its merge commit may have moved.
      - uses: actions/checkout@v5
        with:
          ref: ${{ github.event.pull_request.head.sha || github.sha }}
          fetch-depth: 0
          persist-credentials: false

      - id: go
        uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false # its key is shared with your other jobs, so it would never store the traced builds

      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/go-build
            ~/.cache/msgpath
            ~/go/pkg/mod
          key: msgpath-${{ runner.arch }}-${{ steps.go.outputs.go-version }}-${{ github.sha }}
          restore-keys: msgpath-${{ runner.arch }}-${{ steps.go.outputs.go-version }}-

      - id: install
        run: go install github.com/msgpath/msgpath/cmd/msgpath-check@main # pin a commit for repeatable results

      - name: msgpath check
        env:
          PREVIOUS: ${{ github.event.merge_group.base_sha || github.event.before }}
        run: |
          target=${GITHUB_BASE_REF:+origin/$GITHUB_BASE_REF}
          base=$(git merge-base HEAD "${target:-$PREVIOUS}")
          msgpath-check --base "$base" --format github
