% A group leader that passes output on to Leader, which is on another node, and answers at once.
% So a line does not cost a round trip. A process waits only while Leader is 256 KiB behind.
%
% `{stream, Pid}' moves Pid from Leader to this process, until output stops for a few seconds.
% `stop' or the exit of Guard stops it. guard.erl defines Counters, FilterId, RemoveFilter and Find.
% Filter is what callbacks.erl returns.
begin
    Self = self(),
    monitor(process, Guard),
    Send = fun(Message) -> erlang:send(Leader, Message, [noconnect]) end,

    AddFilter = fun AddFilter(Number) ->
        case logger:add_primary_filter(FilterId(Number), {Filter, {Self, Leader}}) of
            ok -> atomics:put(Counters, 3, Number);
            {error, {already_exist, _}} -> AddFilter(Number + 1)
        end
    end,
    NeedFilter = fun() ->
        put(has_printed, true),
        atomics:get(Counters, 3) =:= 0 andalso AddFilter(1)
    end,

    % Suspending Pid would make this atomic, but on OTP 29 it can then miss its timeout for ever.
    Move = fun(Pid, Old, New) ->
        process_info(Pid, group_leader) =:= {group_leader, Old} andalso group_leader(New, Pid)
    end,
    Check = fun() ->
        erlang:send_after(2500, Self, check),
        erase(has_printed) =:= undefined andalso atomics:get(Counters, 3) > 0 andalso begin
            [catch Move(Pid, Self, Leader) || Pid <- Find(processes(), [Self])],
            RemoveFilter()
        end
    end,
    Text = fun
        ({put_chars, Encoding, Chars}) -> unicode:characters_to_binary(Chars, Encoding);
        ({put_chars, Encoding, io_lib, Function, Arguments}) ->
            unicode:characters_to_binary(apply(io_lib, Function, Arguments), Encoding);
        (_) -> none
    end,
    % Returns the size of what it has sent. Leader itself answers all other requests, and errors.
    Pass = fun({io_request, From, ReplyAs, Request} = Message) ->
        case catch Text(Request) of
            Binary when is_binary(Binary) ->
                Size = byte_size(Binary) + 64,
                Send({io_request, Self, Size, {put_chars, unicode, Binary}}),
                catch erlang:send(From, {io_reply, ReplyAs, ok}, [noconnect]),
                Size;
            _ -> Send(Message), 0
        end
    end,
    % The second argument says whether Leader is too far behind.
    Serve = fun
        Serve(Unread, true) ->
            receive
                {io_reply, Size, _} -> Serve(Unread - Size, Unread - Size >= 262144);
                stop -> ok;
                {'DOWN', _, _, Guard, _} -> ok
            end;
        Serve(Unread, false) ->
            Change = receive
                {io_reply, Size, _} -> -Size;
                {io_request, _, _, _} = Message -> NeedFilter(), Pass(Message);
                {stream, Pid} -> NeedFilter(), catch Move(Pid, Leader, Self), 0;
                stop -> stop;
                {'DOWN', _, _, Guard, _} -> stop;
                check -> Check(), 0;
                Other -> Send(Other), 0
            end,
            case Change of
                stop -> ok;
                _ -> Serve(Unread + Change, Unread + Change >= 262144)
            end
    end,
    Finish = fun Finish() ->
        receive {io_request, _, _, _} = Message -> Pass(Message), Finish() after 0 -> ok end
    end,

    Check(),
    Serve(0, false),
    % The reports of crashed processes pass through logger_proxy, and still need the filter.
    catch logger_olp:info(logger_proxy),
    RemoveFilter(),
    Finish()
end.
