//! Opens an answer that a node has encrypted because it contains a secret (docs/PROTOCOL.md,
//! "Sealed answers").

use aes_gcm::Aes256Gcm;
use aes_gcm::aead::{Aead, KeyInit};
use hkdf::Hkdf;
use sha2::Sha256;
use zeroize::Zeroizing;

use crate::Cookie;

/// HKDF's `info`, which names the purpose of the key and the version of the format.
pub const INFO: &[u8] = b"beamlink sealed answer v1";
/// The nonce of each answer. It need not change, because each answer has a salt and a key of its
/// own.
pub const NONCE: [u8; 12] = [0; 12];

/// Returns the content of `sealed`, which is the ciphertext followed by its tag. Returns `None` if
/// it was sealed with another cookie or salt, or was altered.
pub fn open(cookie: &Cookie, salt: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
    let cipher = derive_cipher(salt, cookie.expose(), INFO);
    cipher.decrypt(&NONCE.into(), sealed).ok()
}

/// Returns AES-256-GCM with the key that HKDF-SHA256 derives from these inputs.
pub(crate) fn derive_cipher(salt: &[u8], secret: &[u8], info: &[u8]) -> Aes256Gcm {
    let mut key = Zeroizing::new([0; 32]);
    if let Err(error) = Hkdf::<Sha256>::new(Some(salt), secret).expand(info, &mut *key) {
        unreachable!("HKDF can derive 32 bytes: {error}");
    }
    Aes256Gcm::new((&*key).into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn only_the_unaltered_answer_opens_and_only_with_its_cookie_and_salt(
            cookie in proptest::collection::vec(1..=u8::MAX, 1..255),
            salt: [u8; 32],
            content: Vec<u8>,
            at: prop::sample::Index,
        ) {
            let cipher = derive_cipher(&salt, &cookie, INFO);
            let sealed = cipher.encrypt(&NONCE.into(), &*content).unwrap();
            let altered = |bytes: &[u8]| {
                let mut altered = bytes.to_vec();
                altered[at.index(bytes.len())] ^= 1;
                altered
            };
            let (other, cookie) = (Cookie::new(altered(&cookie)), Cookie::new(cookie));
            prop_assert_eq!(open(&cookie, &salt, &sealed), Some(content));
            prop_assert_eq!(open(&other, &salt, &sealed), None);
            prop_assert_eq!(open(&cookie, &altered(&salt), &sealed), None);
            prop_assert_eq!(open(&cookie, &salt, &altered(&sealed)), None);
            prop_assert_eq!(open(&cookie, &salt, &sealed[..at.index(sealed.len())]), None);
        }
    }
}
