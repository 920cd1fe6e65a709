//! Generates the certificates and the options of two nodes, for the differential test.

use std::fs;
use std::path::PathBuf;

use interop::Certificates;
use rand::rngs::StdRng;

use crate::harness::pick;

/// The arguments of `openssl genpkey -algorithm`.
const RSA: &str = "RSA";
const ED25519: &str = "ED25519";
const KEYS: [&str; 7] = [RSA, RSA, "P-256", "P-256", "P-384", "P-521", ED25519];

const SHA1: &str = " -sha1";
const PSS: &str = " -sigopt rsa_padding_mode:pss";

pub(super) const ANY_HOST: &str = "{server_name_indication, disable}";
pub(super) const WILDCARDS: &str =
    "{customize_hostname_check, [{match_fun, public_key:pkix_verify_hostname_match_fun(https)}]}";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// The host is in `subjectAltName`, in each form that fits it.
    Usual,
    CommonName,
    /// Signed without extensions.
    Version1,
    /// With `CA:TRUE`.
    Authority,
    Wildcard,
    AddressAsIp,
    AddressAsDns,
    ServerAuthOnly,
    /// One certificate for both nodes, which is their `cacertfile`, too.
    SelfSigned,
}

/// Where the intermediate certificate is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Chain {
    None,
    InCertfile,
    /// Each node has an intermediate of its own.
    InCacertfile,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum KeyFile {
    Pkcs8,
    Encrypted,
    Traditional,
    TraditionalEncrypted,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    Expired,
    Untrusted,
    OtherHost,
}

#[derive(Debug, Clone)]
pub(super) struct Case {
    authority_key: &'static str,
    key: &'static str,
    signature: &'static str,
    pub(super) form: Form,
    chain: Chain,
    key_file: KeyFile,
    /// Whether the nodes are named by their addresses.
    pub(super) by_address: bool,
    pub(super) verifies: bool,
    versions: &'static str,
    pub(super) client_option: &'static str,
    pub(super) fault: Option<Fault>,
}

impl Case {
    pub(super) fn random(random: &mut StdRng) -> Case {
        use Form::*;
        let authority_key = pick(random, &KEYS);
        let signatures: &[&str] = match authority_key {
            ED25519 => &[""],
            RSA => &["", "", " -sha384", " -sha512", PSS, SHA1],
            _ => &["", "", " -sha384", " -sha512"],
        };
        let usual = [
            Usual, Usual, Usual, CommonName, Version1, Authority, Wildcard,
        ];
        let rare = [AddressAsIp, AddressAsDns, ServerAuthOnly, SelfSigned];
        let form = pick(random, &[&usual[..], &rare].concat());
        let faults = [Fault::Expired, Fault::Untrusted, Fault::OtherHost].map(Some);
        let key = pick(random, &KEYS);
        let key_files = [
            KeyFile::Pkcs8,
            KeyFile::Encrypted,
            KeyFile::Traditional,
            KeyFile::TraditionalEncrypted,
        ];
        let versions = ["", "", "{versions, ['tlsv1.2']}", "{versions, ['tlsv1.3']}"];
        Case {
            authority_key,
            key,
            signature: pick(random, signatures),
            form,
            chain: pick(
                random,
                &[Chain::None, Chain::InCertfile, Chain::InCacertfile],
            ),
            key_file: pick(random, &key_files[..if key == ED25519 { 2 } else { 4 }]),
            by_address: match form {
                AddressAsIp | AddressAsDns => true,
                Wildcard => false,
                _ => pick(random, &[false, false, true]),
            },
            verifies: pick(random, &[true, true, true, true, true, false]),
            versions: pick(random, &versions),
            client_option: pick(random, &["", "", "", ANY_HOST, WILDCARDS]),
            fault: pick(random, &[&faults[..], &[None; 9]].concat()).filter(|_| form != SelfSigned),
        }
    }

    /// Returns whether beamlink may ask for the fingerprint of a certificate.
    pub(super) fn may_need_pins(&self) -> bool {
        matches!(self.form, Form::Version1 | Form::Authority)
            || [SHA1, PSS].contains(&self.signature)
    }

    /// Returns the codes of the findings that would explain why the nodes do not connect.
    pub(super) fn causes(&self) -> Vec<&'static str> {
        let mut causes = Vec::from_iter(self.fault.map(|fault| match fault {
            Fault::Expired => "certificate-expired",
            Fault::Untrusted => "certificate-authority-unknown",
            Fault::OtherHost => "certificate-other-host",
        }));
        causes.extend(match self.form {
            Form::CommonName | Form::Version1 => &["certificate-without-san"][..],
            Form::Wildcard | Form::AddressAsIp | Form::AddressAsDns => &["certificate-other-host"],
            Form::ServerAuthOnly => &["certificate-usage"],
            Form::SelfSigned => &["certificate-authority-unknown"],
            Form::Usual | Form::Authority => &[],
        });
        // OTP 25 does not complete such a chain.
        if (self.signature, self.chain) == (PSS, Chain::InCacertfile) {
            causes.push("certificate-authority-unknown");
        }
        // Some releases lack these algorithms with some versions of TLS.
        if [SHA1, PSS].contains(&self.signature)
            || [self.key, self.authority_key].contains(&ED25519)
        {
            causes.extend(["no-common-cipher", "handshake-failed"]);
        }
        causes
    }

    /// Writes the files of the nodes on these hosts, and returns their option files.
    pub(super) fn write(&self, files: &Certificates, hosts: [&str; 2]) -> [PathBuf; 2] {
        let files = Files(files);
        files.self_signed("root", self.authority_key, "");
        files.self_signed("stranger", "P-256", "");
        if self.form == Form::SelfSigned {
            let names = hosts.map(names_of).join(",");
            files.self_signed(
                "shared",
                self.key,
                &format!(" -addext subjectAltName={names}"),
            );
        }
        [0, 1].map(|at| self.write_node(&files, &format!("node{at}"), hosts[at]))
    }

    fn write_node(&self, files: &Files<'_>, node: &str, host: &str) -> PathBuf {
        let between = format!("above_{node}");
        let (key, certificates, mut authorities) = match (self.form, self.chain) {
            (Form::SelfSigned, _) => (
                files.key("shared", self.key),
                vec!["shared"],
                vec!["shared"],
            ),
            (_, Chain::None) => (
                self.issue(files, node, host, "root"),
                vec![node],
                vec!["root"],
            ),
            (_, chain) => {
                let extensions = "basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign";
                let by = (files.key("root", self.authority_key), "root");
                files.sign(
                    (&between, self.authority_key),
                    &between,
                    extensions,
                    by,
                    " -days 90",
                );
                let key = self.issue(files, node, host, &between);
                match chain {
                    Chain::InCertfile => (key, vec![node, &between], vec!["root"]),
                    _ => (key, vec![node], vec![&between, "root"]),
                }
            }
        };
        if self.fault == Some(Fault::Untrusted) {
            authorities = vec!["stranger"];
        }
        let convert = match self.key_file {
            KeyFile::Pkcs8 => "",
            KeyFile::Encrypted => " -aes256 -passout pass:sesame",
            KeyFile::Traditional => " -traditional",
            KeyFile::TraditionalEncrypted => " -traditional -aes256 -passout pass:sesame",
        };
        files.openssl(&format!("pkey -in {key} -out {node}.keyfile{convert}"));
        let verify = if self.verifies {
            "verify_peer"
        } else {
            "verify_none"
        };
        let both = format!(
            "{{certfile, {:?}}}, {{keyfile, {:?}}}, {{cacertfile, {:?}}}, \
             {{password, \"sesame\"}}, {{verify, {verify}}}",
            files.join(&format!("{node}.certfile"), &certificates),
            files.path(&format!("{node}.keyfile")),
            files.join(&format!("{node}.cacertfile"), &authorities),
        );
        let role = |more: &str| {
            let options = [&both, self.versions, more].into_iter();
            Vec::from_iter(options.filter(|option| !option.is_empty())).join(", ")
        };
        let server = role(if self.verifies {
            "{fail_if_no_peer_cert, true}"
        } else {
            ""
        });
        let client = role(self.client_option);
        let optfile = files.path(&format!("{node}.conf"));
        fs::write(
            &optfile,
            format!("[{{server, [{server}]}}, {{client, [{client}]}}]."),
        )
        .unwrap();
        optfile
    }

    /// Creates the certificate of a node, and returns the file with its key.
    fn issue(&self, files: &Files<'_>, node: &str, host: &str, issuer: &str) -> String {
        let host = match (self.fault, self.by_address) {
            (Some(Fault::OtherHost), true) => "192.0.2.1",
            (Some(Fault::OtherHost), false) => "other.example.org",
            _ => host,
        };
        let usual = format!("subjectAltName={}", names_of(host));
        let extensions = match self.form {
            Form::Usual | Form::SelfSigned => usual,
            Form::CommonName => "basicConstraints=CA:FALSE".to_owned(),
            Form::Version1 => String::new(),
            Form::Authority => format!("{usual}\nbasicConstraints=CA:TRUE"),
            Form::Wildcard => format!("subjectAltName=DNS:*.{}", host.split_once('.').unwrap().1),
            Form::AddressAsIp => format!("subjectAltName=IP:{host}"),
            Form::AddressAsDns => format!("subjectAltName=DNS:{host}"),
            Form::ServerAuthOnly => format!("{usual}\nextendedKeyUsage=serverAuth"),
        };
        let validity = match self.fault {
            Some(Fault::Expired) => Certificates::EXPIRED,
            _ => "-days 90",
        };
        let more = format!(" {validity}{}", self.signature);
        let by = (files.key(issuer, self.authority_key), issuer);
        files.sign((node, self.key), host, &extensions, by, &more);
        files.key(node, self.key)
    }
}

/// Returns the `subjectAltName` that every release accepts for `host`.
pub(super) fn names_of(host: &str) -> String {
    match host.parse::<std::net::IpAddr>() {
        Ok(_) => format!("DNS:{host},IP:{host}"),
        Err(_) => format!("DNS:{host}"),
    }
}

struct Files<'a>(&'a Certificates);

impl Files<'_> {
    fn openssl(&self, arguments: &str) {
        self.0.openssl(arguments).unwrap();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.folder().join(name)
    }

    /// Returns the file with the key of this kind that `owner` has in all cases.
    fn key(&self, owner: &str, kind: &str) -> String {
        let file = format!("{owner}-{kind}.key");
        if !self.path(&file).exists() {
            let curve = if kind.starts_with("P-") {
                "EC -pkeyopt ec_paramgen_curve:"
            } else {
                ""
            };
            self.openssl(&format!("genpkey -algorithm {curve}{kind} -out {file}"));
        }
        file
    }

    fn self_signed(&self, name: &str, kind: &str, more: &str) {
        let key = self.key(name, kind);
        self.openssl(&format!(
            "req -x509 -key {key} -subj /CN={name} -days 90 -out {name}.pem{more}"
        ));
    }

    fn sign(
        &self,
        (name, kind): (&str, &str),
        common_name: &str,
        extensions: &str,
        (issuer_key, issuer): (String, &str),
        more: &str,
    ) {
        let key = self.key(name, kind);
        self.openssl(&format!(
            "req -new -key {key} -subj /CN={common_name} -out request"
        ));
        let arguments = format!("-CA {issuer}.pem -CAkey {issuer_key}{more}");
        self.0.sign_request(name, extensions, &arguments).unwrap();
    }

    /// Writes these certificates into one file.
    fn join(&self, file: &str, names: &[&str]) -> PathBuf {
        let each = names
            .iter()
            .map(|name| fs::read(self.path(&format!("{name}.pem"))).unwrap());
        fs::write(self.path(file), each.collect::<Vec<_>>().concat()).unwrap();
        self.path(file)
    }
}
