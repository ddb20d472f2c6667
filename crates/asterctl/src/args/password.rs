//! Reads a password from a file, the environment, or a terminal without echo. Passwords are never arguments,
//! which every user of the machine could read.

use std::{
    env,
    fmt::Display,
    fs::{File, OpenOptions},
    io::{self, Read, Write},
    os::unix::ffi::OsStrExt as _,
    path::Path,
};

use anyhow::Result;
use asterism_model::{pasted::Pasted, text};
use asterism_pki::files::require_private;
use nix::sys::termios::{LocalFlags, SetArg, Termios, tcgetattr, tcsetattr};

use crate::{exit::usage, output};

/// The environment variable with the password, for scripts.
pub const VARIABLE: &str = "ASTERISM_XAPI_PASSWORD";

/// How much of a password file is read; far more than the longest password that the cluster accepts.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Reads the password from `file` if given, else from the environment, else from the terminal.
///
/// # Errors
/// No password is available.
pub fn get(file: Option<&Path>, user: &str, place: &dyn Display) -> Result<String> {
    if let Some(file) = file {
        return from_file(file);
    }
    if let Some(password) = from_variable(VARIABLE)? {
        return Ok(password);
    }
    let Ok(terminal) = OpenOptions::new().read(true).write(true).open("/dev/tty") else {
        return Err(usage(format!(
            "no password; use --password-file FILE, set {VARIABLE}, or run this on a terminal"
        )));
    };
    let prompt = format!("password of {user} at {place}: ");
    ask(terminal, &prompt).map_err(|error| usage(format!("no password: {error}")))
}

/// The file's first line.
///
/// # Errors
/// The file can't be read, or its first line is empty.
pub fn from_file(file: &Path) -> Result<String> {
    from_file_of("--password-file", file)
}

/// Like [`from_file`], for a file that another option or field names.
pub fn from_file_of(option: &str, file: &Path) -> Result<String> {
    let shown = format!("{option}: {}", file.display());
    let mut content = Vec::new();
    File::open(file)
        .and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut content))
        .map_err(|error| usage(format!("{shown} can't be read: {error}")))?;
    if let Err(exposed) = require_private(file) {
        output::notice(&format!("note: {option}: {exposed}"));
    }
    first_line(&shown, &content)
}

/// The variable's first line; `None` if it is not set.
pub fn from_variable(name: &str) -> Result<Option<String>> {
    env::var_os(name).map(|content| first_line(name, content.as_bytes())).transpose()
}

/// The first line of a file or variable, without byte order mark and line ending.
fn first_line(place: &str, content: &[u8]) -> Result<String> {
    let content = text::decode(content).map_err(|error| usage(format!("{place}: {error}")))?;
    let password = text::first_line(&content);
    if let Some(pasted) = password.and_then(Pasted::find) {
        output::notice(&format!("note: {place}: unless it is part of the password, {pasted}"));
    }
    password.map(str::to_owned).ok_or_else(|| usage(format!("{place} has no password in the first line")))
}

/// Turns off a terminal's echo until it is dropped.
struct NoEcho {
    terminal: File,
    before: Termios,
}

impl NoEcho {
    /// Also disables signal keys: a signal would end the process and leave the echo off.
    fn new(terminal: File) -> io::Result<Self> {
        let before = tcgetattr(&terminal)?;
        let mut no_echo = before.clone();
        no_echo.local_flags.remove(LocalFlags::ECHO | LocalFlags::ICANON | LocalFlags::ISIG);
        tcsetattr(&terminal, SetArg::TCSAFLUSH, &no_echo)?;
        Ok(Self { terminal, before })
    }
}

impl Drop for NoEcho {
    fn drop(&mut self) {
        // A closed terminal can't be restored, so the error is ignored.
        let _ = tcsetattr(&self.terminal, SetArg::TCSAFLUSH, &self.before);
    }
}

fn ask(terminal: File, prompt: &str) -> io::Result<String> {
    let mut no_echo = NoEcho::new(terminal)?;
    no_echo.terminal.write_all(prompt.as_bytes())?;
    let typed = read_line(&mut no_echo.terminal);
    no_echo.terminal.write_all(b"\n")?;
    typed
}

/// Reads a line, and handles the terminal's editing keys.
fn read_line(keys: &mut impl Read) -> io::Result<String> {
    const INTERRUPT: u8 = 3;
    const END: u8 = 4;
    const BACKSPACE: u8 = 8;
    const CLEAR: u8 = 21;
    const DELETE: u8 = 127;
    let mut line = Vec::new();
    let mut key = [0];
    loop {
        if keys.read(&mut key)? == 0 {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof));
        }
        match key[0] {
            b'\n' | b'\r' => break,
            INTERRUPT | END => return Err(io::Error::other("cancelled")),
            CLEAR => line.clear(),
            BACKSPACE | DELETE => {
                // Remove all bytes of the last UTF-8 character.
                while line.pop().is_some_and(|byte: u8| byte & 0xc0 == 0x80) {}
            }
            other => line.push(other),
        }
    }
    String::from_utf8(line).map_err(|_| io::Error::other("it is not in UTF-8"))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_typed_line_is_edited_as_on_a_terminal() {
        let typed = |keys: &[u8]| read_line(&mut &keys[..]).map_err(|error| error.to_string());
        assert_eq!(typed(b"hunter2\nrest").unwrap(), "hunter2");
        assert_eq!(typed(b"hunterr\x7f2\r").unwrap(), "hunter2");
        assert_eq!(typed("xé\x7f\n".as_bytes()).unwrap(), "x");
        assert_eq!(typed(b"wrong\x15right\n").unwrap(), "right");
        assert_eq!(typed(b"\x7f\n").unwrap(), "");
        assert_eq!(typed(b"hunter\x03").unwrap_err(), "cancelled");
        assert!(typed(b"hunter").is_err());
    }

    #[test]
    fn the_first_line_is_the_password_however_it_was_saved() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("password");
        for (content, password) in [
            ("hunter2\n", "hunter2"),
            ("hunter2\r\n", "hunter2"),
            ("\u{feff}hunter2", "hunter2"),
            (" a b \r\nx", " a b "),
        ] {
            fs::write(&path, content).unwrap();
            assert_eq!(from_file(&path).unwrap(), password);
            assert_eq!(first_line(VARIABLE, content.as_bytes()).unwrap(), password);
        }
        let refused = |content: &[u8]| first_line(VARIABLE, content).unwrap_err().to_string();
        assert_eq!(refused(b""), "ASTERISM_XAPI_PASSWORD has no password in the first line");
        assert!(refused(b"\nhunter2").contains("first line"));
        assert!(refused(b"caf\xe9").contains("line 1 is not in UTF-8; save it as UTF-8"));
    }
}
