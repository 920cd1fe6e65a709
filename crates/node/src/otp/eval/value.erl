% Returns the value of a user's Expressions without their variables, which may be large.
element(2, erl_eval:exprs(Expressions, [])).
