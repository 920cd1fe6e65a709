//! What may sign a certificate, and for which hosts.

use std::fs;

use beamlink::tls::{TlsOptions, Verify};
use interop::{Missing, Otp};

use crate::harness::on_ground;
use crate::tls::ground::TlsHost;

const CA: &str = "basicConstraints=CA:TRUE";

/// Each has the extensions of a root and of the certificate that it signs, those of the node's
/// certificate below that, and whether the node is accepted at 127.0.0.1. The CA file has the
/// first two.
const CHAINS: [(&[&str], &str, &[&str], bool); 5] = [
    (&[CA], CA, &[], true),
    (&[CA], "basicConstraints=CA:FALSE", &[], false),
    (&[CA], "subjectAltName=DNS:other", &[], false),
    (
        &[CA, "nameConstraints=permitted;DNS:only.example"],
        CA,
        &[],
        false,
    ),
    (
        &[CA, "nameConstraints=permitted;IP:10.0.0.0/255.0.0.0"],
        CA,
        &["subjectAltName=DNS:127.0.0.1"],
        false,
    ),
];

#[test]
fn only_an_authority_signs_and_within_its_constraints() {
    let ground = Otp::chosen().and_then(|otp| TlsHost::new(&otp));
    on_ground(ground, |ground| {
        for (at, (root, middle, leaf, is_accepted)) in CHAINS.into_iter().enumerate() {
            sign(&ground, "root", "", root).unwrap();
            sign(&ground, "middle", "root", &[middle]).unwrap();
            sign(&ground, "127.0.0.1", "middle", leaf).unwrap();
            let path = |file: &str| ground.certificates.folder().join(file);
            let both = ["root.pem", "middle.pem"].map(|file| fs::read(path(file)).unwrap());
            fs::write(path("both.pem"), both.concat()).unwrap();
            let tls = TlsOptions::new().certfile(path("127.0.0.1.pem"));
            let tls = tls.keyfile(path("127.0.0.1.key")).verify(Verify::None);
            let name = format!("zz_maint_{at}@127.0.0.1");
            let node = ground.builder(&name).hidden(true).tls(tls.load().unwrap());
            let node = ground.run(node.start()).unwrap();
            // The flag also overrides the variable.
            let output = std::process::Command::new(env!("CARGO_BIN_EXE_beamlink"))
                .args(["ping", &name, "--tls-ca"])
                .arg(path("both.pem"))
                .env_clear()
                .env("BEAMLINK_TLS_VERIFY", "none")
                .env("ERL_EPMD_PORT", ground.epmd.port().to_string())
                .env("RELEASE_COOKIE", crate::tls::ground::COOKIE)
                .output()
                .unwrap();
            let expected = if is_accepted { 0 } else { 13 };
            assert_eq!(output.status.code(), Some(expected), "{at}: {output:?}");
            ground.run(node.stop());
        }
    });
}

/// Creates `NAME.pem` and `NAME.key`. The certificate is self-signed if `issuer` is empty.
fn sign(ground: &TlsHost, name: &str, issuer: &str, extensions: &[&str]) -> Result<(), Missing> {
    let files = &ground.certificates;
    files.openssl(&format!(
        "req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} \
         -keyout {name}.key -out request"
    ))?;
    let signer = match issuer {
        "" => format!("-signkey {name}.key"),
        _ => format!("-CA {issuer}.pem -CAkey {issuer}.key"),
    };
    let extensions = format!("subjectKeyIdentifier=hash\n{}", extensions.join("\n"));
    files.sign_request(name, &extensions, &signer)
}
