//! The secret that clients of the proxy present.

use std::{fs, io::ErrorKind, path::Path};

use anyhow::Result;
use asterism_file::{Existing, Readers};
use asterism_model::{pasted::Pasted, text};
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
        let failed =
            |error: &dyn std::fmt::Display| usage(format!("--token-file: {}: {error}", path.display()));
        if !path.exists() {
            let line = format!("{}\n", Self::generate().0);
            match asterism_file::write(
                &Path::new(".").join(path),
                line.as_bytes(),
                Readers::Owner,
                Existing::Refuse,
            ) {
                Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(failed(&error)),
                Ok(()) | Err(_) => {}
            }
        }
        files::require_private(path).map_err(|error| usage(format!("--token-file: {error}")))?;
        let content = fs::read(path).map_err(|error| failed(&error))?;
        let text = text::decode(&content).map_err(|error| failed(&error))?.trim().to_owned();
        if text.len() < MIN_LENGTH || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
            let expected = format!("expected at least {MIN_LENGTH} ASCII characters without spaces");
            return Err(failed(&Pasted::explain(expected, &text)));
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
