# Runs the three tiers of CONTRIBUTING.md, with libcluster and phoenix_pubsub from Hex.
#
# This workflow has never run; only actionlint has checked it.
name: test

on:
  pull_request:
    types: [opened, reopened, synchronize, labeled]
  schedule:
    - cron: "17 3 * * 1"

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

env:
  RUSTUP_TOOLCHAIN: "1.95.0"
  FIXTURE_HEX: "1"

jobs:
  first-tier:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: erlef/setup-beam@v1
        with:
          otp-version: "27"
          elixir-version: "1.18"
      - run: ./scripts/test
      - run: rustup target add aarch64-apple-darwin && ./scripts/check-macos

  # The higher tiers need Debian's packages, and root for namespaces. The third one runs weekly,
  # and for pull requests with the label "all tests".
  higher-tiers:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: rust:1.95.0-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          # scripts/lint compares with an old commit.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - run: rustup component add clippy rustfmt
      - run: ./scripts/install-test-tools
      - run: mix local.hex --force && mix local.rebar --force
      - run: ./.ci/run
      - if: >-
          github.event_name == 'schedule'
          || contains(github.event.pull_request.labels.*.name, 'all tests')
        run: ./scripts/install-test-tools --all && ./scripts/test --all
