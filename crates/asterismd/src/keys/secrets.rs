//! Encrypts (seals) secrets with a cluster key before they enter the log, and decrypts (opens) them for use.
//!
//! The keys are only in a file that every controller's configuration names: not in the log, in snapshots or
//! on the wire. The cipher is AES-256-GCM (NIST SP 800-38D) with a random nonce. The [`SecretOwner`] is the
//! associated data, so a password that is copied to another pool can't be decrypted. [`Secret`],
//! [`ClusterKey`] and [`Keyring`] never print their content.

use std::{fmt, fs, path::Path, sync::Arc};

use anyhow::{Context as _, bail};
use asterism_model::{SealedSecret, SecretOwner, hex, pasted::Pasted, text};
use asterism_pki::files::require_private;
use openssl::{
    error::ErrorStack,
    rand::rand_bytes,
    symm::{Cipher, decrypt_aead, encrypt_aead},
};
use zeroize::Zeroizing;

/// The length of an AES-256 key in bytes.
const KEY: usize = 32;
/// The nonce length that GCM uses without hashing. Random nonces repeat after about 2^48 encryptions; a
/// cluster does one for each change of a password.
const NONCE: usize = 12;
/// The longest GCM tag, which its security guarantees assume.
const TAG: usize = 16;

/// A text that must not be seen. Wiped from memory when it is dropped.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(Zeroizing<String>);

impl Secret {
    pub fn new(text: impl Into<String>) -> Self {
        Self(Zeroizing::new(text.into()))
    }

    /// For sealing and for logging in, and nowhere else.
    pub(crate) fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

impl fmt::Display for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(secret)")
    }
}

/// A key under which a cluster's secrets are sealed.
#[derive(Clone, PartialEq, Eq)]
pub struct ClusterKey {
    key: Arc<Zeroizing<[u8; KEY]>>,
    id: String,
}

/// All keys that this controller knows, oldest first. There are two while a cluster goes from one to the
/// next, else one.
#[derive(Clone, PartialEq, Eq)]
pub struct Keyring {
    /// Never empty.
    keys: Vec<ClusterKey>,
}

/// Why something can't be sealed or opened.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    #[error(
        "it needs the cluster key {needed}, but this controller has {ours}: put the same keys into the file of \
         `[secrets] key` on every controller, or enter the secret again (for a pool's password: `asterctl pool \
         update`)"
    )]
    OtherKey { needed: String, ours: String },
    /// It was changed, cut, or sealed for another owner.
    #[error(
        "it is damaged, or from another cluster; enter it again (for a pool's password: `asterctl pool \
         update`)"
    )]
    Damaged,
    #[error("OpenSSL can't encrypt it")]
    Sealing(#[from] ErrorStack),
}

impl Keyring {
    /// Reads the keys' file: 64 hexadecimal digits a line, the newest key last, and readable by its owner
    /// only.
    ///
    /// # Errors
    /// The file is invalid. The error omits its content.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let shown = path.display();
        require_private(path)?;
        let content = Zeroizing::new(fs::read(path).with_context(|| format!("reading {shown}"))?);
        let text = Zeroizing::new(text::decode(&content).with_context(|| shown.to_string())?.into_owned());
        let expected = "expected 64 hexadecimal digits, as `openssl rand -hex 32` prints them, and only older keys on \
            the lines before";
        let lines = text.lines().map(str::trim).zip(1..).filter(|(line, _)| !line.is_empty());
        let keys = lines.map(|(line, number)| {
            ClusterKey::parse(line).with_context(|| {
                Pasted::explain(format_args!("{shown}: line {number} is not a key; {expected}"), line)
            })
        });
        let keys = keys.collect::<anyhow::Result<Vec<ClusterKey>>>()?;
        if keys.is_empty() {
            bail!("{shown} contains no key; {expected}");
        }
        Ok(Self { keys })
    }

    /// The ids of the keys, oldest first.
    pub fn ids(&self) -> impl Iterator<Item = &str> {
        self.keys.iter().map(ClusterKey::id)
    }

    /// The key that will encrypt secrets once every controller has it.
    pub fn newest(&self) -> &ClusterKey {
        self.keys.last().expect("a keyring is never empty")
    }

    /// The one that new secrets are sealed with now. `chosen` is the state's
    /// ([`asterism_model::NetworkState::secrets_key`]); as long as none was chosen it is the oldest, which
    /// the other controllers have had all along.
    ///
    /// # Errors
    /// The chosen one is not here.
    pub fn current(&self, chosen: Option<&str>) -> Result<&ClusterKey, SecretError> {
        match chosen {
            Some(id) => self.find(id),
            None => Ok(self.keys.first().expect("a keyring is never empty")),
        }
    }

    /// # Errors
    /// Its key is not here, or it is not what was sealed for this owner.
    pub fn open(&self, owner: SecretOwner, secret: &SealedSecret) -> Result<Secret, SecretError> {
        self.find(&secret.key)?.open(owner, secret)
    }

    fn find(&self, id: &str) -> Result<&ClusterKey, SecretError> {
        self.keys.iter().find(|key| key.id == id).ok_or_else(|| SecretError::OtherKey {
            needed: id.to_owned(),
            ours: self.ids().collect::<Vec<_>>().join(", "),
        })
    }
}

impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Keyring").field(&self.keys).finish()
    }
}

impl ClusterKey {
    fn parse(digits: &str) -> Option<Self> {
        let bytes = hex::decode(digits).map(Zeroizing::new)?;
        <[u8; KEY]>::try_from(bytes.as_slice()).ok().map(Self::new)
    }

    fn new(key: [u8; KEY]) -> Self {
        let key = Zeroizing::new(key);
        let id = asterism_pki::cluster_key_id(&*key);
        Self { key: Arc::new(key), id }
    }

    /// The first 8 hexadecimal digits of the key's SHA-256. They do not reveal the key.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// # Errors
    /// OpenSSL has no randomness.
    pub fn seal(&self, owner: SecretOwner, secret: &Secret) -> Result<SealedSecret, SecretError> {
        let mut nonce = [0; NONCE];
        rand_bytes(&mut nonce)?;
        self.seal_with(nonce, owner, secret)
    }

    /// Encrypts a secret that another key had encrypted as `before`. The nonce stays, because it identifies
    /// the secret. This is safe: a nonce must be unique only per key.
    ///
    /// # Errors
    /// `before` is malformed.
    pub fn reseal(
        &self,
        owner: SecretOwner,
        before: &SealedSecret,
        secret: &Secret,
    ) -> Result<SealedSecret, SecretError> {
        let sealed = hex::decode(&before.sealed).ok_or(SecretError::Damaged)?;
        let nonce = sealed.first_chunk::<NONCE>().ok_or(SecretError::Damaged)?;
        self.seal_with(*nonce, owner, secret)
    }

    fn seal_with(
        &self,
        nonce: [u8; NONCE],
        owner: SecretOwner,
        secret: &Secret,
    ) -> Result<SealedSecret, SecretError> {
        let mut tag = [0; TAG];
        let text = encrypt_aead(
            Cipher::aes_256_gcm(),
            &**self.key,
            Some(&nonce),
            &owner.authenticated(),
            secret.expose().as_bytes(),
            &mut tag,
        )?;
        let sealed = [nonce.as_slice(), &text, &tag].concat();
        Ok(SealedSecret { key: self.id.clone(), sealed: hex::encode(&sealed) })
    }

    fn open(&self, owner: SecretOwner, secret: &SealedSecret) -> Result<Secret, SecretError> {
        let sealed = hex::decode(&secret.sealed).ok_or(SecretError::Damaged)?;
        let (nonce, rest) = sealed.split_at_checked(NONCE).ok_or(SecretError::Damaged)?;
        let text = rest.len().checked_sub(TAG).ok_or(SecretError::Damaged)?;
        let (text, tag) = rest.split_at(text);
        let authenticated = owner.authenticated();
        let opened = decrypt_aead(Cipher::aes_256_gcm(), &**self.key, Some(nonce), &authenticated, text, tag);
        let opened = Zeroizing::new(opened.map_err(|_| SecretError::Damaged)?);
        let text = std::str::from_utf8(&opened).map_err(|_| SecretError::Damaged)?;
        Ok(Secret::new(text))
    }
}

impl fmt::Debug for ClusterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClusterKey({})", self.id)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use asterism_model::XapiUuid;

    use super::*;

    const POOL: SecretOwner = SecretOwner::XapiPassword(XapiUuid(7));

    fn key(byte: u8) -> ClusterKey {
        ClusterKey::new([byte; KEY])
    }

    fn ring(bytes: &[u8]) -> Keyring {
        Keyring { keys: bytes.iter().copied().map(key).collect() }
    }

    fn sealed(text: &str) -> SealedSecret {
        key(1).seal(POOL, &Secret::new(text)).unwrap()
    }

    #[test]
    fn a_sealed_secret_opens_with_the_same_key_and_owner() {
        for text in ["", "hunter2", "pässwörd with spaces"] {
            assert_eq!(ring(&[1]).open(POOL, &sealed(text)).unwrap(), Secret::new(text));
            assert_eq!(ring(&[2, 1, 3]).open(POOL, &sealed(text)).unwrap(), Secret::new(text));
        }
        assert_ne!(sealed("hunter2"), sealed("hunter2"), "no nonce is used twice");
    }

    #[test]
    fn a_resealed_secret_keeps_its_nonce_and_opens_with_the_new_key() {
        let before = sealed("hunter2");
        let after = key(2).reseal(POOL, &before, &Secret::new("hunter2")).unwrap();
        assert_eq!(after.sealed[..2 * NONCE], before.sealed[..2 * NONCE]);
        assert_ne!(after, before);
        assert_eq!(ring(&[2]).open(POOL, &after).unwrap(), Secret::new("hunter2"));
    }

    /// The format of the first version, which encrypted only pools' passwords; created with another
    /// implementation.
    #[test]
    fn a_password_of_the_first_version_opens() {
        let sealed = "000000000000000000000000d740f6a81049318897d98fff546111d70e54b09709d788".to_owned();
        let kept = SealedSecret { key: key(1).id().to_owned(), sealed };
        assert_eq!(ring(&[1]).open(POOL, &kept).unwrap(), Secret::new("hunter2"));
    }

    #[test]
    fn another_key_is_named() {
        let error = ring(&[2, 3]).open(POOL, &sealed("hunter2")).unwrap_err().to_string();
        assert!([1, 2, 3].into_iter().all(|byte| error.contains(key(byte).id())), "{error}");
    }

    #[test]
    fn the_oldest_key_seals_until_another_is_chosen() {
        let ring = ring(&[1, 2]);
        assert_eq!(ring.current(None).unwrap(), &key(1));
        assert_eq!(ring.current(Some(key(2).id())).unwrap(), ring.newest());
        assert!(matches!(ring.current(Some(key(3).id())), Err(SecretError::OtherKey { .. })));
    }

    #[test]
    fn anothers_or_a_changed_text_opens_nothing() {
        let (ring, whole) = (ring(&[1]), sealed("hunter2"));
        let other = SecretOwner::XapiPassword(XapiUuid(8));
        assert!(matches!(ring.open(other, &whole), Err(SecretError::Damaged)));
        for at in 0..whole.sealed.len() {
            let mut text = whole.sealed.clone();
            let other = if &text[at..=at] == "0" { "1" } else { "0" };
            text.replace_range(at..=at, other);
            let changed = SealedSecret { sealed: text, ..whole.clone() };
            assert!(matches!(ring.open(POOL, &changed), Err(SecretError::Damaged)), "digit {at}");
        }
        for cut in ["", "00", "zz", &whole.sealed[2..], &whole.sealed[..whole.sealed.len() - 1]] {
            let changed = SealedSecret { sealed: cut.to_owned(), ..whole.clone() };
            assert!(matches!(ring.open(POOL, &changed), Err(SecretError::Damaged)), "{cut}");
        }
    }

    #[test]
    fn no_secret_shows() {
        let secret = Secret::new("hunter2");
        let (key, ring) = (key(0xab), ring(&[0xab]));
        let sealed = key.seal(POOL, &secret).unwrap();
        let shown = format!("{secret} {secret:?} {:?} {key:?} {ring:?} {sealed:?}", Some(&secret));
        assert!(
            !shown.contains("hunter2") && !shown.contains("abab") && !shown.contains("171, 171"),
            "{shown}"
        );
        let stored = serde_json::to_string(&sealed).unwrap();
        assert!(!stored.contains("hunter2") && !stored.contains(&hex::encode(b"hunter2")), "{stored}");
    }

    #[test]
    fn a_key_file_is_private_and_holds_64_digits_a_line() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("cluster.key");
        let read = |content: &str, mode: u32| {
            // A new file each time, since only root can overwrite a read-only one.
            let new = dir.path().join("new");
            fs::write(&new, content).unwrap();
            fs::set_permissions(&new, fs::Permissions::from_mode(mode)).unwrap();
            fs::rename(&new, &path).unwrap();
            Keyring::read(&path).map_err(|error| format!("{error:#}"))
        };
        let (digits, others) = ("0a".repeat(32), "0B".repeat(32));
        assert_eq!(read(&format!("{digits}\n"), 0o600).unwrap(), ring(&[10]));
        assert_eq!(read(&digits, 0o400).unwrap().newest().id().len(), 8);
        assert_eq!(read(&format!("\u{feff}\n{digits} \r\n\n{others}"), 0o600).unwrap(), ring(&[10, 11]));
        for (content, mode, what) in [
            (digits.as_str(), 0o640, "chmod 600"),
            (digits.as_str(), 0o604, "chmod 600"),
            (&digits[2..], 0o600, "64 hexadecimal"),
            ("", 0o600, "64 hexadecimal"),
            (&"zz".repeat(32), 0o600, "64 hexadecimal"),
            (&format!("{digits}\nold: {others}"), 0o600, "line 2 is not a key; expected 64 hexadecimal"),
        ] {
            let error = read(content, mode).unwrap_err();
            assert!(error.contains(what) && error.contains("cluster.key"), "{error}");
            assert!(!error.contains("0a0a"), "the content is not shown: {error}");
        }
        fs::remove_file(&path).unwrap();
        assert!(format!("{:#}", Keyring::read(&path).unwrap_err()).contains("cluster.key"));
    }
}
