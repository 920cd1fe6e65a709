//! Handshakes between two beamlink nodes, in memory.

use std::path::PathBuf;

use interop::{Certificate, Certificates};
use rustls::Connection;

use super::*;

/// Runs the handshake, and returns the first error of either side.
fn agree(client: &Tls, server: &Tls, host: &str) -> Result<(), TlsError> {
    let (mut client, _) = client.dial(host)?;
    let mut server = server.accept()?;
    let pass = |from: &mut Connection, to: &mut Connection| {
        let mut bytes = Vec::new();
        while from.wants_write() {
            from.write_tls(&mut bytes).unwrap();
        }
        let mut rest = &bytes[..];
        while !rest.is_empty() {
            to.read_tls(&mut rest).unwrap();
            to.process_new_packets()
                .map_err(|error| TlsError::from(&error))?;
        }
        Ok::<(), TlsError>(())
    };
    for _ in 0..4 {
        pass(&mut client, &mut server)?;
        pass(&mut server, &mut client)?;
    }
    assert!(!client.is_handshaking() && !server.is_handshaking());
    Ok(())
}

fn options(own: &Certificate, ca: PathBuf) -> TlsOptions {
    TlsOptions::new()
        .certfile(&own.certfile)
        .keyfile(&own.keyfile)
        .cacertfile(ca)
}

/// OTP 25, 27 and 29 refuse self-signed certificates, too, even if they are in `cacertfile`.
#[test]
fn an_unusual_certificate_is_refused_by_name() {
    let Ok(ca) = Certificates::new() else {
        return interop::skip("certificates", &interop::Missing("no openssl".to_owned()));
    };
    let good = ca.host("app").unwrap();
    let openssl = |arguments: &str| ca.openssl(arguments).unwrap();
    openssl(
        "req -x509 -key app.key -days 30 -subj /CN=app -addext subjectAltName=DNS:app -out self.pem",
    );
    openssl("x509 -req -in app.csr -CA ca.pem -CAkey ca.key -days 30 -out old.pem");
    std::fs::write(
        ca.folder().join("ca.ext"),
        "basicConstraints=CA:TRUE\nsubjectAltName=DNS:app\n",
    )
    .unwrap();
    openssl(
        "x509 -req -in app.csr -CA ca.pem -CAkey ca.key -days 30 -extfile ca.ext -out authority.pem",
    );
    let trusted = ca.folder().join("trusted.pem");
    let all = ["ca.pem", "self.pem"].map(|file| std::fs::read(ca.folder().join(file)).unwrap());
    std::fs::write(&trusted, all.concat()).unwrap();

    let usual = options(&good, trusted.clone()).load().unwrap();
    assert_eq!(agree(&usual, &usual, "app"), Ok(()));
    for (file, told) in [
        ("self.pem", "it is self-signed"),
        ("old.pem", "it is of X.509 version 1"),
        ("authority.pem", "it is that of an authority"),
    ] {
        let own = Certificate {
            certfile: ca.folder().join(file),
            ..good.clone()
        };
        let unusual = options(&own, trusted.clone()).load().unwrap();
        for result in [
            agree(&usual, &unusual, "app"),
            agree(&unusual, &usual, "app"),
        ] {
            let error = result.unwrap_err().to_string();
            let expected = format!("we refuse its certificate: {told}");
            assert!(error.starts_with(&expected), "{file}: {error}");
        }
        let unverified = options(&own, trusted.clone()).verify(Verify::None);
        let unverified = unverified.load().unwrap();
        assert_eq!(agree(&unverified, &unverified, "app"), Ok(()), "{file}");
    }
}

#[test]
fn files_are_read_again_and_stay_if_they_cannot_be_used() {
    let Ok(ca) = Certificates::new() else {
        return interop::skip("certificates", &interop::Missing("no openssl".to_owned()));
    };
    let [app, other] = ["app", "other"].map(|host| ca.host(host).unwrap());
    let tls = options(&app, ca.cacertfile()).load().unwrap();
    let is_for = |host: &str| agree(&tls, &tls, host).is_ok();
    assert!(is_for("app") && !is_for("other"));

    // The authority may come first in the file.
    let chain = [ca.cacertfile(), other.certfile.clone()].map(|file| std::fs::read(file).unwrap());
    std::fs::write(&app.certfile, chain.concat()).unwrap();
    let error = tls.reload().unwrap_err().to_string();
    assert!(error.contains("does not belong to"), "{error}");
    assert!(is_for("app"));
    std::fs::copy(&other.keyfile, &app.keyfile).unwrap();
    tls.reload().unwrap();
    assert!(is_for("other") && !is_for("app"));

    let options = options(&other, ca.cacertfile()).verify(Verify::Chain);
    tls.replace_by(&options.load().unwrap());
    assert!(is_for("app"));
}
