%% Evaluates the expression that is encoded in the binary `Code', with the variables `Bindings'.

erl_eval:expr(binary_to_term(Code), Bindings, none, none, value).
