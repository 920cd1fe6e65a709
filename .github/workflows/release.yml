# Runs scripts/release on each system, and attaches the files to a draft release of the tag.
# A run that is started by hand is a rehearsal: it needs no tag, and creates no draft.
#
# The macOS binaries are not notarized. These parts of both workflows are untested:
#
# - GitHub's runners, Ubuntu, and the steps that use an action or `rustup`.
# - The tests inside a Docker container, where the job `higher-tiers` runs them.
# - Downloads from the public Hex repository. `FIXTURE_HEX=1` is tested only with a local repository
#   that has libcluster 3.5.0 and phoenix_pubsub 2.2.0.
# - The builds for arm64 and macOS.
# - The uploads by `gh release create` and `cargo publish`. The latter is tested only with
#   `--dry-run --no-verify`.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  # Fixed, so that a release can be built again with the same bytes.
  RUSTUP_TOOLCHAIN: "1.100.1"
  DEBFULLNAME: ${{ vars.DEBFULLNAME }}
  DEBEMAIL: ${{ vars.DEBEMAIL }}

jobs:
  check:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - name: Cargo.toml names the version of the tag
        if: github.ref_type == 'tag'
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Cargo.toml names this repository
        run: grep -Fx "repository = \"$GITHUB_SERVER_URL/$GITHUB_REPOSITORY\"" Cargo.toml
      - name: The repository has the variables DEBFULLNAME and DEBEMAIL
        run: 'echo "Maintainer: ${DEBFULLNAME:?} <${DEBEMAIL:?}>"'
      - run: ./scripts/prepare-release
      - run: cargo install --locked cargo-deny@0.22.3
      - run: cargo deny check
      - run: ./scripts/check-crate --test

  build:
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.system }}
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - if: runner.os == 'macOS'
        run: |
          brew install bash coreutils gnu-tar
          for tool in coreutils gnu-tar; do echo "$(brew --prefix "$tool")/libexec/gnubin"; done >>"$GITHUB_PATH"
      - run: ./scripts/release
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.system }}
          path: target/dist

  draft:
    needs: [check, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
      - run: sort -k2 ./*/SHA256SUMS >SHA256SUMS
      - if: github.event_name == 'push'
        run: |
          changelog=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft \
            --notes "See [the changelog]($changelog)." SHA256SUMS ./*/beamlink*
        env:
          GH_TOKEN: ${{ github.token }}
