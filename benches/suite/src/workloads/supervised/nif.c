/* A NIF that returns a copy of its argument: the least that a call through Rustler can cost. Large binaries are shared. */
#include <erl_nif.h>

static ERL_NIF_TERM echo(ErlNifEnv *env, int argc, const ERL_NIF_TERM argv[]) {
    return enif_make_copy(env, argv[0]);
}

static ErlNifFunc functions[] = {{"nif", 1, echo, 0}, {"dirty_nif", 1, echo, ERL_NIF_DIRTY_JOB_CPU_BOUND}};

ERL_NIF_INIT(Elixir.Beside, functions, NULL, NULL, NULL, NULL)
