use super::*;

fn read(arguments: &str, file: &str) -> Result<TlsOptions, OptionFault> {
    let mut reader = Reader::new();
    reader.arguments(arguments.split_whitespace())?;
    if !file.is_empty() {
        reader.file(file, "ssl.conf")?;
    }
    Ok(reader.finish())
}

/// As in RabbitMQ's guide, with the comments that people leave.
const RABBITMQ: &str = r#"%% Distribution over TLS
[
  {server, [
    {cacertfile, "/etc/rabbitmq/ca.pem"},  % it's ours
    {certfile,   "/etc/rabbitmq/cert.pem"},
    %{keyfile,   "/old/key.pem"},
    {keyfile,    "/etc/rabbitmq/key.pem"},
    {password,   "p%[ss"},
    {secure_renegotiate, true},
    {verify, verify_peer},
    {fail_if_no_peer_cert, false}
  ]},
  {client, [
    {cacertfile, <<"/etc/rabbitmq/ca.pem">>},
    {certs_keys, [#{certfile => "/a.pem", keyfile => "/a.key"}]},
    {certfile,   "/etc/rabbitmq/cert.pem"},
    {server_name_indication, disable},
    {versions, ['tlsv1.3', 'tlsv1.2', 'tlsv1.1']},
    {verify_fun, {fun(_, _, S) -> {valid, S} end, []}},
    {partial_chain, fun(Chain) -> X = hd(Chain), {trusted_ca, X} end},
    {ciphers, ["ECDHE-RSA-AES256-GCM-SHA384",
               #{key_exchange => any, cipher => aes_128_gcm, mac => aead, prf => sha256},
               {ecdhe_rsa, aes_128_gcm, aead, sha256}]},
    inet6,
    {verify, verify_peer}
  ]}
].
"#;

#[test]
fn the_file_of_a_node_is_understood() {
    let options = read("", RABBITMQ).unwrap();
    let path = |path: &str| Some(PathBuf::from(path));
    let server = &options.server;
    assert_eq!(server.certfile, path("/etc/rabbitmq/cert.pem"));
    assert_eq!(server.keyfile, path("/etc/rabbitmq/key.pem"));
    assert_eq!(
        server.password.as_deref().map(String::as_str),
        Some("p%[ss")
    );
    assert_eq!(server.verify, Verify::Full);
    assert!(!server.fail_if_no_peer_cert);
    let client = &options.client;
    assert_eq!(client.cacertfile, path("/etc/rabbitmq/ca.pem"));
    assert_eq!(client.certfile, path("/a.pem"));
    assert_eq!(client.keyfile, path("/a.key"));
    assert_eq!(client.server_name, ServerName::Disabled);
    assert_eq!(client.versions, [TlsVersion::Tls13, TlsVersion::Tls12]);
    let ciphers = [
        "ECDHE-RSA-AES256-GCM-SHA384",
        "aes_128_gcm_sha256",
        "ecdhe_rsa_aes_128_gcm_sha256",
    ];
    assert_eq!(client.ciphers, ciphers);
    let warnings = options.warnings().join("\n");
    assert!(
        warnings.starts_with("ssl.conf: verify_fun is ignored: "),
        "{warnings}"
    );
    assert!(
        warnings.contains("ssl.conf: partial_chain is ignored: "),
        "{warnings}"
    );
    assert_eq!(options.warnings().len(), 2, "{warnings}");
    let shown = format!("{options:?}");
    assert!(!shown.contains("p%[ss"), "{shown}");
}

#[test]
fn arguments_come_before_the_file() {
    let arguments = "server_certfile /b.pem client_verify verify_none client_versions tlsv1.2 \
        client_secure_renegotiate true client_depth 3 server_ciphers A:B";
    let options = read(arguments, RABBITMQ).unwrap();
    assert_eq!(options.server.certfile, Some(PathBuf::from("/b.pem")));
    assert_eq!(options.client.verify, Verify::None);
    assert_eq!(options.client.versions, [TlsVersion::Tls12]);
    assert_eq!(options.server.ciphers, ["A", "B"]);
    assert!(options.warnings()[0].starts_with("-ssl_dist_opt: depth is ignored"));
}

#[test]
fn what_is_not_set_is_as_in_otp_or_safer() {
    let defaults = |file: &str| {
        let options = read("", file).unwrap();
        let verify = (options.server.verify, options.client.verify);
        (
            verify,
            options.server.fail_if_no_peer_cert,
            options.warnings().len(),
        )
    };
    assert_eq!(
        defaults(r#"[{client, [{cacertfile, "a"}]}]."#),
        ((Verify::None, Verify::Full), true, 0)
    );
    assert_eq!(defaults("[]."), ((Verify::None, Verify::None), true, 1));
    let records = "[{server, [{renegotiate_at, 900}]}, {client, [{renegotiate_at, 500}]}].";
    assert_eq!(read("", records).unwrap().renegotiate_at, 500);
}

#[test]
fn faults_name_the_option_and_not_its_value() {
    for (file, fault) in [
        ("", "there is no value after server_certfile"),
        (
            "cert.pem",
            "it does not have the form [{server, […]}, {client, […]}].",
        ),
        (
            "[{server, Common ++ []}].",
            "it does not have the form [{server, […]}, {client, […]}].",
        ),
        (
            "[{server, [{certfile, os:getenv(\"X\")}]}].",
            "certfile (server) must be a path in quotes",
        ),
        (
            "[{client, [{password, secret}]}].",
            "password (client) must be a string in quotes",
        ),
        (
            "[{client, [{verify, true}]}].",
            "verify (client) must be verify_peer or verify_none",
        ),
        (
            "[{client, [{versions, ['tlsv1.1']}]}].",
            "versions (client) must be a list with 'tlsv1.3' or 'tlsv1.2': beamlink supports no older version",
        ),
    ] {
        let arguments = if file.is_empty() {
            "server_certfile"
        } else {
            ""
        };
        let found = match read(arguments, file) {
            Ok(options) => options.load().unwrap_err().to_string(),
            Err(fault) => format!("ssl.conf: {fault}"),
        };
        assert_eq!(found, format!("ssl.conf: {fault}"), "{file}");
    }
}
