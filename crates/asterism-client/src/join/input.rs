//! Reads a join token, and keeps it out of the list of processes.

use std::{
    env,
    io::{self, BufRead as _, IsTerminal as _, Read as _, Write as _},
    os::unix::process::CommandExt as _,
    process::Command,
};

use asterism_pki::token::Token;

/// In bytes. Every pipe holds this much.
const MAX_TOKEN: usize = 4096;
const STDIN: &str = "-";

/// Without an argument, or with `-`, reads a line of standard input: the token, or the command that has it.
///
/// All users of a machine can read a process's arguments. So if the token is one, this process starts again
/// with the token on its standard input. Call this before any other effect.
pub fn read_token(argument: Option<&str>) -> Result<Token, String> {
    if let Some(argument) = argument.filter(|it| *it != STDIN) {
        let token = argument.parse()?;
        if let Err(error) = restart_without(argument, &token) {
            eprintln!("warning: the token stays in the list of processes: {error}");
        }
        return Ok(token);
    }
    if io::stdin().is_terminal() {
        eprint!("Token: ");
    }
    let mut line = String::new();
    let read = io::stdin().lock().take(MAX_TOKEN as u64).read_line(&mut line);
    read.map_err(|error| format!("reading the token: {error}"))?;
    line.split_once(" join ").map_or(line.as_str(), |(_, token)| token).parse()
}

fn restart_without(argument: &str, token: &Token) -> io::Result<()> {
    let text =
        Some(token.expose()).filter(|it| it.len() <= MAX_TOKEN).ok_or(io::ErrorKind::ArgumentListTooLong)?;
    let (reader, mut writer) = io::pipe()?;
    writer.write_all(text.as_bytes())?;
    let mut arguments = env::args_os().map(|it| if it == argument { STDIN.into() } else { it });
    let name = arguments.next().unwrap_or_default();
    Err(Command::new(env::current_exe()?).arg0(name).args(arguments).stdin(reader).exec())
}
