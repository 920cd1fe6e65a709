//! Handshakes between two beamlink nodes, in memory.

use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use interop::{Certificate, Certificates};
use rustls::Connection;
use rustls::sign::{CertifiedKey, SingleCertAndKey};

use super::files::Files;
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

/// Creates `NAME.key` and `NAME.pem`, whose common name ends at `_`. `sign` are the arguments of
/// `openssl x509`.
fn issue(ca: &Certificates, name: &str, curve: &str, extensions: &str, sign: &str) -> Certificate {
    let key = format!("-newkey ec -pkeyopt ec_paramgen_curve:{curve} -nodes -keyout {name}.key");
    ca.openssl(&format!(
        "req {key} -subj /CN={} -out request",
        name.split('_').next().unwrap()
    ))
    .unwrap();
    ca.sign_request(name, extensions, sign).unwrap();
    Certificate {
        certfile: ca.folder().join(format!("{name}.pem")),
        keyfile: ca.folder().join(format!("{name}.key")),
    }
}

const BY_CA: &str = "-CA ca.pem -CAkey ca.key";
const SAN: &str = "subjectAltName=DNS:app\n";
const AUTHORITY: &str = "basicConstraints=CA:TRUE\n";

fn with_authority(test: impl FnOnce(&Certificates)) {
    match Certificates::new() {
        Ok(ca) => test(&ca),
        Err(missing) => interop::skip("certificates", &missing),
    }
}

fn refusal(client: &Tls, server: &Tls, host: &str) -> CertificateFault {
    match agree(client, server, host) {
        Err(TlsError::Certificate(fault)) => fault,
        other => panic!("{other:?}"),
    }
}

#[test]
fn an_unverifiable_certificate_must_be_our_own_or_pinned() {
    with_authority(|ca| {
        let usual = options(&issue(ca, "app", "P-256", SAN, BY_CA), ca.cacertfile());
        let (sha1, own_key) = (format!("{BY_CA} -sha1"), "-signkey app_self.key");
        for (name, extensions, sign, expected) in [
            ("app_self", SAN, own_key, "self-signed"),
            ("app_authority", AUTHORITY, BY_CA, "CA:TRUE"),
            ("app_sha1", SAN, &sha1, "SHA-1"),
        ] {
            let own = issue(ca, name, "P-256", extensions, sign);
            let trusted = if sign == own_key {
                own.certfile.clone()
            } else {
                ca.cacertfile()
            };
            let unusual = options(&own, trusted).load().unwrap();
            assert_eq!(agree(&unusual, &unusual, "app"), Ok(()), "{name}");
            let fault = refusal(&unusual, &unusual, "db");
            assert!(
                matches!(fault, CertificateFault::OtherHost { .. }),
                "{fault}"
            );

            let unusual = options(&own, ca.cacertfile()).load().unwrap();
            let strict = usual.clone().load().unwrap();
            let fault = refusal(&strict, &unusual, "app");
            let CertificateFault::Unverifiable {
                reason,
                fingerprint,
            } = &fault
            else {
                panic!("{name}: {fault}");
            };
            assert!(reason.contains(expected), "{reason}");
            assert_eq!(refusal(&unusual, &strict, "app"), fault);
            let pinned = usual
                .clone()
                .pin(fingerprint.parse().unwrap())
                .load()
                .unwrap();
            assert_eq!(agree(&pinned, &unusual, "app"), Ok(()), "{name}");
            assert_eq!(agree(&unusual, &pinned, "app"), Ok(()), "{name}");
            let fault = refusal(&pinned, &unusual, "db");
            assert!(
                matches!(fault, CertificateFault::OtherHost { .. }),
                "{fault}"
            );
        }
    });
}

fn fingerprint(own: &Certificate) -> Fingerprint {
    Fingerprint::of(&Files::default().certificates(&own.certfile, None).unwrap()[0])
}

#[test]
fn a_pin_turns_verification_on() {
    with_authority(|ca| {
        let [peer, own] = ["app_peer", "app_own"].map(|name| issue(ca, name, "P-256", SAN, BY_CA));
        let server = options(&peer, ca.cacertfile()).load().unwrap();
        let lenient = || {
            let options = TlsOptions::new().certfile(&own.certfile);
            options.keyfile(&own.keyfile).verify(Verify::None)
        };
        let right = lenient().pin(fingerprint(&peer)).load().unwrap();
        assert_eq!(agree(&right, &server, "app"), Ok(()));
        let wrong = lenient().pin(fingerprint(&own));
        let only_wrong = wrong.clone().cacertfile(ca.cacertfile()).only_pins();
        for options in [wrong.clone(), wrong.verify(Verify::None), only_wrong] {
            let fault = refusal(&options.load().unwrap(), &server, "app");
            assert_eq!(fault, CertificateFault::UnknownAuthority);
        }
    });
}

#[test]
fn a_known_certificate_needs_its_dates_and_its_key() {
    with_authority(|ca| {
        let late = issue(
            ca,
            "app_late",
            "P-256",
            AUTHORITY,
            &format!("{BY_CA} {}", Certificates::EXPIRED),
        );
        let own = options(&late, ca.cacertfile());
        for options in [own.clone(), own.pin(fingerprint(&late))] {
            let tls = options.load().unwrap();
            let fault = refusal(&tls, &tls, "app");
            assert!(
                matches!(fault, CertificateFault::Expired(Some(_))),
                "{fault}"
            );
        }

        let known = issue(ca, "app", "P-256", AUTHORITY, BY_CA);
        let other = issue(ca, "app_other", "P-256", SAN, BY_CA);
        let (key, _) = Files::default()
            .private_key(&other.keyfile, None, None)
            .unwrap();
        let chain = Files::default()
            .certificates(&known.certfile, None)
            .unwrap();
        let forged = CertifiedKey::new(chain, algorithms::signing_key(&key).unwrap());
        for version in [TlsVersion::Tls12, TlsVersion::Tls13] {
            let options = options(&known, ca.cacertfile()).versions(&[version]);
            let mut loaded = roles::load(options.clone(), Files::default()).unwrap();
            let server = Arc::make_mut(loaded.server.as_mut().unwrap());
            server.cert_resolver = Arc::new(SingleCertAndKey::from(forged.clone()));
            loaded.identity = Some(Arc::new(forged.clone()));
            let (honest, forger) = (options.load().unwrap(), Tls::new(loaded));
            assert_eq!(agree(&honest, &honest, "app"), Ok(()));
            for fault in [
                refusal(&honest, &forger, "app"),
                refusal(&forger, &honest, "app"),
            ] {
                assert_eq!(fault.to_string(), "BadSignature");
            }
        }
    });
}

#[test]
fn authorities_limit_what_they_sign() {
    with_authority(|ca| {
        let below = |name: &str, extensions: &str, validity: &str, own: &str| {
            let issuer = issue(
                ca,
                name,
                "P-256",
                extensions,
                &format!("{BY_CA} {validity}"),
            );
            let own = issue(
                ca,
                "app",
                "P-256",
                own,
                &format!("-CA {name}.pem -CAkey {name}.key"),
            );
            let tls = options(&own, issuer.certfile).load().unwrap();
            agree(&tls, &tls, "app").map_err(|error| error.to_string())
        };
        let common_name = "basicConstraints=CA:FALSE\n";
        assert_eq!(below("good", AUTHORITY, "-days 9", common_name), Ok(()));
        assert!(
            below("late", AUTHORITY, Certificates::EXPIRED, SAN)
                .unwrap_err()
                .contains("expired")
        );
        let narrow = format!("{AUTHORITY}nameConstraints=permitted;DNS:example.org\n");
        assert!(below("narrow", &narrow, "-days 9", SAN).is_err());
        assert!(below("narrow", &narrow, "-days 9", common_name).is_err());
    });
}

#[test]
fn each_curve_signs_with_each_hash() {
    with_authority(|ca| {
        for (curve, hash) in [
            ("P-256", "sha512"),
            ("P-384", "sha512"),
            ("P-521", "sha256"),
            ("P-521", "sha384"),
            ("P-521", "sha512"),
        ] {
            let issuer = issue(ca, "issuer", curve, AUTHORITY, BY_CA);
            let sign = format!("-CA issuer.pem -CAkey issuer.key -{hash}");
            let own = issue(ca, "app", curve, SAN, &sign);
            let tls = options(&own, issuer.certfile).load().unwrap();
            assert_eq!(agree(&tls, &tls, "app"), Ok(()), "{curve} {hash}");
        }
    });
}

#[test]
fn full_verification_overrides_lenient_options_of_otp() {
    with_authority(|ca| {
        let own = issue(ca, "app", "P-256", SAN, BY_CA);
        let server = "{verify, verify_peer}, {fail_if_no_peer_cert, false}";
        let file = ca.optfile("app", &own, server, "{server_name_indication, disable}");
        let options = TlsOptions::from_optfile(file.unwrap()).unwrap();
        let lenient = options.clone().load().unwrap();
        let full = options.verify(Verify::Full).load().unwrap();
        let anonymous = TlsOptions::new().verify(Verify::None).load().unwrap();
        assert_eq!(agree(&lenient, &lenient, "db"), Ok(()));
        assert_eq!(agree(&anonymous, &lenient, "db"), Ok(()));
        let fault = refusal(&full, &lenient, "db");
        assert!(
            matches!(fault, CertificateFault::OtherHost { .. }),
            "{fault}"
        );
        assert_eq!(agree(&anonymous, &full, "db"), Err(TlsError::NoCertificate));
    });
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

/// Replaces, removes and damages the files in a random order, beside a model of what was loaded.
#[test]
fn changed_files_are_loaded_as_soon_as_they_form_a_pair() {
    with_authority(|ca| {
        let hosts = ["app", "other"];
        let pairs = hosts.map(|host| ca.host(host).unwrap());
        let steps = proptest::collection::vec((0..2_usize, 0..5_usize), 1..12);
        proptest::proptest!(proptest::test_runner::Config::with_cases(48), |(steps in steps)| {
            let directory = tempfile::tempdir().unwrap();
            let paths = ["cert", "key"].map(|name| directory.path().join(name));
            let source = |file: usize, host: usize| {
                [&pairs[host].certfile, &pairs[host].keyfile][file]
            };
            for (file, path) in paths.iter().enumerate() {
                std::os::unix::fs::symlink(source(file, 0), path).unwrap();
            }
            let options = TlsOptions::new().certfile(&paths[0]).keyfile(&paths[1]);
            let tls = options.cacertfile(ca.cacertfile()).load().unwrap();
            // 0 and 1 are the files of a host, 2 is an empty file, 3 is none, and 4 is a pipe.
            let (mut loaded, mut on_disk) = (0, [0, 0]);
            for (file, state) in steps {
                let _ = std::fs::remove_file(&paths[file]);
                match state {
                    0 => std::os::unix::fs::symlink(source(file, 0), &paths[file]).unwrap(),
                    1 => drop(std::fs::copy(source(file, 1), &paths[file]).unwrap()),
                    2 => std::fs::write(&paths[file], "").unwrap(),
                    3 => {}
                    _ => {
                        let mkfifo = Command::new("mkfifo").arg(&paths[file]).status();
                        assert!(mkfifo.unwrap().success());
                    }
                }
                on_disk[file] = state;
                let [cert, key] = on_disk.map(|state| if state > 2 { loaded } else { state });
                let expected = (cert == key && cert < 2).then_some(cert != loaded);
                assert_eq!(tls.reload_if_changed().ok(), expected);
                if expected.is_some() {
                    loaded = cert;
                }
                assert_eq!(agree(&tls, &tls, hosts[loaded]), Ok(()));
            }
        });
    });
}

#[test]
fn an_expired_certificate_replaces_only_an_expired_one() {
    with_authority(|ca| {
        let expires = format!("{BY_CA} {}", Certificates::EXPIRED);
        let expired = issue(ca, "app_expired", "P-256", SAN, &expires);
        let expire = |own: &Certificate| {
            std::fs::copy(&expired.certfile, &own.certfile).unwrap();
            std::fs::copy(&expired.keyfile, &own.keyfile).unwrap();
        };
        for role in ["client", "server"] {
            let [client, server] =
                ["app_client", "app_server"].map(|name| issue(ca, name, "P-256", SAN, BY_CA));
            let mut options = options(&client, ca.cacertfile());
            options.server.certfile = Some(server.certfile.clone());
            options.server.keyfile = Some(server.keyfile.clone());
            let tls = options.load().unwrap();
            expire(if role == "client" { &client } else { &server });
            let error = tls.reload_if_changed().unwrap_err().to_string();
            assert!(
                error.contains(&format!("app_{role}.pem: it expired")),
                "{error}"
            );
            assert_eq!(agree(&tls, &tls, "app"), Ok(()));

            tls.reload().unwrap();
            expire(if role == "client" { &server } else { &client });
            assert!(tls.reload_if_changed().unwrap());
        }
    });
}

#[test]
fn a_check_of_the_files_does_not_undo_a_replacement() {
    with_authority(|ca| {
        let [app, other, third] = ["app", "other", "third"].map(|host| ca.host(host).unwrap());
        let before = roles::load(options(&app, ca.cacertfile()), Files::default()).unwrap();
        let tls = Tls::new(before.clone());
        std::fs::copy(&other.certfile, &app.certfile).unwrap();
        std::fs::copy(&other.keyfile, &app.keyfile).unwrap();
        tls.replace_by(&options(&third, ca.cacertfile()).load().unwrap());
        assert!(!tls.reload_if_changed_since(before).unwrap());
        assert!(!tls.reload_if_changed().unwrap());
        assert_eq!(agree(&tls, &tls, "third"), Ok(()));
    });
}

#[test]
fn a_key_without_a_certificate_gives_a_warning() {
    let options = || TlsOptions::new().verify(Verify::None);
    assert_eq!(options().load().unwrap().warnings(), [""; 0]);
    assert_eq!(
        options().keyfile("/a.key").load().unwrap().warnings(),
        ["the key in /a.key is not used: give its certificate (--tls-cert, certfile)"]
    );

    // One role uses the key.
    with_authority(|ca| {
        let own = issue(ca, "app", "P-256", SAN, BY_CA);
        let mut options = options().keyfile(&own.keyfile);
        options.server.certfile = Some(own.certfile);
        assert_eq!(options.load().unwrap().warnings(), [""; 0]);
    });
}
