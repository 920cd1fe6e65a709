//! How a node uses TLS for distribution.

use std::time::{Duration, SystemTime};

use super::facts::Facts;
use super::peer::Peer;
use super::terms::{field, text};
use crate::NodeName;
use crate::otp::erpc::{self, Script};
use crate::term::{Term, from_term};

/// The time limit for a node that is asked by another one.
const LIMIT: Duration = Duration::from_secs(3);

/// The result of `options.erl`.
type Answer = (u32, u64, (Term, Term), Vec<(Term, Vec<Term>)>);

fn script() -> Script {
    Script::new(include_bytes!("tls/options.etf"))
}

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
        // Check that TLS distribution runs by looking for its supervisor. The value of
        // `-proto_dist` does not show that, because it may name a wrapper such as `ekka`.
        let supervisor = peer.get("erlang", "whereis", vec![Term::atom("ssl_dist_sup")]);
        supervisor.await?.as_pid()?;
        TlsUse::read(peer.run(script()).await.ok()?, SystemTime::now())
    }

    /// Lets `peer` ask a node to which it is connected, and which we cannot ask ourselves.
    pub(super) async fn ask_by(peer: Peer<'_>, node: &NodeName) -> Option<TlsUse> {
        let request = script().request(node).via(peer.node()).timeout(LIMIT);
        let answer = erpc::call(peer.runtime(), request).await.ok()?;
        TlsUse::read(from_term(&answer).ok()?, SystemTime::now())
    }

    fn read(
        (release, seconds, (server, client), files): Answer,
        asked: SystemTime,
    ) -> Option<TlsUse> {
        Some(TlsUse {
            clock: SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(seconds))?,
            asked,
            release,
            server: TlsRole::read(&server, &files, release, false),
            client: TlsRole::read(&client, &files, release, true),
        })
    }
}

impl TlsRole {
    fn read(options: &Term, files: &[(Term, Vec<Term>)], release: u32, is_client: bool) -> TlsRole {
        let option = |key| field(options, key);
        let word = |key| option(key).and_then(text);
        let in_file = |key| {
            let found = files.iter().filter(|(name, _)| Some(name) == option(key));
            let certificates = found.flat_map(|(_, list)| list).filter_map(Term::as_binary);
            certificates.map(|der| der.to_vec()).collect()
        };
        let versions = match option("versions") {
            // The option is a list of atoms, or a single version if it was given as a command-line
            // flag.
            Some(Term::List(list)) if list.iter().all(|version| version.as_atom().is_some()) => {
                list.iter().filter_map(text).collect()
            }
            Some(given) => text(given).into_iter().collect(),
            None => vec!["tlsv1.2".to_owned()],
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
                // Without the option, only a client verifies, and only since OTP 26.
                None => is_client && release >= 26,
            },
            requires: word("fail_if_no_peer_cert").as_deref() != Some("false"),
            // A client checks the host name unless `server_name_indication` is `disable`. OTP 25
            // ignores that option, and always checks.
            checks_host: is_client
                && (release < 26 || word("server_name_indication").as_deref() != Some("disable")),
            versions,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_of_both_roles() {
        let answer = "{25,1797892856,{[{certfile,\"/a.pem\"},{cacertfile,\"/ca.pem\"},\
            {verify,verify_peer},\
            {versions,['tlsv1.3']}],[{verify,\"verify_none\"},{server_name_indication,disable}]},\
            [{\"/a.pem\",[<<1>>,<<2>>]},{\"/ca.pem\",[<<3>>]}]}";
        let answer = from_term(&Term::parse_erlang(answer).unwrap()).unwrap();
        let found = TlsUse::read(answer, SystemTime::UNIX_EPOCH).unwrap();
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
