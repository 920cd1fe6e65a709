% Returns the value of a file callbacks.erl. OwnBuild has its compiled module, whose name contains a
% hash of the code, so no version replaces another. The loading needs no code server. A release that
% refuses the module evaluates OwnSource, which is encoded so that it takes no heap until then.
{OwnModule, OwnBeam} = OwnBuild,
erlang:module_loaded(OwnModule) orelse (catch erlang:load_module(OwnModule, OwnBeam)),
case erlang:module_loaded(OwnModule) of
    true -> OwnModule:exports();
    false -> erl_eval:expr(binary_to_term(OwnSource), #{}, none, none, value)
end.
