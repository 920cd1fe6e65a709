# shellcheck shell=bash
# How scripts/test and scripts/mix-test call cargo. Both use one set of packages and features,
# because each other set would be compiled again.

checkout=$PWD
# shellcheck source=scripts/test-env.sh
source scripts/test-env.sh

# Without jemalloc and the benchmarks, which take minutes to build. `scripts/test --all` has them.
small='--workspace --exclude suite --exclude released-api --no-default-features'
small+=' --features beamlink/cli,beamlink/eetf,beamlink/otel'
small+=',beamlink/chrono,beamlink/rust_decimal,beamlink/testing'
# shellcheck disable=SC2034
read -ra packages <<<"--locked ${TEST_PACKAGES:-$small}"

# Both make a cold build quicker. Set them to get backtraces with lines, or quick rebuilds.
export CARGO_PROFILE_DEV_DEBUG=${CARGO_PROFILE_DEV_DEBUG:-false}
export CARGO_INCREMENTAL=${CARGO_INCREMENTAL:-0}
export CARGO_TARGET_DIR=$PWD/target
