% Returns the text of each of Structs.
process_flag(priority, low),
Options = [{limit, 10000}, {printable_limit, 1000000}],
lists:zipwith(fun 'Elixir.Kernel':inspect/2, Structs, lists:duplicate(length(Structs), Options)).
