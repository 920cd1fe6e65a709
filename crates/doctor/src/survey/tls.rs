//! How a node uses TLS for distribution.

use std::time::{Duration, SystemTime};

use super::facts::Facts;
use super::peer::Peer;
use super::terms::{field, text};
use crate::NodeName;
use crate::term::Term;

const OPTIONS: &str = include_str!("tls/options.erl");
/// The time limit for a node that is asked by another one, in milliseconds.
const LIMIT: i64 = 3_000;

/// How a node uses TLS for distribution.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TlsUse {
    /// The time of its clock when it was asked.
    pub(crate) clock: SystemTime,
    /// The time of our clock at that moment.
    pub(crate) asked: SystemTime,
    /// The number of its OTP release.
    pub(crate) release: u32,
    /// Its options for nodes that dial it.
    pub(crate) server: TlsRole,
    /// Its options for nodes that it dials.
    pub(crate) client: TlsRole,
}

/// The options of one role.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct TlsRole {
    /// The file with its certificate.
    pub(crate) certfile: Option<String>,
    /// The certificates in that file, in DER: that of the node is the first.
    pub(crate) chain: Vec<Vec<u8>>,
    /// Whether it has no certificate at all.
    pub(crate) is_without: bool,
    /// The file with the authorities that it trusts.
    pub(crate) cacertfile: Option<String>,
    /// These authorities, in DER. It may have others that are in no file.
    pub(crate) authorities: Vec<Vec<u8>>,
    /// Whether it checks the certificates of others.
    pub(crate) verifies: bool,
    /// Whether a node without a certificate is refused, if certificates are checked.
    pub(crate) requires: bool,
    /// Whether the certificate must be for the host in the name of the node.
    pub(crate) checks_host: bool,
    /// The versions that are allowed, such as `tlsv1.2`.
    pub(crate) versions: Vec<String>,
}

impl TlsUse {
    /// Asks a node that uses TLS.
    pub(super) async fn ask(peer: Peer<'_>, facts: &Facts) -> Option<TlsUse> {
        let proto_dist = facts.proto_dist.as_deref()?;
        if !facts.is_beam() || proto_dist.ends_with("_tcp") {
            return None;
        }
        // `-proto_dist` may name a wrapper, such as `ekka`.
        let supervisor = peer.get("erlang", "whereis", vec![Term::atom("ssl_dist_sup")]);
        supervisor.await?.as_pid()?;
        let arguments = peer.parse(OPTIONS).await?;
        let answer = peer.get("erl_eval", "exprs", arguments).await?;
        TlsUse::read(&answer, release(facts.otp.as_deref()), SystemTime::now())
    }

    /// Lets `peer` ask a node to which it is connected, and which we cannot ask ourselves.
    pub(super) async fn ask_by(peer: Peer<'_>, node: &NodeName) -> Option<TlsUse> {
        let node = Term::Atom(node.atom().clone());
        let call = |module, function, arguments| {
            let call = vec![
                node.clone(),
                Term::atom(module),
                Term::atom(function),
                Term::list(arguments),
                Term::from(LIMIT),
            ];
            peer.get("erpc", "call", call)
        };
        let arguments = peer.parse(OPTIONS).await?;
        let (release_text, answer) = tokio::join!(
            call("erlang", "system_info", vec![Term::atom("otp_release")]),
            call("erl_eval", "exprs", arguments),
        );
        let found = release_text.as_ref().and_then(text);
        TlsUse::read(&answer?, release(found.as_deref()), SystemTime::now())
    }

    /// Reads `{value, [{Seconds, [Server, Client], Files}], _}`.
    fn read(answer: &Term, release: u32, asked: SystemTime) -> Option<TlsUse> {
        let [_value, only, _bindings] = answer.as_tuple()? else {
            return None;
        };
        let [seconds, roles, files] = only.as_list()?.first()?.as_tuple()? else {
            return None;
        };
        let [server, client] = roles.as_list()? else {
            return None;
        };
        let seconds = u64::try_from(seconds.as_int()?).ok()?;
        Some(TlsUse {
            clock: SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(seconds))?,
            asked,
            release,
            server: TlsRole::read(server, files, release, false),
            client: TlsRole::read(client, files, release, true),
        })
    }
}

impl TlsRole {
    fn read(options: &Term, files: &Term, release: u32, is_client: bool) -> TlsRole {
        let option = |key| field(options, key);
        let word = |key| option(key).and_then(text);
        let in_file = |key| {
            let file = option(key);
            let files = files.as_list().unwrap_or_default().iter();
            let mut found = files.filter_map(|pair| match pair.as_tuple()? {
                [name, list] if Some(name) == file => list.as_list(),
                _ => None,
            });
            let list = found.next().unwrap_or_default();
            let der = |term: &Term| match term {
                Term::Binary(bytes) => Some(bytes.to_vec()),
                _ => None,
            };
            list.iter().filter_map(der).collect::<Vec<_>>()
        };
        let versions = match option("versions") {
            // As a flag it is one word.
            Some(Term::List(list)) if list.iter().all(|version| version.as_atom().is_some()) => {
                list.iter().filter_map(text).collect()
            }
            Some(given) => text(given).into_iter().collect(),
            // OTP 25 and 27 have no other default.
            None if release < 28 => vec!["tlsv1.2".to_owned()],
            None => vec!["tlsv1.3".to_owned(), "tlsv1.2".to_owned()],
        };
        let identities = ["certfile", "cert", "certs_keys"];
        TlsRole {
            certfile: word("certfile"),
            chain: in_file("certfile"),
            is_without: identities.into_iter().all(|key| option(key).is_none()),
            cacertfile: word("cacertfile"),
            authorities: in_file("cacertfile"),
            verifies: match word("verify") {
                Some(verify) => verify == "verify_peer",
                // The default of clients since OTP 26.
                None => is_client && release >= 26,
            },
            requires: word("fail_if_no_peer_cert").as_deref() != Some("false"),
            // OTP 25 ignores the option.
            checks_host: is_client
                && (release < 26 || word("server_name_indication").as_deref() != Some("disable")),
            versions,
        }
    }
}

/// Returns the number of an OTP release, or a high one.
fn release(otp: Option<&str>) -> u32 {
    otp.and_then(|otp| otp.parse().ok()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_of_both_roles() {
        let answer = "{value,[{1797892856,[[{certfile,\"/a.pem\"},{cacertfile,\"/ca.pem\"},{verify,verify_peer},\
            {versions,['tlsv1.3']}],[{verify,\"verify_none\"},{server_name_indication,disable}]],\
            [{\"/a.pem\",[<<1>>,<<2>>]},{\"/ca.pem\",[<<3>>]}]}],[]}";
        let found = TlsUse::read(
            &Term::parse_erlang(answer).unwrap(),
            25,
            SystemTime::UNIX_EPOCH,
        )
        .unwrap();
        let server = &found.server;
        assert_eq!(server.certfile.as_deref(), Some("/a.pem"));
        assert_eq!(server.chain, [[1], [2]]);
        assert_eq!(server.authorities, [[3]]);
        assert!(server.verifies && server.requires && !server.is_without);
        assert_eq!(server.versions, ["tlsv1.3"]);
        let client = &found.client;
        assert!(client.is_without && !client.verifies);
        assert!(client.checks_host, "OTP 25 ignores `disable`");
        assert_eq!(client.versions, ["tlsv1.2"]);
    }
}
