//! Pairs of certificate and key on disk: `NAME.pem` and `NAME.key`, made whole, keys private, nothing
//! overwritten.

use std::{
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use asterism_file::{Existing, Readers};
use nix::unistd::geteuid;

use crate::{Authority, Certificate, Chain, Issued, PkiError, PrivateKey, Subject};

/// The file name of the CA in its directory.
pub const AUTHORITY: &str = "ca";

/// A second CA, which signs only the certificates that hosts accept. Without it, hosts would accept
/// all certificates of [`AUTHORITY`].
pub const OVSDB_AUTHORITY: &str = "ovsdb-ca";

/// The subdirectory for the old files of a renewal.
pub const REPLACED: &str = "replaced";

/// Where the certificate `name` is.
pub fn certificate_path(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!("{name}.pem"))
}

/// Where the key of the certificate `name` is.
pub fn key_path(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!("{name}.key"))
}

/// Reads a private key.
///
/// # Errors
/// There is none in the file, or it can't be read.
pub fn read_key(path: &Path) -> Result<PrivateKey, PkiError> {
    PrivateKey::read(&path.display().to_string(), &read(path)?)
}

/// Reads a certificate and its issuers; see [`Chain::read`].
///
/// # Errors
/// There is none in the file, or it can't be read.
pub fn read_chain(path: &Path, key: Option<&PrivateKey>) -> Result<Chain, PkiError> {
    Chain::read(&path.display().to_string(), &read(path)?, key)
}

/// Reads all certificates of a file, as those of authorities.
///
/// # Errors
/// There is none in the file, or one can't be read.
pub fn read_certificates(path: &Path) -> Result<Vec<Certificate>, PkiError> {
    Certificate::all_from_pem(&path.display().to_string(), &read(path)?)
}

/// Checks that only its owner can read a file with a key or password. Group access is allowed if another user
/// owns the file, since this process needs it to read the file.
///
/// # Errors
/// Others can read it, and what to do about that.
pub fn require_private(path: &Path) -> Result<(), PkiError> {
    let file = fs::metadata(path).map_err(io_error("reading", path))?;
    let others = if file.uid() == geteuid().as_raw() { 0o077 } else { 0o007 };
    if file.mode() & others == 0 {
        return Ok(());
    }
    Err(PkiError::Exposed { path: path.to_owned(), mode: file.mode() & 0o777 })
}

/// Opens the authority of a directory.
///
/// # Errors
/// The CA is missing or invalid, or others can read its key.
pub fn open_authority(dir: &Path) -> Result<Authority, PkiError> {
    open_named_authority(dir, AUTHORITY)
}

/// The name of the CA in a directory that signs for this subject.
pub fn authority_of(dir: &Path, subject: &Subject) -> &'static str {
    let is_for_hosts = matches!(subject, Subject::Ovsdb | Subject::Orchestra);
    if is_for_hosts && certificate_path(dir, OVSDB_AUTHORITY).exists() { OVSDB_AUTHORITY } else { AUTHORITY }
}

/// # Errors
/// As [`open_authority`].
pub fn open_named_authority(dir: &Path, name: &str) -> Result<Authority, PkiError> {
    let path = key_path(dir, name);
    let key = read_key(&path)?;
    require_private(&path)?;
    Authority::open(read_chain(&certificate_path(dir, name), Some(&key))?.own(), &key)
}

/// Writes an authority's files into a directory, which is made if it is not there.
///
/// # Errors
/// There is one already.
pub fn write_authority(dir: &Path, authority: &Authority) -> Result<(), PkiError> {
    fs::create_dir_all(dir).map_err(io_error("making", dir))?;
    write_pair(dir, AUTHORITY, &authority.pair())
}

/// Writes a new pair.
///
/// # Errors
/// One of the two is there already; then neither is written.
pub fn write_pair(dir: &Path, name: &str, issued: &Issued) -> Result<(), PkiError> {
    require_free(dir, name)?;
    write_new(&key_path(dir, name), issued.key_pem.as_bytes(), Readers::Owner)?;
    write_new(&certificate_path(dir, name), issued.certificate_pem.as_bytes(), Readers::All)
}

/// # Errors
/// There is a certificate or a key of this name.
pub fn require_free(dir: &Path, name: &str) -> Result<(), PkiError> {
    let taken = [certificate_path(dir, name), key_path(dir, name)].into_iter().find(|path| path.exists());
    taken.map_or(Ok(()), |path| Err(PkiError::Exists { path }))
}

/// Writes a directory as Xen Orchestra's plugin sdn-controller reads it: its option `cert-dir`.
///
/// # Errors
/// One of the files is there already; then none is written.
pub fn write_for_orchestra(dir: &Path, authority: &Authority, issued: &Issued) -> Result<(), PkiError> {
    fs::create_dir_all(dir).map_err(io_error("making", dir))?;
    let files = [
        (dir.join("client-key.pem"), issued.key_pem.as_str(), Readers::Owner),
        (dir.join("client-cert.pem"), issued.certificate_pem.as_str(), Readers::All),
        (dir.join("ca-cert.pem"), authority.certificate_pem(), Readers::All),
    ];
    if let Some((path, ..)) = files.iter().find(|(path, ..)| path.exists()) {
        return Err(PkiError::Exists { path: path.clone() });
    }
    files.iter().try_for_each(|(path, text, readers)| write_new(path, text.as_bytes(), *readers))
}

/// Replaces a certificate and its key. The old pair is kept in [`REPLACED`] under the certificate's serial
/// number. A concurrent reader may find a mismatched pair, and then reads again.
///
/// # Errors
/// The old pair is not there, or files can't be moved.
pub fn replace_pair(dir: &Path, name: &str, issued: &Issued) -> Result<(), PkiError> {
    let (certificate, key) = (certificate_path(dir, name), key_path(dir, name));
    let old = read_chain(&certificate, None)?;
    let (kept, kept_in) = (format!("{name}.{}", old.own().serial()), dir.join(REPLACED));
    fs::create_dir_all(&kept_in).map_err(io_error("making", &kept_in))?;
    let files = [
        (&key, &issued.key_pem, Readers::Owner, key_path(&kept_in, &kept)),
        (&certificate, &issued.certificate_pem, Readers::All, certificate_path(&kept_in, &kept)),
    ];
    // After an interrupted renewal, the old pair is there already.
    for (path, _, _, kept) in files.iter().filter(|(.., kept)| !kept.exists()) {
        write_new(kept, &read(path)?, Readers::Owner)?;
    }
    files.iter().try_for_each(|(path, text, readers, _)| {
        asterism_file::write(path, text.as_bytes(), *readers, Existing::ReplaceKey)
            .map_err(io_error("replacing", path))
    })
}

/// Writes a pair, or replaces the one of this name.
///
/// # Errors
/// As [`write_pair`] and [`replace_pair`].
pub fn keep_pair(dir: &Path, name: &str, issued: &Issued) -> Result<(), PkiError> {
    let write = if certificate_path(dir, name).exists() { replace_pair } else { write_pair };
    write(dir, name, issued)
}

/// Writes a secret that does not belong to a certificate.
///
/// # Errors
/// The file is there already.
pub fn write_secret(path: &Path, text: &str) -> Result<(), PkiError> {
    write_new(path, text.as_bytes(), Readers::Owner)
}

fn write_new(path: &Path, content: &[u8], readers: Readers) -> Result<(), PkiError> {
    asterism_file::write(path, content, readers, Existing::Refuse).map_err(|error| {
        if error.kind() == io::ErrorKind::AlreadyExists {
            return PkiError::Exists { path: path.to_owned() };
        }
        io_error("writing", path)(error)
    })
}

fn read(path: &Path) -> Result<Vec<u8>, PkiError> {
    fs::read(path).map_err(io_error("reading", path))
}

fn io_error(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> PkiError {
    let path = path.to_owned();
    move |source| PkiError::Io { doing, path, source }
}
