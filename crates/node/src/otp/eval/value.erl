% Returns the value of Expressions without their variables, which may be large.
element(2, erl_eval:exprs(Expressions, Variables)).
