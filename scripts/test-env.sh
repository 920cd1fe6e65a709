# shellcheck shell=sh
# Makes the tests independent of the developer's shell. The caller sets `checkout` to the top
# directory of the repository.

while read -r prefix; do
    for variable in $(env | LC_ALL=C sed -n "s/^\(${prefix}[A-Za-z0-9_]*\)=.*/\1/p"); do
        case $variable in
            # These configure the tests themselves.
            BEAMLINK_BINARY | BEAMLINK_BUILD_CACHE | BEAMLINK_CHECK_VERDICTS) ;;
            BEAMLINK_OTP_CACHE | EX_ESDB_IMAGE | EX_ESDB_PATH | FIXTURE_HEX) ;;
            *) unset "$variable" ;;
        esac
    done
done <"${checkout:?}/interop/setting-prefixes.txt"

# Puts the real directory of a program first in PATH, because a version manager's shim fails once a
# test has changed HOME or the working directory. Only a real installation has the directory $1.
# The other arguments are a command that prints lines NAME=VALUE: the ROOT of the installation, and
# the variables by which the shim tells Mix where Hex is.
bypass_shim() {
    found=$(command -v "$2") || return 0
    [ ! -d "$(dirname "$(readlink -f "$found")")/../$1" ] || return 0
    shift
    # A broken program prints no such line, and the tests that need it then report its error.
    while read -r line; do
        case $line in
            ROOT=*) PATH=${line#*=}/bin:$PATH ;;
            MIX_HOME=?* | MIX_ARCHIVES=?*) export "${line?}" ;;
        esac
    done <<END
$("$@" </dev/null 2>/dev/null)
END
}

bypass_shim releases erl -noshell -eval 'io:setopts([{encoding, file:native_name_encoding()}]),
    io:format("~nROOT=~ts", [code:root_dir()]), halt().'
bypass_shim lib/elixir elixir -e 'IO.puts("\nROOT=#{Path.expand("../..", :code.lib_dir(:elixir))}")
    for name <- ~w(MIX_HOME MIX_ARCHIVES), do: IO.puts("#{name}=#{System.get_env(name)}")'
