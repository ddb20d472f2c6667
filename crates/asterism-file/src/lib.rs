//! The one way to write a file (docs/adr/0040).
//!
//! A regular file appears complete or not at all, and is durable when [`write()`] returns. Symbolic links are
//! followed, and a replaced file keeps its mode and owner. Pipes, devices and `-` are written to.

#![cfg_attr(test, allow(clippy::unwrap_used))]

use std::{
    fs::{self, File, Metadata, Permissions},
    io::{self, ErrorKind, Read as _, Write as _},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown},
    path::{Path, PathBuf},
};

/// The name of standard output.
pub const STDOUT: &str = "-";
/// The extension of a file that is being written. A crash may leave one behind.
pub const UNFINISHED: &str = "tmp";

/// As in Linux (path_resolution(7)).
const MAX_LINKS: usize = 40;
/// How much of a file is searched for a key.
const SEARCHED_BYTES: u64 = 64 << 10;
/// The hexadecimal digits of a token, the shortest secret.
const MIN_KEY_DIGITS: usize = 32;

/// Who may read a new file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readers {
    Owner,
    /// As far as the umask allows.
    All,
}

/// What happens to a regular file of the same name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Existing {
    Refuse,
    /// A file that contains a key is refused.
    Replace,
    /// The caller has kept a copy.
    ReplaceKey,
}

/// # Errors
/// `AlreadyExists` if `existing` forbids it. After any error, a regular file is unchanged or complete.
pub fn write(path: &Path, content: &[u8], readers: Readers, existing: Existing) -> io::Result<()> {
    match examine(path, existing)? {
        Target::Stdout => io::stdout().write_all(content).and_then(|()| io::stdout().flush()),
        Target::Stream => File::options().append(true).open(path)?.write_all(content),
        Target::File { path, old } => {
            let dir = directory_of(&path);
            let mode = if readers == Readers::All && old.is_none() { 0o644 } else { 0o600 };
            let mut new = tempfile::Builder::new()
                .suffix(&format!(".{UNFINISHED}"))
                .permissions(Permissions::from_mode(mode))
                .tempfile_in(dir)
                // The library's message names the temporary file.
                .map_err(|error| io::Error::from(error.kind()))?;
            if let Some(old) = old {
                // Only root can give a file away.
                let _ = fchown(new.as_file(), Some(old.uid()), Some(old.gid()));
                new.as_file().set_permissions(old.permissions())?;
            }
            new.as_file_mut().write_all(content)?;
            new.as_file().sync_all()?;
            if existing == Existing::Refuse { new.persist_noclobber(&path) } else { new.persist(&path) }?;
            File::open(dir)?.sync_all()
        }
    }
}

/// Checks, before long work or before the first of several files, that [`write()`] would not refuse the path.
///
/// # Errors
/// It would.
pub fn check(path: &Path, existing: Existing) -> io::Result<()> {
    examine(path, existing).map(drop)
}

/// Whether the path names this process's standard output, which then has no room for messages.
pub fn is_stdout(path: &Path) -> bool {
    let identity = |path: &Path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    path == STDOUT || identity(path).is_some_and(|it| Some(it) == identity("/proc/self/fd/1".as_ref()))
}

enum Target {
    Stdout,
    Stream,
    File { path: PathBuf, old: Option<Metadata> },
}

fn examine(path: &Path, existing: Existing) -> io::Result<Target> {
    if path == STDOUT {
        return Ok(Target::Stdout);
    }
    let mut path = path.to_owned();
    for _ in 0..MAX_LINKS {
        let dir = directory_of(&path).canonicalize()?;
        let old = match fs::symlink_metadata(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Target::File { path, old: None }),
            found => found?,
        };
        // A link there, such as the end of /dev/stdout, stands for a file that is open.
        if old.is_symlink() && !dir.starts_with("/proc") {
            path = dir.join(fs::read_link(&path)?);
            continue;
        }
        let refused = |why: &str| Err(io::Error::new(ErrorKind::AlreadyExists, why));
        return match existing {
            _ if old.is_dir() => Err(ErrorKind::IsADirectory.into()),
            _ if !old.is_file() => Ok(Target::Stream),
            Existing::Refuse => refused("it exists already"),
            Existing::Replace if has_key(&path) => refused("it contains a key; choose another name"),
            Existing::Replace | Existing::ReplaceKey => Ok(Target::File { path, old: Some(old) }),
        };
    }
    Err(io::Error::other("too many levels of symbolic links"))
}

fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Recognises private keys in PEM, cluster keys and tokens, and any other content by the extension `key`.
fn has_key(path: &Path) -> bool {
    let mut content = Vec::new();
    // A file that can't be read is judged by its name.
    let _ = File::open(path).and_then(|file| file.take(SEARCHED_BYTES).read_to_end(&mut content));
    let text = String::from_utf8_lossy(&content);
    let mut lines = text.lines().map(|line| line.trim_start_matches('\u{feff}').trim());
    let is_key = |line: &str| {
        let is_hexadecimal = line.len() >= MIN_KEY_DIGITS && line.bytes().all(|it| it.is_ascii_hexdigit());
        is_hexadecimal || line.starts_with("-----BEGIN ") && line.contains("PRIVATE KEY")
    };
    lines.any(is_key) || path.extension().is_some_and(|extension| extension == "key")
}

#[cfg(test)]
mod tests {
    use std::{
        os::{
            fd::AsRawFd as _,
            unix::fs::{FileTypeExt as _, symlink},
        },
        process::Command,
    };

    use super::*;

    fn replace(path: &Path, content: &str) -> io::Result<()> {
        write(path, content.as_bytes(), Readers::Owner, Existing::Replace)
    }

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().mode() & 0o777
    }

    #[test]
    fn links_stay_and_their_targets_keep_their_mode() {
        let dir = tempfile::tempdir().unwrap();
        let [link, middle, target] = ["link", "middle", "target"].map(|name| dir.path().join(name));
        symlink("middle", &link).unwrap();
        symlink(&target, &middle).unwrap();
        replace(&link, "first").unwrap();
        assert_eq!(mode(&target), 0o600);
        fs::set_permissions(&target, Permissions::from_mode(0o640)).unwrap();
        write(&link, b"second", Readers::All, Existing::Replace).unwrap();
        assert!(link.is_symlink() && middle.is_symlink());
        assert_eq!((fs::read_to_string(&target).unwrap().as_str(), mode(&target)), ("second", 0o640));
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 3);
    }

    #[test]
    fn pipes_and_open_files_are_written_to() {
        let dir = tempfile::tempdir().unwrap();
        let pipe = dir.path().join("pipe");
        assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        std::thread::scope(|scope| {
            let reader = scope.spawn(|| fs::read_to_string(&pipe).unwrap());
            write(&pipe, b"through", Readers::Owner, Existing::Refuse).unwrap();
            assert_eq!(reader.join().unwrap(), "through");
        });
        assert!(fs::metadata(&pipe).unwrap().file_type().is_fifo());

        let log = dir.path().join("log");
        fs::write(&log, "earlier ").unwrap();
        let open = File::options().append(true).open(&log).unwrap();
        replace(format!("/dev/fd/{}", open.as_raw_fd()).as_ref(), "later").unwrap();
        assert_eq!(fs::read_to_string(&log).unwrap(), "earlier later");
    }

    #[test]
    fn a_key_is_replaced_only_on_purpose() {
        let dir = tempfile::tempdir().unwrap();
        for (name, key) in [
            ("copy", format!("\u{feff}{}\r\n", "5a".repeat(32))),
            ("both.pem", "text\n-----BEGIN EC PRIVATE KEY-----\n".to_owned()),
            ("binary.key", "0\0".to_owned()),
        ] {
            let path = dir.path().join(name);
            fs::write(&path, &key).unwrap();
            assert!(replace(&path, "new").unwrap_err().to_string().contains("contains a key"), "{name}");
            assert_eq!(fs::read_to_string(&path).unwrap(), key);
            write(&path, b"new", Readers::Owner, Existing::ReplaceKey).unwrap();
        }
    }

    #[test]
    fn a_refusal_leaves_nothing_behind() {
        let dir = tempfile::tempdir().unwrap();
        let [file, folder, circle] = ["file", "folder", "circle"].map(|name| dir.path().join(name));
        fs::write(&file, "mine").unwrap();
        fs::create_dir(&folder).unwrap();
        symlink("circle", &circle).unwrap();
        assert_eq!(check(&file, Existing::Refuse).unwrap_err().kind(), ErrorKind::AlreadyExists);
        assert_eq!(replace(&folder, "").unwrap_err().kind(), ErrorKind::IsADirectory);
        assert_eq!(replace(&folder.join("no/file"), "").unwrap_err().kind(), ErrorKind::NotFound);
        assert!(replace(&circle, "").is_err());
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 3);
    }
}
