//! The algorithms of `ring`, and those that OTP has besides: the curve P-521, and ECDSA with
//! SHA-512.

use std::sync::Arc;

use p521::ecdh::EphemeralSecret;
use p521::ecdsa::signature::hazmat::PrehashVerifier as _;
use p521::ecdsa::signature::{self, Signer as _};
use p521::elliptic_curve::Generate as _;
use p521::elliptic_curve::sec1::ToSec1Point as _;
use p521::pkcs8::DecodePrivateKey as _;
use rustls::crypto::{
    ActiveKeyExchange, CryptoProvider, SharedSecret, SupportedKxGroup, WebPkiSupportedAlgorithms,
    ring,
};
use rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, PrivateKeyDer, SignatureVerificationAlgorithm,
    SubjectPublicKeyInfoDer, alg_id,
};
use rustls::sign::{Signer, SigningKey, public_key_to_spki};
use rustls::{Error, NamedGroup, PeerMisbehaved, SignatureAlgorithm, SignatureScheme as Scheme};
use sha2::{Digest, Sha256, Sha384, Sha512};
use webpki::ring as of_ring;

/// Returns all cryptography of distribution over TLS.
#[expect(
    deprecated,
    reason = "OTP 25 and 27 have no key exchange with post-quantum algorithms either"
)]
pub(super) fn provider() -> CryptoProvider {
    let mut provider = ring::default_provider();
    provider.signature_verification_algorithms = SIGNATURES;
    // Offer P-521 for key exchange, too. With TLS 1.2, a node can use a certificate with a P-521
    // key only if its peer lists that curve here.
    provider.kx_groups.push(&P521Group);
    provider
}

/// The signatures that can be verified, in certificates and in the handshake.
pub(super) static SIGNATURES: WebPkiSupportedAlgorithms = WebPkiSupportedAlgorithms {
    all: &[
        of_ring::ECDSA_P256_SHA256,
        of_ring::ECDSA_P256_SHA384,
        &P256_SHA512,
        of_ring::ECDSA_P384_SHA256,
        of_ring::ECDSA_P384_SHA384,
        &P384_SHA512,
        &P521_SHA256,
        &P521_SHA384,
        &P521_SHA512,
        of_ring::ED25519,
        of_ring::RSA_PSS_2048_8192_SHA256_LEGACY_KEY,
        of_ring::RSA_PSS_2048_8192_SHA384_LEGACY_KEY,
        of_ring::RSA_PSS_2048_8192_SHA512_LEGACY_KEY,
        of_ring::RSA_PKCS1_2048_8192_SHA256,
        of_ring::RSA_PKCS1_2048_8192_SHA384,
        of_ring::RSA_PKCS1_2048_8192_SHA512,
        of_ring::RSA_PKCS1_2048_8192_SHA256_ABSENT_PARAMS,
        of_ring::RSA_PKCS1_2048_8192_SHA384_ABSENT_PARAMS,
        of_ring::RSA_PKCS1_2048_8192_SHA512_ABSENT_PARAMS,
    ],
    // Each scheme lists its own curve first, because TLS 1.3 uses only the first algorithm. The
    // others are for TLS 1.2, where a scheme fixes the hash but not the curve.
    mapping: &[
        (
            Scheme::ECDSA_NISTP384_SHA384,
            &[
                of_ring::ECDSA_P384_SHA384,
                of_ring::ECDSA_P256_SHA384,
                &P521_SHA384,
            ],
        ),
        (
            Scheme::ECDSA_NISTP256_SHA256,
            &[
                of_ring::ECDSA_P256_SHA256,
                of_ring::ECDSA_P384_SHA256,
                &P521_SHA256,
            ],
        ),
        (
            Scheme::ECDSA_NISTP521_SHA512,
            &[&P521_SHA512, &P384_SHA512, &P256_SHA512],
        ),
        (Scheme::ED25519, &[of_ring::ED25519]),
        (
            Scheme::RSA_PSS_SHA512,
            &[of_ring::RSA_PSS_2048_8192_SHA512_LEGACY_KEY],
        ),
        (
            Scheme::RSA_PSS_SHA384,
            &[of_ring::RSA_PSS_2048_8192_SHA384_LEGACY_KEY],
        ),
        (
            Scheme::RSA_PSS_SHA256,
            &[of_ring::RSA_PSS_2048_8192_SHA256_LEGACY_KEY],
        ),
        (
            Scheme::RSA_PKCS1_SHA512,
            &[of_ring::RSA_PKCS1_2048_8192_SHA512],
        ),
        (
            Scheme::RSA_PKCS1_SHA384,
            &[of_ring::RSA_PKCS1_2048_8192_SHA384],
        ),
        (
            Scheme::RSA_PKCS1_SHA256,
            &[of_ring::RSA_PKCS1_2048_8192_SHA256],
        ),
    ],
};

/// Returns the signature schemes that we name to a peer.
///
/// OTP shows its certificate only if the scheme with which that was signed is among them. The last
/// ones are there for certificates that are pinned. No signature of theirs is ever accepted.
pub(super) fn offered_schemes() -> Vec<Scheme> {
    // These are the codes of the schemes `rsa_pss_pss_sha256` to `rsa_pss_pss_sha512`.
    let pss = (0x0809..=0x080b_u16).map(Scheme::from);
    let others = [
        Scheme::ED448,
        Scheme::RSA_PKCS1_SHA1,
        Scheme::ECDSA_SHA1_Legacy,
    ];
    let verified = SIGNATURES.supported_schemes().into_iter();
    verified.chain(pss).chain(others).collect()
}

/// Takes a public key, the hash of a message, and its signature.
type Verify = fn(&[u8], &[u8], &[u8]) -> signature::Result<()>;

type Hash = fn(&[u8]) -> Vec<u8>;

/// ECDSA with one curve and one hash function.
#[derive(Debug)]
struct Ecdsa {
    curve: (AlgorithmIdentifier, Verify),
    hash: (AlgorithmIdentifier, Hash),
}

macro_rules! ecdsa {
    ($curve:ident, $curve_id:ident, $hash:ident, $hash_id:ident) => {
        Ecdsa {
            curve: (alg_id::$curve_id, |key, hash, signature| {
                let signature = $curve::ecdsa::Signature::from_der(signature)?;
                $curve::ecdsa::VerifyingKey::from_sec1_bytes(key)?.verify_prehash(hash, &signature)
            }),
            hash: (alg_id::$hash_id, |message| $hash::digest(message).to_vec()),
        }
    };
}

static P256_SHA512: Ecdsa = ecdsa!(p256, ECDSA_P256, Sha512, ECDSA_SHA512);
static P384_SHA512: Ecdsa = ecdsa!(p384, ECDSA_P384, Sha512, ECDSA_SHA512);
static P521_SHA256: Ecdsa = ecdsa!(p521, ECDSA_P521, Sha256, ECDSA_SHA256);
static P521_SHA384: Ecdsa = ecdsa!(p521, ECDSA_P521, Sha384, ECDSA_SHA384);
static P521_SHA512: Ecdsa = ecdsa!(p521, ECDSA_P521, Sha512, ECDSA_SHA512);

impl SignatureVerificationAlgorithm for Ecdsa {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let ((_, verify), (_, hash)) = (self.curve, self.hash);
        verify(key, &hash(message), signature).map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.curve.0
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.hash.0
    }
}

/// Returns `None` if the key is damaged, or of a type that is not supported.
pub(super) fn signing_key(key: &PrivateKeyDer<'_>) -> Option<Arc<dyn SigningKey>> {
    if let Ok(key) = ring::sign::any_supported_type(key) {
        return Some(key);
    }
    let secret = match key {
        PrivateKeyDer::Sec1(_) => p521::SecretKey::from_sec1_der(key.secret_der()).ok()?,
        _ => p521::SecretKey::from_pkcs8_der(key.secret_der()).ok()?,
    };
    Some(Arc::new(P521Key(secret.into())))
}

#[derive(Debug, Clone)]
struct P521Key(p521::ecdsa::SigningKey);

impl SigningKey for P521Key {
    fn choose_scheme(&self, offered: &[Scheme]) -> Option<Box<dyn Signer>> {
        let signer: Box<dyn Signer> = Box::new(self.clone());
        offered.contains(&self.scheme()).then_some(signer)
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        let point = self.0.verifying_key().to_sec1_point(false);
        Some(public_key_to_spki(&alg_id::ECDSA_P521, point))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for P521Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signed: signature::Result<p521::ecdsa::Signature> = self.0.try_sign(message);
        let signature = signed.map_err(|error| Error::General(error.to_string()))?;
        Ok(signature.to_der().as_bytes().to_vec())
    }

    fn scheme(&self) -> Scheme {
        Scheme::ECDSA_NISTP521_SHA512
    }
}

/// ECDHE on P-521.
#[derive(Debug)]
struct P521Group;

struct P521Exchange {
    secret: EphemeralSecret,
    public: Vec<u8>,
}

impl SupportedKxGroup for P521Group {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let secret = EphemeralSecret::generate_from_rng(&mut rand::rng());
        let public = secret.public_key().to_sec1_point(false).as_bytes().to_vec();
        Ok(Box::new(P521Exchange { secret, public }))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}

impl ActiveKeyExchange for P521Exchange {
    fn complete(self: Box<Self>, theirs: &[u8]) -> Result<SharedSecret, Error> {
        let theirs = p521::PublicKey::from_sec1_bytes(theirs);
        let theirs = theirs.map_err(|_| PeerMisbehaved::InvalidKeyShare)?;
        let shared = self.secret.diffie_hellman(&theirs);
        Ok(SharedSecret::from(&shared.raw_secret_bytes()[..]))
    }

    fn pub_key(&self) -> &[u8] {
        &self.public
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}
