% Returns for each of Modules whether its struct has its own Inspect.
HasElixir = element(1, code:ensure_loaded('Elixir.Inspect')) =:= module,
[HasElixir andalso 'Elixir.Inspect':impl_for(#{'__struct__' => Module}) =/= 'Elixir.Inspect.Any'
 || Module <- Modules].
