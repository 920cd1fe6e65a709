% Returns the message of the log event Event as UTF-8, cut after about 8,000 characters.
% Erlang's formatter would show the fields that Inspect hides, so Elixir formats structs.
% IsHuge says that the event may have too many shared parts to be measured.
begin
    #{level := Level, msg := Message, meta := Meta} = Event,
    % Since Elixir 1.19, the node's translators keep the report, and add their text to it.
    Translation = case Message of
        {report, #{elixir_translation := InMap}} -> InMap;
        {report, [{elixir_translation, InList} | _]} -> InList;
        _ -> false
    end,
    % Elixir logs `Logger.info(key: value)` as it inspects it.
    IsOfElixir = element(1, Message) =:= report
        andalso case Meta of #{domain := [elixir | _]} -> true; _ -> false end,
    NeedsElixir = element(1, Message) =/= string
        andalso Translation =:= false
        andalso erlang:module_loaded(elixir)
        andalso (IsOfElixir orelse IsHuge
                 orelse erlang:external_size(Message) > 1048576
                 orelse binary:match(term_to_binary(Message), <<"__struct__">>) =/= nomatch),
    Text = NeedsElixir andalso try
        Inspect = fun(Term) -> 'Elixir.Kernel':inspect(Term, [{pretty, true}]) end,
        Part = fun
            (#{control_char := Char, args := [Term | _]})
              when Char =:= $p; Char =:= $P; Char =:= $w; Char =:= $W -> Inspect(Term);
            (#{} = Other) -> io_lib:build_text([Other], [{chars_limit, 8192}]);
            (Char) -> Char
        end,
        Format = fun({String, Arguments}) ->
            lists:map(Part, io_lib:scan_format(String, Arguments))
        end,
        {Kind, Data} = case Message of
            {report, #{label := Label, report := Inner} = Outer} when map_size(Outer) =:= 2 ->
                {report, {Label, Inner}};
            {report, #{label := {error_logger, _}, format := Control, args := Terms}} ->
                {format, {Control, Terms}};
            {report, Outer} ->
                {report, {logger, Outer}};
            _ ->
                {format, Message}
        end,
        case {catch 'Elixir.Logger.Translator':translate(info, Level, Kind, Data), Message, Meta} of
            {Translated, _, _} when element(1, Translated) =:= ok -> element(2, Translated);
            {_, {report, Report}, #{report_cb := Callback}} when is_function(Callback, 1) ->
                Format(Callback(Report));
            % OTP's own reports also have a callback whose arguments can be inspected.
            {_, {report, Report}, #{error_logger := #{report_cb := Callback}}} ->
                Format(Callback(Report));
            {_, _, #{report_cb := _}} when element(1, Message) =:= report -> false;
            {_, {report, #{} = Report}, _} when not is_map_key('__struct__', Report) ->
                Inspect(maps:to_list(Report));
            {_, {report, Report}, _} -> Inspect(Report);
            _ -> Format(Message)
        end
    catch _:_ -> io_lib:format("cannot format this event: ~tP", [element(1, Message), 200])
    end,
    Shown = case Text of
        false when Translation =:= false -> Event;
        false -> Event#{msg := {string, Translation}};
        _ -> Event#{msg := {string, Text}}
    end,
    Options = #{template => [msg], single_line => false, chars_limit => 8192, max_size => 16384},
    unicode:characters_to_binary(logger_formatter:format(Shown, Options))
end.
