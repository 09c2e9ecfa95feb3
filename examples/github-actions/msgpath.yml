# Fails a pull request that adds work per message, or that removes a copy which was needed.
# The verdict appears as annotations, and in the summary of the job.
# Copy this file to .github/workflows/, fill in the first two values, and name your default branch under push.
# docs/check.md of msgpath explains each verdict, and how to accept a change.
name: msgpath

env:
  # msgpath is not published as a module. Name a repository on GitHub that has it, and the full hash of a commit.
  MSGPATH_REPOSITORY: OWNER/msgpath
  MSGPATH_COMMIT: COMMIT
  # The newest release of Go that msgpath was tested with. It tries a later one out first, and fails if that miscounts.
  GO_RELEASE: "1.27"
  CACHED: |
    ~/.cache/go-build
    ~/.cache/msgpath
    ~/go/pkg/mod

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
    timeout-minutes: 60
    steps:
      # GitHub shows annotations on the lines of the pull request's head, which its merge commit may have moved.
      - uses: actions/checkout@v7
        with:
          ref: ${{ github.event.pull_request.head.sha || github.sha }}
          fetch-depth: 0
          persist-credentials: false

      - name: Check out msgpath
        uses: actions/checkout@v7
        with: # if the repository is private, add a token that can read it
          repository: ${{ env.MSGPATH_REPOSITORY }}
          ref: ${{ env.MSGPATH_COMMIT }}
          path: .msgpath-source
          persist-credentials: false

      - id: go
        uses: actions/setup-go@v7
        with:
          go-version: ${{ env.GO_RELEASE }}
          cache: false # its key is shared with your other jobs, so it would never store the traced builds

      - id: cache
        uses: actions/cache/restore@v6
        with:
          path: ${{ env.CACHED }}
          key: msgpath-${{ runner.arch }}-${{ steps.go.outputs.go-version }}-${{ github.sha }}
          restore-keys: msgpath-${{ runner.arch }}-${{ steps.go.outputs.go-version }}-

      - id: install
        name: Install msgpath-check
        run: |
          mv .msgpath-source "$RUNNER_TEMP/msgpath" # or it would be a part of the change
          go -C "$RUNNER_TEMP/msgpath" install ./cmd/msgpath-check
          msgpath-check --version

      - name: msgpath check
        env:
          # In a merge queue this is the branch too, and not the entry before, which may have failed.
          TARGET: ${{ github.base_ref || github.event.merge_group.base_ref }}
          BEFORE: ${{ github.event.before }}
        run: |
          if [ -n "$TARGET" ]; then
            base=$(git merge-base HEAD "origin/${TARGET#refs/heads/}")
          elif ! base=$(git merge-base HEAD "$BEFORE" 2>/dev/null); then
            echo "::notice title=msgpath check::Nothing was checked, because this push has no earlier commit to compare with."
            exit 0
          fi
          unset TARGET BEFORE # traces are cached for one environment
          # In a large project, add --bench PATTERN and the packages of the message path.
          msgpath-check --base "$base" --format github

      # The caches of a repository share 10 GB, so pull requests add none.
      - if: ${{ !cancelled() && github.event_name == 'push' }}
        uses: actions/cache/save@v6
        with:
          path: ${{ env.CACHED }}
          key: ${{ steps.cache.outputs.cache-primary-key }}
