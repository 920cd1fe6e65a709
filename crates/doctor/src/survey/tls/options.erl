% Returns how this node uses TLS for distribution: its release, the seconds of its clock, the
% options of the server and of the client, and the certificates in the files that they name. Keys
% and passwords stay here.
Flags = case init:get_argument(ssl_dist_opt) of
    {ok, Words} -> lists:append(Words);
    error -> []
end,
Keys = [certfile, cacertfile, verify, fail_if_no_peer_cert, server_name_indication, versions],
Role = fun(Name) ->
    Options = case catch ets:lookup(ssl_dist_opts, Name) of
        [{Name, List}] -> List;
        _ -> []
    end,
    Value = fun(Key) ->
        Flag = atom_to_list(Name) ++ "_" ++ atom_to_list(Key),
        case {lists:dropwhile(fun(Word) -> Word =/= Flag end, Flags), lists:keyfind(Key, 1, Options)} of
            {[Flag, Given | _], _} -> [{Key, Given}];
            {_, {Key, Given}} -> [{Key, Given}];
            _ -> []
        end
    end,
    Others = [Key || Key <- [cert, certs_keys, cacerts], lists:keymember(Key, 1, Options)],
    lists:flatmap(Value, Keys) ++ [{Key, given} || Key <- Others]
end,
% The default has changed within OTP 29. The node shows it unless its client options replace it.
Versions = try
    false = lists:keymember(versions, 1, Role(client)),
    {versions, _} = lists:keyfind(versions, 1, inet_tls_dist:get_ssl_client_options())
catch error:_ ->
    {versions, ['tlsv1.3' || erlang:system_info(version) >= "17.1"] ++ ['tlsv1.2']}
end,
Roles = [lists:ukeysort(1, Role(Side) ++ [Versions]) || Side <- [server, client]],
Certificates = fun(File) ->
    case file:read_file(File) of
        {ok, Text} ->
            % The file may also contain the key, so replace an error whose stack trace has its text.
            Entries = try public_key:pem_decode(Text) catch _:_ -> exit(malformed_pem) end,
            [Der || {'Certificate', Der, not_encrypted} <- Entries];
        {error, _} -> []
    end
end,
Files = lists:usort([File || Options <- Roles, {Key, File} <- Options, Key =:= certfile orelse Key =:= cacertfile]),
{list_to_integer(erlang:system_info(otp_release)), erlang:system_time(second),
 list_to_tuple(Roles), [{File, Certificates(File)} || File <- Files]}.
