# shellcheck shell=sh
# Makes the tests independent of the developer's shell. The caller sets `checkout` to the top
# directory of the repository.

while read -r prefix; do
    for variable in $(env | LC_ALL=C sed -n "s/^\(${prefix}[A-Za-z0-9_]*\)=.*/\1/p"); do
        case $variable in
            # These configure the tests themselves.
            BEAMLINK_BINARY | BEAMLINK_CHECK_VERDICTS | BEAMLINK_OTP_CACHE) ;;
            EX_ESDB_IMAGE | EX_ESDB_PATH | FIXTURE_HEX) ;;
            *) unset "$variable" ;;
        esac
    done
done <"${checkout:?}/interop/setting-prefixes.txt"

# Puts the real directory of a program first in PATH, because a version manager's shim fails once a
# test has changed HOME or the working directory. Only a real installation has the directory $1.
# The other arguments are a command that prints the root of the installation as its last line.
bypass_shim() {
    found=$(command -v "$2") || return 0
    [ ! -d "$(dirname "$(readlink -f "$found")")/../$1" ] || return 0
    shift
    # If the program is broken, the tests that need it report that.
    found=$("$@" </dev/null 2>/dev/null | tail -n 1) || return 0
    [ -z "$found" ] || [ ! -x "$found/bin/$1" ] || PATH=$found/bin:$PATH
}

bypass_shim releases erl -noshell -eval 'io:setopts([{encoding, file:native_name_encoding()}]),
    io:format("~n~ts", [code:root_dir()]), halt().'
bypass_shim lib/elixir elixir -e 'IO.write(["\n", Path.expand("../..", :code.lib_dir(:elixir))])'
