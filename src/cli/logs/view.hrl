% Turns a log event into what `logs' prints: {Level, Microseconds, Pid, Metadata, Text}.
% callbacks.erl includes this file. TextCode is logger/text.erl of the library. It is encoded,
% because each copy of these funs would repeat it several times. ReadHandler is handler.hrl, Owner
% has our filter, and Hub is the table of the hub.
%
% A layout is {keys, all | Keys} for our own layout with that metadata, or {format, Fun} if the text
% of Fun(Event, IsHuge) is the message. If we cannot follow any of the node's handlers, the layout
% is the atom `unknown', and each entry gets `unmasked' as its sixth element.

Text = fun(Event, IsHuge) ->
    Bindings = #{'Event' => Event, 'IsHuge' => IsHuge},
    erl_eval:expr(binary_to_term(TextCode), Bindings, none, none, value)
end,
% Returns the metadata with simple values. A nested one could be of any size, or have fields that
% Inspect hides.
Metadata = fun(Meta) ->
    Standard = [ansi_color, application, domain, erl_level, error_logger, file, gl, line,
                logger_formatter, mfa, pid, report_cb, time],
    [Pair || {_, Value} = Pair <- maps:to_list(maps:without(Standard, Meta)),
             is_atom(Value) orelse is_number(Value) orelse is_binary(Value), Value =/= nil,
             erlang:external_size(Pair) < 300]
end,

% Returns the keys that a template of logger_formatter prints, which include `msg'.
TemplateKeys = fun TemplateKeys(Template) ->
    lists:flatmap(fun
        (Key) when is_atom(Key) -> [Key];
        ([Key]) when is_atom(Key) -> [Key];
        ({_, Present, Absent}) -> TemplateKeys(Present ++ Absent);
        (_) -> []
    end, Template)
end,
% Returns the layout for a format of Elixir's Logger, or `custom'.
ElixirLayout = fun(Template, Keys) ->
    case is_list(Template) andalso lists:member(message, Template) of
        true -> {keys, case lists:member(metadata, Template) of true -> Keys; false -> [] end};
        false -> custom
    end
end,
FormatterLayout = fun({Module, Config}) ->
    Layout = case {Module, Config} of
        {'Elixir.Logger.Formatter', #{template := Template, metadata := Keys}} ->
            ElixirLayout(Template, Keys);
        {logger_formatter, #{}} when not is_map_key(report_cb, Config) ->
            Keys = TemplateKeys(maps:get(template, Config, [msg])),
            case lists:member(msg, Keys) of true -> {keys, Keys -- [level, msg]}; _ -> custom end;
        _ ->
            custom
    end,
    case Layout of
        custom -> {format, fun(Event, _) -> Module:format(Event, Config) end};
        _ -> Layout
    end
end,
% Before Elixir 1.15, the console is a backend behind Elixir's own handler.
ConsoleLayout = fun(#{utc_log := IsUtc}) ->
    Options = application:get_env(logger, console, []),
    Template = 'Elixir.Logger.Formatter':compile(proplists:get_value(format, Options, nil)),
    Keys = proplists:get_value(metadata, Options, []),
    Format = fun(#{level := Level, meta := #{time := Time} = Meta} = Event, IsHuge) ->
        Derived = case Meta of
            #{mfa := {Module, Name, Arity}} ->
                #{module => Module,
                  function => unicode:characters_to_binary(io_lib:format("~ts/~w", [Name, Arity]))};
            _ -> #{}
        end,
        All = maps:merge(Derived, Meta),
        Pairs = if Keys =:= all -> maps:to_list(All);
                   true -> [{Key, map_get(Key, All)} || Key <- Keys, is_map_key(Key, All)]
                end,
        Timestamp = 'Elixir.Logger.Utils':timestamp(Time, IsUtc),
        'Elixir.Logger.Formatter':format(Template, Level, Text(Event, IsHuge), Timestamp, Pairs)
    end,
    case ElixirLayout(Template, Keys) of custom -> {format, Format}; Layout -> Layout end
end,

% Returns the layout of the handler that writes the node's log. Fails if our filter does not belong
% to Owner, because its events may then have missed the filters of that handler.
ReadLayout = fun() ->
    {RightOwner, Handler} = ReadHandler(),
    RightOwner =:= Owner orelse error(other_owner),
    case Handler of
        none ->
            {keys, []};
        unknown ->
            unknown;
        #{module := 'Elixir.Logger.Handler', config := Config} ->
            ConsoleLayout(Config);
        #{formatter := Formatter} ->
            FormatterLayout(Formatter)
    end
end,

% Returns the message of an event, of at most about 8,000 characters.
Message = fun(#{msg := {Kind, Said}} = Event, IsHuge) ->
    Short = Kind =:= string andalso not IsHuge andalso unicode:characters_to_binary(Said),
    if byte_size(Short) =< 8192 -> Short; true -> Text(Event, IsHuge) end
end,
% Returns a list with the entry for an event, or an empty one if the node would not print it. Fails
% if the formatter does, or if it is new and may need metadata that was dropped.
Show = fun
    Show({keys, Keys}, #{level := Level, meta := Meta} = Event, IsHuge) ->
        Pairs = case Keys of
            [] -> [];
            all -> Metadata(Meta);
            _ -> Metadata(maps:with(Keys, Meta))
        end,
        [{Level, maps:get(time, Meta, none), maps:get(pid, Meta, none), Pairs,
          Message(Event, IsHuge)}];
    Show(unknown, Event, IsHuge) ->
        [erlang:append_element(Entry, unmasked) || Entry <- Show({keys, []}, Event, IsHuge)];
    Show(_, #{is_partial := true}, _) ->
        error(is_partial);
    Show({format, Format}, Event, IsHuge) ->
        % Remove colours, and the newlines that separate the events in the node's log.
        <<_/binary>> = Line = unicode:characters_to_binary(Format(Event, IsHuge)),
        case string:trim(re:replace(Line, "\e\\[[0-9;]*m", "", [global, {return, binary}])) of
            <<>> -> [];
            Plain -> Show({keys, []}, Event#{msg := {string, Plain}}, false)
        end
end,

% Returns a small event that stands for a large one. Commands with and without --unfiltered share
% it, so `shown' has its entries in the node's layout, or [missed]. A formatter gets the whole
% event, because it may not recognize a secret that is cut.
Shorten = fun(#{meta := Meta} = Event, IsHuge) ->
    Kept = maps:merge(maps:with([time, pid], Meta), maps:from_list(Metadata(Meta))),
    Short = Event#{msg := {string, Text(Event, IsHuge)}, meta := Kept},
    Short#{shown => try
        case ReadLayout() of
            {format, _} = Layout -> Show(Layout, Event, IsHuge);
            Layout -> Show(Layout, Short, false)
        end
    catch _:_ -> [missed]
    end}
end,
% Returns the entries of Events, and `missed' for each event that cannot be shown.
Entries = fun(Events, IsUnfiltered) ->
    Layout = if IsUnfiltered -> {keys, all}; true -> catch ReadLayout() end,
    lists:flatmap(fun(Event) ->
        try
            case logger_filters:progress(Event, stop) =/= stop andalso Event of
                false -> [];
                #{shown := Shown} when not IsUnfiltered -> Shown;
                _ -> Show(Layout, Event, false)
            end
        catch _:_ -> [missed]
        end
    end, Events)
end,
% Tells the filter whether it may drop nested metadata. The node's handler can change at any time.
CheckLayout = fun() ->
    case catch ReadLayout() of
        {format, _} -> ets:delete(Hub, drops_nested);
        _ -> ets:insert(Hub, {drops_nested, true})
    end
end,

#{check_layout => CheckLayout, entries => Entries, shorten => Shorten}.
