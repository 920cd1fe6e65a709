% Returns the text of each of Structs, or `nil` if its Inspect fails.
process_flag(priority, low),
Options = [{limit, 10000}, {printable_limit, 1000000}],
try
    lists:zipwith(fun 'Elixir.Kernel':inspect/2, Structs, lists:duplicate(length(Structs), Options))
catch _:_ ->
    [try 'Elixir.Kernel':inspect(Struct, Options) catch _:_ -> nil end || Struct <- Structs]
end.
