//! The secret that clients of the proxy present.

use std::{
    fs,
    io::{ErrorKind, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use anyhow::Result;
use asterism_pki::files;
use subtle::ConstantTimeEq as _;

use crate::exit::usage;

const MIN_LENGTH: usize = 16;

#[derive(Clone)]
pub struct Token(String);

impl Token {
    pub fn generate() -> Self {
        Self(format!("{:032x}", rand::random::<u128>()))
    }

    /// Reads a file that only its owner can read, or creates it with a new token.
    pub fn read_or_create(path: &Path) -> Result<Self> {
        let failed = |error| usage(format!("--token-file: {}: {error}", path.display()));
        match fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path) {
            Ok(mut file) => writeln!(file, "{}", Self::generate().0).map_err(failed)?,
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            Err(error) => return Err(failed(error)),
        }
        files::require_private(path).map_err(|error| usage(format!("--token-file: {error}")))?;
        let text = fs::read_to_string(path).map_err(failed)?.trim().to_owned();
        if text.len() < MIN_LENGTH || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(usage(format!(
                "--token-file: {}: expected at least {MIN_LENGTH} ASCII characters without spaces",
                path.display()
            )));
        }
        Ok(Self(text))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Compares in constant time.
    pub fn matches(&self, given: &str) -> bool {
        self.0.as_bytes().ct_eq(given.as_bytes()).into()
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_token_file_is_reused_unless_it_is_weak_or_public() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("token");
        let token = Token::read_or_create(&path).unwrap();
        assert!(Token::read_or_create(&path).unwrap().matches(token.as_str()));
        assert!(!token.matches("") && !token.matches(Token::generate().as_str()));

        fs::write(&path, "\n").unwrap();
        assert!(Token::read_or_create(&path).is_err());
        fs::write(&path, token.as_str()).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
        assert!(Token::read_or_create(&path).is_err());
    }
}
