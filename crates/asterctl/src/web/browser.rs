//! Opens a URL in the user's browser.

use std::{
    env,
    io::{self, Write},
    process::Stdio,
};

use tempfile::NamedTempFile;
use tokio::process::Command;

use crate::output;

/// Passes the URL in a private file, because other users can read a command's arguments. The file is removed
/// when the result is dropped. A failure is only reported, since the URL is also printed.
pub fn open_browser(url: &str) -> Option<NamedTempFile> {
    let program = env::var("BROWSER").ok().filter(|it| !it.is_empty()).unwrap_or_else(|| "xdg-open".into());
    let report = |error: &io::Error| {
        output::notice(&format!("note: can't start `{program}`: {error}; open the URL yourself"));
    };
    start(&program, url).inspect_err(report).ok()
}

fn start(program: &str, url: &str) -> io::Result<NamedTempFile> {
    let mut file = tempfile::Builder::new().prefix("asterctl-web-").suffix(".html").tempfile()?;
    writeln!(file, r#"<!doctype html><meta http-equiv="refresh" content="0;url={url}">"#)?;
    let mut command = Command::new(program);
    command.arg(file.path()).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    // In its own process group, the browser survives Ctrl-C.
    command.process_group(0).spawn()?;
    Ok(file)
}
