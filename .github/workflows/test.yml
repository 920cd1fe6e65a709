# Runs the tiers of CONTRIBUTING.md; release.yml says which steps are untested. A push to main runs
# only the first, and a pull request also runs .ci/run. The weekly run adds the parts of --all, as
# does the label "all tests" on a pull request. It also runs the first tier with the newest Rust,
# OTP, Elixir and Hex packages. The tests use libcluster and phoenix_pubsub from Hex, except in
# --all and in the first tier of .ci/run.
name: test

on:
  push:
    branches: [main]
  pull_request:
    types: [opened, reopened, synchronize, labeled]
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

# A push must not cancel the weekly run, which has the same ref.
concurrency:
  group: test-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

env:
  RUSTUP_TOOLCHAIN: "1.100.1"
  FIXTURE_HEX: "1"

jobs:
  first-tier:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: erlef/setup-beam@v1
        with:
          otp-version: "27"
          elixir-version: "1.18"
      - run: ./scripts/test
      - run: rustup target add aarch64-apple-darwin && ./scripts/check-macos

  # Users install the newest tools. The fixture has no mix.lock, so Hex gives it the newest, too.
  newest-tools:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    env:
      RUSTUP_TOOLCHAIN: stable
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: erlef/setup-beam@v1
        with:
          # Unlike `latest`, a range selects no release candidate.
          otp-version: "> 0"
          elixir-version: "> 0"
      - run: ./scripts/test

  # The part `ci` is `.ci/run`. The parts of `scripts/test --all` join it weekly, on request, and
  # for pull requests with the label "all tests".
  parts:
    if: github.event_name != 'push'
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        env:
          ALL_TESTS: >-
            ${{ github.event_name != 'pull_request'
            || contains(github.event.pull_request.labels.*.name, 'all tests') }}
        run: |
          names=ci
          [ "$ALL_TESTS" != true ] || names=$(echo ci && ./scripts/test --all --list)
          echo "names=$(jq -Rnc '[inputs]' <<<"$names")" >>"$GITHUB_OUTPUT"

  # The higher tiers need Debian's packages, and root for namespaces.
  higher-tiers:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.100.1-bookworm
      # Without --init, nothing reaps the daemons that the tests kill.
      options: --privileged --init
      # The tests' Docker keeps its data there, and overlayfs cannot be stacked on itself.
      volumes: ["/tmp"]
    env:
      # The image sets no locale, and Elixir needs one with UTF-8.
      LANG: C.UTF-8
      PART: ${{ matrix.part }}
      SLOW_SECS: "60"
    steps:
      - uses: actions/checkout@v7
        with:
          # scripts/lint compares with an old commit.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - run: rustup component add clippy rustfmt
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - if: matrix.part == 'ci'
        run: |
          ./scripts/install-test-tools
          mix local.hex --force && mix local.rebar --force
          ./.ci/run
      - if: matrix.part != 'ci'
        # The roots with the other OTP releases have no Hex.
        run: |
          unset FIXTURE_HEX
          ./scripts/install-test-tools --all
          ./scripts/test --all "$PART"
