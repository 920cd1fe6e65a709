//! Files as people have them, made by `openssl`.

use interop::Certificates;

use super::*;

/// Returns the arguments that let OpenSSL use DES. It needs none before version 3.
fn legacy() -> &'static str {
    match Certificates::has_option("pkey", "-provider") {
        true => " -provider legacy -provider default",
        false => "",
    }
}

fn utf16(text: &[u8]) -> Vec<u8> {
    let units = text.iter().flat_map(|byte| [*byte, 0]);
    [0xff, 0xfe].into_iter().chain(units).collect()
}

/// A folder with `own.pem` and `own.key`, which `openssl` has made.
struct Folder(Certificates);

impl Folder {
    fn new() -> Option<Folder> {
        let certificates = Certificates::new();
        let made = certificates.and_then(|it| it.host("own").map(|_| Folder(it)));
        made.map_err(|missing| interop::skip("certificates", &missing))
            .ok()
    }

    fn file(&self, name: &str) -> Zeroizing<Vec<u8>> {
        Zeroizing::new(std::fs::read(self.0.folder().join(name)).unwrap())
    }

    /// Returns the file that `openssl` writes with these arguments.
    fn made(&self, arguments: &str) -> Zeroizing<Vec<u8>> {
        self.0.openssl(&format!("{arguments} -out made")).unwrap();
        self.file("made")
    }
}

#[test]
fn certificates_and_keys_are_found_however_they_were_saved() {
    let Some(folder) = Folder::new() else {
        return;
    };
    let (pem, key) = (folder.file("own.pem"), folder.file("own.key"));
    let [certificate] = &certificates(pem.clone()).unwrap()[..] else {
        panic!("there is one certificate");
    };
    let secret = private_key(key.clone(), None).unwrap();
    let both = [&key[..], &pem[..]].concat();
    let text = String::from_utf8(both.clone()).unwrap();
    let umlauts = [&b"Schl\xfcssel:\n"[..], &both].concat();
    let files = [
        ("key and certificate in one file", both.clone()),
        (
            "after other text",
            format!("Bag Attributes: %\n{text}").into(),
        ),
        ("after latin-1", umlauts),
        (
            "with line ends of Windows",
            text.replace('\n', "\r\n").into(),
        ),
        ("with a byte-order mark", format!("\u{feff}{text}").into()),
        ("in UTF-16", utf16(&both)),
        ("indented", text.replace('\n', "\n    ").into()),
        ("in one line", text.replace('\n', " ").into()),
    ];
    for (name, file) in files {
        let file = Zeroizing::new(file);
        let found = certificates(file.clone());
        assert_eq!(found.as_deref(), Ok(&[certificate.clone()][..]), "{name}");
        let found = private_key(file, None).unwrap();
        assert_eq!(found.secret_der(), secret.secret_der(), "{name}");
    }
    let der = folder.made("x509 -in own.pem -outform der");
    assert_eq!(
        certificates(der).unwrap(),
        std::slice::from_ref(certificate)
    );
    let legacy = legacy();
    for arguments in [
        "pkcs8 -topk8 -nocrypt -in own.key -outform der",
        "pkcs8 -topk8 -in own.key -passout pass:secret",
        "pkcs8 -topk8 -in own.key -passout pass:secret -outform der",
        "pkcs8 -topk8 -in own.key -passout pass:secret -v2 des3 -v2prf hmacWithSHA1",
        &format!("pkcs8 -topk8 -in own.key -passout pass:secret -v1 PBE-MD5-DES{legacy}"),
    ] {
        let key = private_key(folder.made(arguments), Some("secret")).unwrap();
        assert_eq!(key.secret_der(), secret.secret_der(), "{arguments}");
    }
    let plain = private_key(folder.made("pkey -traditional -in own.key"), None).unwrap();
    for cipher in ["aes128", "aes192", "aes256", "des3", "des"] {
        let arguments = format!("pkey -traditional -in own.key -passout pass:secret -{cipher}");
        let file = folder.made(&format!("{arguments}{legacy}"));
        let key = private_key(file, Some("secret")).unwrap();
        assert_eq!(key.secret_der(), plain.secret_der(), "{cipher}");
    }
    let chain = [&pem[..], &folder.file("ca.pem")].concat();
    assert_eq!(certificates(Zeroizing::new(chain)).unwrap().len(), 2);
}

#[test]
fn the_cause_is_named_if_a_file_cannot_be_used() {
    let Some(folder) = Folder::new() else {
        return;
    };
    let (pem, key) = (folder.file("own.pem"), folder.file("own.key"));
    let encrypted = folder.made("pkcs8 -topk8 -in own.key -passout pass:secret");
    let p12 = folder.made("pkcs12 -export -in own.pem -inkey own.key -passout pass:x");
    let cut = Zeroizing::new(pem[..pem.len() / 2].to_vec());
    let only = |label: &str| vec![label.to_owned()];
    assert_eq!(
        certificates(key.clone()),
        Err(PemFault::NoCertificate {
            found: only("PRIVATE KEY")
        })
    );
    assert_eq!(
        certificates(cut),
        Err(PemFault::Damaged("CERTIFICATE".to_owned()))
    );
    assert_eq!(certificates(p12.clone()), Err(PemFault::Pkcs12));
    assert_eq!(
        certificates(Zeroizing::new(b"\n".to_vec())),
        Err(PemFault::Empty)
    );
    let old = |arguments: &str| folder.made(&format!("{arguments} -in own.key"));
    for (file, password, fault) in [
        (
            pem,
            None,
            PemFault::NoKey {
                found: only("CERTIFICATE"),
            },
        ),
        (p12, None, PemFault::Pkcs12),
        (encrypted.clone(), None, PemFault::NeedsPassword),
        (encrypted, Some("other"), PemFault::WrongPassword),
        (
            old("pkey -traditional -aes256 -passout pass:secret"),
            None,
            PemFault::NeedsPassword,
        ),
        (
            old("pkey -traditional -aes256 -passout pass:secret"),
            Some("other"),
            PemFault::WrongPassword,
        ),
        (
            old("pkey -traditional -camellia128 -passout pass:secret"),
            Some("secret"),
            PemFault::OldEncryption,
        ),
        (
            old("pkcs8 -topk8 -v1 PBE-SHA1-3DES -passout pass:secret"),
            Some("secret"),
            PemFault::OldEncryption,
        ),
    ] {
        let found = private_key(file, password).map(drop);
        assert_eq!(found, Err(fault));
    }
}
