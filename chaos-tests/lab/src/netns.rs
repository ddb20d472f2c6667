//! Network namespaces. They are created with `ip netns`, so that other `ip` commands see them.
//!
//! Each closure runs in a new thread that enters the namespace, so the caller's namespace never changes.

use std::{
    fs::File,
    io,
    net::{IpAddr, SocketAddr, TcpListener, TcpStream},
    path::Path,
    sync::Arc,
    thread,
    time::Duration,
};

use nix::sched::{CloneFlags, setns};

use crate::{
    error::{LabError, Result},
    tool::Tool,
    wait::until,
};

/// A network namespace of the sandbox, by its name under `/run/netns`. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Netns {
    name: Arc<str>,
    file: Arc<File>,
}

impl Netns {
    /// Creates a namespace with loopback up. IPv6 is disabled to avoid unsolicited traffic.
    ///
    /// # Errors
    /// When `ip netns add` refuses, as for a name that is taken.
    pub fn create(name: &str) -> Result<Self> {
        Tool::new("ip").args(["netns", "add", name]).run(format!("creating namespace {name}"))?;
        let netns = Self::open(name)?;
        netns
            .disable_ipv6()
            .map_err(|source| LabError::io(format!("setting up namespace {name}"), source))?;
        netns.ip("bringing up loopback", "link set lo up\n")?;
        Ok(netns)
    }

    /// Opens an existing namespace.
    ///
    /// # Errors
    /// When there is none of this name.
    pub fn open(name: &str) -> Result<Self> {
        let path = Path::new("/run/netns").join(name);
        let file = File::open(&path)
            .map_err(|source| LabError::io(format!("opening namespace {}", path.display()), source))?;
        Ok(Self { name: name.into(), file: Arc::new(file) })
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Runs `work` on a thread of its own inside this namespace. What it starts and opens stays there.
    ///
    /// # Errors
    /// When the namespace cannot be entered.
    pub fn enter<T: Send>(&self, work: impl FnOnce() -> T + Send) -> io::Result<T> {
        thread::scope(|scope| {
            scope
                .spawn(|| {
                    setns(&*self.file, CloneFlags::CLONE_NEWNET).map_err(io::Error::from)?;
                    Ok(work())
                })
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// Runs lines of `ip -batch` inside.
    ///
    /// # Errors
    /// The message of `ip` for the first line that fails.
    pub fn ip(&self, doing: &str, lines: impl Into<String>) -> Result<()> {
        Tool::new("ip")
            .args(["-batch", "-"])
            .inside(self)
            .input(lines)
            .run(format!("{doing} in {}", self.name))
            .map(drop)
    }

    /// Writes a kernel setting, given by its path below `/proc/sys/net`.
    ///
    /// # Errors
    /// When the kernel lacks the setting, or refuses the value.
    pub fn set(&self, setting: &str, value: &str) -> Result<()> {
        let written = self.enter(|| std::fs::write(Path::new("/proc/sys/net").join(setting), value));
        written
            .flatten()
            .map_err(|source| LabError::io(format!("setting {setting} in {}", self.name), source))
    }

    /// Whether an interface of this name exists inside.
    pub fn has_interface(&self, interface: &str) -> bool {
        // /sys is that of another namespace; /proc/thread-self/net follows the thread.
        let listed = self.enter(|| std::fs::read_to_string("/proc/thread-self/net/dev"));
        let Ok(Ok(text)) = listed else { return false };
        text.lines().any(|line| line.trim_start().split(':').next() == Some(interface))
    }

    /// Sends one ping and says whether the answer came within a second.
    ///
    /// # Errors
    /// When `ping` cannot be run.
    pub fn ping(&self, to: IpAddr) -> Result<bool> {
        let output = Tool::new("ping")
            .args(["-n", "-q", "-c", "1", "-W", "1", &to.to_string()])
            .inside(self)
            .output(format!("pinging {to} from {}", self.name))?;
        Ok(output.status.success())
    }

    /// Opens a TCP connection to a new listener in `server`. Returns the client's and the server's end, or
    /// `None` if no answer came in time.
    ///
    /// # Errors
    /// When `server` can't listen on the address, or the attempt fails in another way.
    pub fn connect(
        &self,
        server: &Self,
        to: SocketAddr,
        timeout: Duration,
    ) -> Result<Option<[TcpStream; 2]>> {
        let failed = |source| LabError::io(format!("connecting {} to {to}", self.name), source);
        let listener = server.enter(|| TcpListener::bind(to)).and_then(|bound| bound).map_err(failed)?;
        listener.set_nonblocking(true).map_err(failed)?;
        let client = match self.enter(|| TcpStream::connect_timeout(&to, timeout)).and_then(|opened| opened) {
            Err(error) if error.kind() == io::ErrorKind::TimedOut => return Ok(None),
            opened => opened.map_err(failed)?,
        };
        let accept = || listener.accept().map_err(|error| error.to_string());
        Ok(Some([client, until(format!("{to} accepts"), timeout, accept)?.0]))
    }

    /// Removes the name. The namespace lasts until its last process and file descriptor are gone.
    ///
    /// # Errors
    /// When `ip netns del` refuses.
    pub fn remove(self) -> Result<()> {
        Tool::new("ip")
            .args(["netns", "del", &self.name])
            .run(format!("removing namespace {}", self.name))
            .map(drop)
    }

    fn disable_ipv6(&self) -> io::Result<()> {
        self.enter(|| {
            for scope in ["all", "default"] {
                let path = format!("/proc/sys/net/ipv6/conf/{scope}/disable_ipv6");
                match std::fs::write(&path, "1") {
                    Ok(()) => {}
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {} // a kernel without IPv6
                    Err(error) => return Err(error),
                }
            }
            Ok(())
        })?
    }
}
