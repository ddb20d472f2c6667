//! Join tokens (ADR 43). A token names the cluster's controllers, pins its CA, and has a random secret.
//!
//! Two values are derived from the secret. The *proof* fetches a payload from the cluster, which knows only
//! its digest. The *key* decrypts that payload, and is never sent.

use std::{fmt, net::TcpStream, str::FromStr};

use asterism_model::{hex, pasted::Pasted};
use openssl::{
    base64,
    error::ErrorStack,
    rand::rand_bytes,
    sha::sha256,
    ssl::{Ssl, SslContext, SslMethod, SslStream, SslVersion},
    symm::{Cipher, decrypt_aead, encrypt_aead},
};

use crate::{Certificate, Holder, PkiError};

/// The ALPN name under which a controller accepts a connection without a client certificate.
pub const PROTOCOL: &[u8] = b"asterism-join";
/// The length of a proof, and of the id of an attempt.
pub const BYTES: usize = 32;
const CHECKSUM: usize = 4;
const TAG: usize = 16;
/// Each key encrypts one payload, so the nonce is constant.
const NONCE: [u8; 12] = [0; 12];

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Invitee {
    Node {
        address: String,
    },
    /// From `asterismd init`, with the name `admin`.
    Admin {
        cluster: String,
    },
    Person {
        cluster: String,
        name: String,
    },
}

/// It has no `Display`, so that no log message can contain it by accident.
#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    pub invitee: Invitee,
    pub endpoints: Vec<String>,
    /// The fingerprint of the CA.
    pub pin: String,
    secret: [u8; BYTES],
}

/// The name under which the cluster stores the payload for a proof.
pub fn id_of(proof: &[u8]) -> String {
    hex::encode(&sha256(proof))
}

/// # Errors
/// OpenSSL has no randomness.
pub fn random() -> Result<[u8; BYTES], PkiError> {
    let mut bytes = [0; BYTES];
    rand_bytes(&mut bytes).map_err(|source| PkiError::OpenSsl { doing: "drawing random bytes", source })?;
    Ok(bytes)
}

impl Token {
    /// Creates a token, and encrypts its payload.
    ///
    /// # Errors
    /// OpenSSL fails.
    pub fn seal(
        invitee: Invitee,
        endpoints: Vec<String>,
        authority: &Certificate,
        payload: &[u8],
    ) -> Result<(Self, String), PkiError> {
        let token = Self { invitee, endpoints, pin: authority.fingerprint(), secret: random()? };
        let mut tag = [0; TAG];
        let text =
            encrypt_aead(Cipher::aes_256_gcm(), &token.derive("key"), Some(&NONCE), &[], payload, &mut tag)
                .map_err(|source| PkiError::OpenSsl { doing: "encrypting the token's files", source })?;
        Ok((token, base64::encode_block(&[&tag, text.as_slice()].concat())))
    }

    /// `None` unless this is the token's own, unchanged payload.
    pub fn open(&self, sealed: &str) -> Option<Vec<u8>> {
        let sealed = base64::decode_block(sealed).ok()?;
        let (tag, text) = sealed.split_at_checked(TAG)?;
        decrypt_aead(Cipher::aes_256_gcm(), &self.derive("key"), Some(&NONCE), &[], text, tag).ok()
    }

    pub fn proof(&self) -> [u8; BYTES] {
        self.derive("proof")
    }

    fn derive(&self, purpose: &str) -> [u8; BYTES] {
        sha256(&[purpose.as_bytes(), &self.secret].concat())
    }

    /// The token as one word for a shell.
    pub fn expose(&self) -> String {
        let (kind, name) = match &self.invitee {
            Invitee::Node { address } => ("node", address.clone()),
            Invitee::Admin { cluster } => ("admin", cluster.clone()),
            Invitee::Person { cluster, name } => ("user", format!("{cluster} {name}")),
        };
        let pin = hex::decode(&self.pin).unwrap_or_default();
        let body = [&self.secret, &*pin, format!("{name} {}", self.endpoints.join(" ")).as_bytes()].concat();
        format!("{kind}:{}", base64::encode_block(&[checksum(kind, &body), body].concat()))
    }

    /// Runs the handshake, and checks that the pinned CA has signed the server's certificate for a node.
    ///
    /// # Errors
    /// The handshake fails, or the server is not a controller of the token's cluster.
    pub fn connect(&self, stream: TcpStream) -> Result<SslStream<TcpStream>, String> {
        let session = || -> Result<Ssl, ErrorStack> {
            let mut context = SslContext::builder(SslMethod::tls_client())?;
            context.set_min_proto_version(Some(SslVersion::TLS1_3))?;
            context.set_alpn_protos(&[&[PROTOCOL.len() as u8], PROTOCOL].concat())?;
            Ssl::new(&context.build())
        };
        let stream = session().map_err(|it| it.to_string())?.connect(stream).map_err(|it| it.to_string())?;
        let chain = stream.ssl().peer_cert_chain().into_iter().flatten();
        let chain: Option<Vec<_>> = chain.map(|it| Certificate::from_der(&it.to_der().ok()?).ok()).collect();
        let is_controller = chain.as_deref().and_then(<[_]>::split_first).is_some_and(|(own, issuers)| {
            matches!(own.holder(), Holder::Node(_))
                && issuers.iter().any(|issuer| issuer.fingerprint() == self.pin && own.is_signed_by(issuer))
        });
        if is_controller { Ok(stream) } else { Err("its certificate is not from the token's CA".into()) }
    }

    fn decode(text: &str) -> Option<Self> {
        let (kind, encoded) = text.split_once(':')?;
        let bytes = base64::decode_block(encoded).ok()?;
        let (secret, rest) = bytes.get(CHECKSUM..)?.split_first_chunk()?;
        let (pin, rest) = rest.split_at_checked(BYTES)?;
        let mut words = str::from_utf8(rest).ok()?.split(' ').map(str::to_owned);
        let invitee = match kind {
            "node" => Invitee::Node { address: words.next()? },
            "user" => Invitee::Person { cluster: words.next()?, name: words.next()? },
            _ => Invitee::Admin { cluster: words.next()? },
        };
        let token = Self { invitee, endpoints: words.collect(), pin: hex::encode(pin), secret: *secret };
        // This compares the kind and the checksum.
        (token.expose() == text).then_some(token)
    }
}

fn checksum(kind: &str, body: &[u8]) -> Vec<u8> {
    sha256(&[kind.as_bytes(), body].concat())[..CHECKSUM].to_vec()
}

/// Line breaks from a terminal are ignored. The error omits the text.
impl FromStr for Token {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let problem = "the token is incomplete or altered; expected the whole word that begins with `node:`, `admin:` or `user:`";
        Self::decode(&String::from_iter(text.split_whitespace()))
            .ok_or_else(|| Pasted::explain(problem, text))
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Token({:?})", self.invitee)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Authority, Keys};

    #[test]
    fn only_the_whole_token_opens_its_payload() {
        let authority = Authority::create_timeless("test", Keys::Ecdsa).unwrap();
        let authority = Certificate::from_pem("CA", authority.certificate_pem().as_bytes()).unwrap();
        let invitee = Invitee::Node { address: "[fd00::2]:7400".into() };
        let seal = || Token::seal(invitee.clone(), vec!["a:1".into()], &authority, b"files").unwrap();
        let (token, payload) = seal();
        let text = token.expose();
        let wrapped: Token = format!("{}\r\n{} ", &text[..80], &text[80..]).parse().unwrap();
        assert_eq!((&wrapped, wrapped.open(&payload)), (&token, Some(b"files".to_vec())));
        assert_eq!(seal().0.open(&payload), None);
        for (at, old) in text.char_indices() {
            let altered = format!("{}{}{}", &text[..at], if old == 'A' { 'B' } else { 'A' }, &text[at + 1..]);
            assert!(altered.parse::<Token>().is_err() && text[..at].parse::<Token>().is_err(), "{at}");
        }
    }
}
