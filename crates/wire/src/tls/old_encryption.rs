//! Decrypts keys as OpenSSL 1 encrypted them by default. The crate `pkcs8` has neither way.

use aes::{Aes128, Aes192, Aes256};
use cbc::Decryptor;
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt as _, KeyInit, KeyIvInit as _};
use des::{Des, TdesEde3};
use md5::{Digest as _, Md5};
use zeroize::Zeroizing;

type Secret = Zeroizing<Vec<u8>>;

/// Takes the key, the initialization vector and the encrypted bytes.
type Decrypt = fn(&[u8], &[u8], &[u8]) -> Option<Secret>;

/// A cipher in the header `DEK-Info` of a PEM file (RFC 1421).
pub(super) struct Cipher {
    key_length: usize,
    decrypt: Decrypt,
}

impl Cipher {
    pub(super) fn named(name: &str) -> Option<Cipher> {
        let (key_length, decrypt): (usize, Decrypt) = match name {
            "AES-128-CBC" => (16, cbc::<Aes128>),
            "AES-192-CBC" => (24, cbc::<Aes192>),
            "AES-256-CBC" => (32, cbc::<Aes256>),
            "DES-EDE3-CBC" => (24, cbc::<TdesEde3>),
            "DES-CBC" => (8, cbc::<Des>),
            _ => return None,
        };
        Some(Cipher {
            key_length,
            decrypt,
        })
    }

    /// Derives the key as `EVP_BytesToKey` does, and decrypts. Returns `None` if the padding is
    /// wrong, as it is after most wrong passwords.
    pub(super) fn decrypt(&self, password: &str, iv: &[u8], encrypted: &[u8]) -> Option<Secret> {
        let salt = iv.get(..8)?;
        let first = md5(&[password.as_bytes(), salt]);
        let second = md5(&[&first[..], password.as_bytes(), salt]);
        let key = Zeroizing::new([&first[..], &second[..]].concat());
        (self.decrypt)(&key[..self.key_length], iv, encrypted)
    }
}

/// Decrypts by `pbeWithMD5AndDES-CBC` (RFC 8018, 6.1), the default of `openssl pkcs8` in 1.0.
pub(super) fn md5_des(password: &str, salt: &[u8], rounds: u16, data: &[u8]) -> Option<Secret> {
    let first = md5(&[password.as_bytes(), salt]);
    let derived = (1..rounds).fold(first, |hash, _| md5(&[&hash[..]]));
    let (key, iv) = derived.split_at(8);
    cbc::<Des>(key, iv, data)
}

fn md5(parts: &[&[u8]]) -> Zeroizing<[u8; 16]> {
    let hash = parts.iter().fold(Md5::new(), Md5::chain_update);
    Zeroizing::new(hash.finalize().into())
}

fn cbc<C: BlockCipherDecrypt + KeyInit>(key: &[u8], iv: &[u8], data: &[u8]) -> Option<Secret> {
    let mut bytes = Zeroizing::new(data.to_vec());
    let decryptor = Decryptor::<C>::new_from_slices(key, iv).ok()?;
    let length = decryptor.decrypt_padded::<Pkcs7>(&mut bytes).ok()?.len();
    bytes.truncate(length);
    Some(bytes)
}
