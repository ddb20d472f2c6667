//! Certificates and keys in files, as people, `openssl` and other programs write them.
//!
//! Accepts byte-order marks, whitespace, comments, any line endings, blocks in any order, keys in any format
//! that `openssl` writes, and a single certificate or key in DER. Returns normalised PEM, which all libraries
//! read. Errors never contain a key.

use asterism_model::{pasted::Pasted, text};
use openssl::{
    pkey::{PKey, Private},
    x509::X509,
};

use crate::PkiError;

/// A private key that was read.
#[derive(Clone)]
pub struct PrivateKey(PKey<Private>);

impl PrivateKey {
    /// The first key of a file's content; `what` names the file in an error.
    ///
    /// # Errors
    /// There is none, it has a passphrase, or it is damaged.
    pub fn read(what: &str, content: &[u8]) -> Result<Self, PkiError> {
        if is_der(content) {
            let key = PKey::private_key_from_der(content).map(Self);
            return key.map_err(|_| PkiError::Binary { what: what.to_owned() });
        }
        Self::from_pem(what, content).map_err(|error| explain(error, what, content))
    }

    fn from_pem(what: &str, content: &[u8]) -> Result<Self, PkiError> {
        let text = decode(what, content)?;
        let block = blocks(what, &text)?.into_iter().find(|block| block.label.ends_with("PRIVATE KEY"));
        let Some(block) = block else { return Err(PkiError::NoKey { what: what.to_owned() }) };
        if block.is_encrypted {
            return Err(PkiError::Passphrase { what: what.to_owned() });
        }
        let key = PKey::private_key_from_pem_passphrase(block.to_pem().as_bytes(), b"");
        key.map(Self).map_err(|_| block.damaged(what))
    }

    /// In PEM and PKCS#8.
    pub fn to_pem(&self) -> String {
        let pem = self.0.private_key_to_pem_pkcs8().expect("a key that was read can be written");
        String::from_utf8(pem).expect("PEM is ASCII")
    }

    pub(crate) fn inner(&self) -> &PKey<Private> {
        &self.0
    }
}

impl std::fmt::Debug for PrivateKey {
    /// Never the key.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("PrivateKey(..)")
    }
}

/// All certificates of a file's content, one at least, in its order.
pub(crate) fn certificates(what: &str, content: &[u8]) -> Result<Vec<X509>, PkiError> {
    if is_der(content) {
        let found = X509::from_der(content).map(|found| vec![found]);
        return found.map_err(|_| PkiError::Binary { what: what.to_owned() });
    }
    from_pem(what, content).map_err(|error| explain(error, what, content))
}

fn from_pem(what: &str, content: &[u8]) -> Result<Vec<X509>, PkiError> {
    let text = decode(what, content)?;
    let blocks = blocks(what, &text)?;
    // `X509 CERTIFICATE` and `TRUSTED CERTIFICATE` are OpenSSL's; a `CERTIFICATE REQUEST` is none.
    let certificates = blocks.iter().filter(|block| block.label.ends_with("CERTIFICATE"));
    let read =
        certificates.map(|block| X509::from_pem(block.to_pem().as_bytes()).map_err(|_| block.damaged(what)));
    let found: Vec<X509> = read.collect::<Result<_, _>>()?;
    if found.is_empty() { Err(PkiError::NoCertificate { what: what.to_owned() }) } else { Ok(found) }
}

/// Adds the likely cause of an error, if the text was changed by pasting.
fn explain(error: PkiError, what: &str, content: &[u8]) -> PkiError {
    match decode(what, content).ok().and_then(|text| Pasted::find(&text)) {
        Some(pasted) => PkiError::Pasted { error: Box::new(error), pasted },
        None => error,
    }
}

/// Whether it is one ASN.1 sequence (X.690 §8.1.3), as every certificate and key. `0` begins a text, too.
fn is_der(content: &[u8]) -> bool {
    match content {
        [0x30, 0x81 | 0x82, ..] => true,
        [0x30, len, rest @ ..] => usize::from(*len) == rest.len(),
        _ => false,
    }
}

fn decode<'a>(what: &str, content: &'a [u8]) -> Result<std::borrow::Cow<'a, str>, PkiError> {
    text::decode(content).map_err(|source| PkiError::Text { what: what.to_owned(), source })
}

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";
/// Characters in a line of PEM (RFC 7468 §2).
const WIDTH: usize = 64;

/// The text between `BEGIN` and `END`.
struct Block<'a> {
    label: &'a str,
    /// The line of `BEGIN`.
    line: usize,
    body: String,
    is_encrypted: bool,
}

fn blocks<'a>(what: &str, text: &'a str) -> Result<Vec<Block<'a>>, PkiError> {
    let mut found = Vec::new();
    let mut at = 0;
    while let Some(begin) = text[at..].find(BEGIN).map(|begin| at + begin) {
        let line = text[..begin].matches('\n').count() + 1;
        let cut = || PkiError::Cut { what: what.to_owned(), line };
        let after = &text[begin + BEGIN.len()..];
        let (label, rest) = after.split_once(DASHES).ok_or_else(cut)?;
        let (inside, _) =
            rest.split_once(END).filter(|(inside, _)| !inside.contains(BEGIN)).ok_or_else(cut)?;
        // Headers (RFC 1421 §4.6) have a colon, which Base64 does not.
        let (headers, lines): (Vec<&str>, Vec<&str>) = inside.lines().partition(|line| line.contains(':'));
        let is_encrypted =
            label.starts_with("ENCRYPTED") || headers.iter().any(|header| header.contains("ENCRYPTED"));
        let body = lines.concat().split_whitespace().collect();
        found.push(Block { label: label.trim(), line, body, is_encrypted });
        at = begin + BEGIN.len() + label.len() + DASHES.len() + inside.len() + END.len();
    }
    Ok(found)
}

impl Block<'_> {
    fn to_pem(&self) -> String {
        let Self { label, body, .. } = self;
        // A character that is no Base64 may be longer than a byte.
        let characters: Vec<char> = body.chars().collect();
        let lines: String =
            characters.chunks(WIDTH).flat_map(|line| line.iter().copied().chain(['\n'])).collect();
        format!("{BEGIN}{label}{DASHES}\n{lines}{END}{label}{DASHES}\n")
    }

    fn damaged(&self, what: &str) -> PkiError {
        PkiError::Damaged { what: what.to_owned(), line: self.line, label: self.label.to_owned() }
    }
}
