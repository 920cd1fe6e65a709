% Answers Questions whose answers may contain a secret. Visitor is the node that asks. Info and
% Nonce are the constants of the format (docs/PROTOCOL.md, "Sealed answers"), and CryptoAtoms is the
% number of free atoms that loading crypto needs.
%
% Returns one of these for each question:
%
%   {clear, Value}          Value contains no secret
%   {sealed, Salt, Bytes}   the encrypted external format of a Value that contains one
%   no_crypto | no_atoms    Value contains a secret, and this node cannot encrypt it
%   nocookie                Value contains a secret, and everybody knows the cookie
%   failed                  the question has raised an error
%
% The script catches every error, because a stack trace has the arguments of calls. It has no funs
% and no bit syntax, because evaluating those loads modules, and the code server may hang.

% Proven is the cookie that the visitor has proven in its handshake. Read it only once, because each
% reading waits for the auth server, which takes long on an overloaded node. If the reading fails,
% Proven is not an atom, and so each question fails.
Proven = try erlang:get_cookie(Visitor) catch _:_ -> {failed} end,
[try
     true = is_atom(Proven),
     Found = case Question of
         % The visitor knows the cookie of its connection, so only another one is returned.
         {cookie, Node} ->
             case erlang:get_cookie(Node) of
                 Proven -> {public, same};
                 Cookie -> {secret, {other, Cookie}}
             end;
         {variable, Name} ->
             case os:getenv(Name, "") of
                 "" -> {public, ""};
                 Text -> {secret, Text}
             end;
         {running_gossip, Pid} ->
             % Take only the first two elements of Gossip's meta, the address and the port in use,
             % because another element is the secret. Take nothing of AuthenticatedGossip's meta,
             % which is a map with the key.
             case sys:get_state(Pid) of
                 #{config := Config, meta := Meta} when tuple_size(Meta) >= 2 ->
                     {gossip, Config, {element(1, Meta), element(2, Meta)}};
                 #{config := Config} ->
                     {gossip, Config, nil}
             end;
         configured_gossip ->
             Topologies = application:get_env(libcluster, topologies, []),
             Configs = [proplists:get_value(config, Spec, [])
                        || is_list(Topologies), {_, Spec} <- Topologies, is_list(Spec),
                           {strategy, Module} <- [lists:keyfind(strategy, 1, Spec)],
                           is_atom(Module), lists:suffix(".Gossip", atom_to_list(Module))],
             case Configs of
                 [First | _] -> {gossip, First, nil};
                 [] -> {public, nil}
             end
     end,

     % Of a strategy's options, only those that the doctor compares leave the node.
     {Kind, Value} = case Found of
         {gossip, Given, AddressAndPort} ->
             Keys = [secret, port, if_addr, multicast_addr, broadcast_only, max_clock_skew],
             Pairs = if
                 is_list(Given) -> Given;
                 is_map(Given) -> maps:to_list(Given);
                 true -> []
             end,
             Options = [Pair || Key <- Keys, {_, _} = Pair <- [lists:keyfind(Key, 1, Pairs)]],
             State = #{config => Options, meta => AddressAndPort},
             case lists:keyfind(secret, 1, Options) of
                 {secret, Secret} when Secret =/= nil -> {secret, State};
                 _ -> {public, State}
             end;
         _ ->
             Found
     end,

     % The first call of crypto loads it, and a full atom table would stop the node.
     FreeAtoms = erlang:system_info(atom_limit) - erlang:system_info(atom_count),
     MayUseCrypto = erlang:module_loaded(crypto) orelse FreeAtoms >= CryptoAtoms,
     case {Kind, MayUseCrypto} of
         {public, _} ->
             {clear, Value};
         {secret, _} when Proven =:= nocookie ->
             nocookie;
         {secret, false} ->
             no_atoms;
         {secret, true} ->
             try
                 Salt = crypto:strong_rand_bytes(32),
                 % For a key of 32 bytes, HKDF-SHA256 is these two HMACs (RFC 5869).
                 Extracted = crypto:mac(hmac, sha256, Salt, atom_to_binary(Proven, latin1)),
                 AesKey = crypto:mac(hmac, sha256, Extracted, [Info, 1]),
                 {Ciphertext, Tag} = crypto:crypto_one_time_aead(
                     aes_256_gcm, AesKey, Nonce, term_to_binary(Value), [], true),
                 {sealed, Salt, iolist_to_binary([Ciphertext, Tag])}
             catch
                 _:_ -> no_crypto
             end
     end
 catch
     _:_ -> failed
 end || Question <- Questions].
