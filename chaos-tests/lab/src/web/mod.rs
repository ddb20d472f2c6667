//! Runs `asterctl web` and a browser on the operator's machine.

mod browser;

use std::{fs, path::PathBuf, process::Command, time::Duration};

use asterism_model::AccessRole;
use asterism_pki::Subject;

pub use browser::Browser;

use crate::{Lab, Result, binaries, daemon::Daemon, wait};

/// The limit of each wait, with a margin for a busy machine.
const DEADLINE: Duration = Duration::from_secs(90);

/// A running `asterctl web`.
#[derive(Debug)]
pub struct WebServer {
    _process: Daemon,
    log: PathBuf,
}

impl WebServer {
    /// Starts it with a new certificate for `user`. `opener` is the program that it runs as the browser.
    ///
    /// # Errors
    /// When the certificate cannot be issued or the program not be started.
    pub fn start(lab: &Lab, user: &str, role: AccessRole, opener: Option<PathBuf>) -> Result<Self> {
        let name = user.parse().expect("the caller passes a valid name");
        let identity = lab.authority().issue_to(user, &Subject::Caller { name, role })?;
        let mut command = Command::new(binaries::find("asterctl")?);
        command.envs(lab.operator_environment()).env("TMPDIR", lab.dir());
        command.arg("web").arg("--cert").arg(&identity.cert).arg("--key").arg(&identity.key);
        match opener {
            Some(program) => command.env("BROWSER", program),
            None => command.arg("--no-open"),
        };
        let log = lab.dir().join(format!("web-{user}.log"));
        Ok(Self { _process: Daemon::start("asterctl web", command, lab.operator().netns(), &log)?, log })
    }

    /// The last URL that it has printed.
    ///
    /// # Errors
    /// When it prints none.
    pub fn url(&self) -> Result<String> {
        wait::until("the URL of asterctl web", DEADLINE, || {
            let log = fs::read_to_string(&self.log).map_err(|error| error.to_string())?;
            let url = log.split_inclusive('\n').rfind(|line| line.starts_with("http://"));
            url.and_then(|line| line.strip_suffix('\n')).map(str::to_owned).ok_or(log)
        })
    }
}
