#!/usr/bin/env bash
# Does what docs/ELIXIR.md tells a user to do, in the current directory. mod.rs sets CHECKOUT,
# ERL_EPMD_PORT and UNUSED_PORT. The cluster needs the sources of phoenix_pubsub in
# PHOENIX_PUBSUB_PATH.
set -euo pipefail
files=$CHECKOUT/tests/service
released=$(sed -n 's/^release=//p' "$CHECKOUT/scripts/test-released")
released=$(git -C "$CHECKOUT" rev-parse "$released")
export LC_ALL=C.UTF-8 CARGO_TARGET_DIR=$CHECKOUT/target/service CARGO_TERM_QUIET=true
export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false CARGO_PROFILE_RELEASE_OPT_LEVEL=0
unset MIX_ENV MIX_BUILD_PATH

step() { printf '\n== %s (after %d s)\n' "$1" $SECONDS; }
has() { grep -qF -- "$1" <<<"$2" || { printf 'expected %s in:\n%s\n' "$1" "$2"; exit 1; }; }
# A laptop on which no EPMD runs.
alone() { ERL_EPMD_PORT=$UNUSED_PORT "$@"; }
depend() { sed -i "s|# {:dep_from_hexpm|$1,\n      &|" mix.exs; }
supervise() { sed -i "s|# Starts a worker|$1,\n      &|" lib/shop/application.ex; }

step 'three steps'
mix new shop --sup >/dev/null
cd shop
depend "{:beamlink, git: \"file://$CHECKOUT\", sparse: \"elixir\"}"
mix deps.get
has '    Shop.Pricing' "$(mix beamlink.new pricing)"
has 'Beamlink.start_distribution()' "$(cat config/runtime.exs)"
supervise Shop.Pricing
# Without optimization, the release below builds in a third of the time.
sed -i 's/^opt-level = .*/opt-level = 0/' native/pricing/Cargo.toml
has 'sum=3' "$(echo 'IO.puts("sum=#{Shop.Pricing.add(1, 2)}")' | alone iex -S mix)"

step 'the generated files'
alone mix test --warnings-as-errors
[ "$(wc -l <native/pricing/src/main.rs)" -le 15 ]
(cd native/pricing && cargo test)
has 'exists' "$(mix beamlink.new pricing 2>&1)"
mix compile
[ -z "$(mix compile 2>&1)" ]

step 'edits, while the program runs'
main=native/pricing/src/main.rs
alone mix run "$files/edit.exs"
echo 'not Rust' >>$main
if said=$(mix compile 2>&1); then exit 1; fi
has 'not Rust' "$said"
cp "$files/main.rs.template" $main
sed -i 's/^  defrust add(a, b)/&\n  defrust publish(message)/' lib/shop/pricing.ex

step 'the last release on either side'
git -C "$CHECKOUT" archive "$released" elixir | tar -x -C ..
mix beamlink.new old >/dev/null
sed -i "s/rev = \"[0-9a-f]*\"/rev = \"$released\"/" native/old/Cargo.toml
alone mix test
program=$PWD/priv/native/pricing
rm -r native/old priv/native/old lib/shop/old.ex test/shop/old_test.exs
(
    cd ../elixir
    options='-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}'
    elixir --sname old@localhost --cookie old --erl "$options" -S mix run -e "
        {:ok, _} = Beamlink.Server.start_link(program: \"$program\", name: New)
        3 = :erpc.call(Beamlink.Server.node(New), Shop.Pricing, :add, [1, 2])
        :ok = GenServer.stop(New)"
)

step 'a release'
if [ -n "${PHOENIX_PUBSUB_PATH:-}" ]; then
    cp -r "$PHOENIX_PUBSUB_PATH" ../phoenix_pubsub
    # Mix would need Hex to read this line.
    sed -i '/:ex_doc/d' ../phoenix_pubsub/mix.exs
    depend '{:phoenix_pubsub, path: "../phoenix_pubsub"}'
    cp "$files/application.ex" lib/shop/application.ex
fi
MIX_ENV=prod mix release --quiet
mv _build/prod/rel/shop ../release
cd ..
rm -rf shop
sum='Application.ensure_all_started(:shop); IO.puts("sum=#{Shop.Pricing.add(1, 2)}")'
has 'sum=3' "$(alone release/bin/shop eval "$sum")"

if [ -z "${PHOENIX_PUBSUB_PATH:-}" ]; then
    echo 'SKIPPED a cluster of releases: PHOENIX_PUBSUB_PATH is not set' >&2
    exit
fi
step 'three nodes'
export RELEASE_COOKIE=shop
export ELIXIR_ERL_OPTIONS='-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}'
elixir --sname driver@localhost --hidden --cookie shop \
    -r "$CHECKOUT/elixir/lib/beamlink/program.ex" "$files/cluster.exs"
step 'done'
