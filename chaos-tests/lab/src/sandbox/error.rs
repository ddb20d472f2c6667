//! Errors on entering the sandbox, with remedies.

use std::io;

use nix::errno::Errno;

use super::OPEN_VSWITCH;

/// Each message says what was refused and the command that would allow it.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// Something that changes the network was called outside of the sandbox.
    #[error(
        "not inside the laboratory's sandbox: call asterism_lab::sandbox::enter() first thing in main(); \
         nothing was touched"
    )]
    NotInside,

    #[error("programs are missing: {programs}. Install them with:\n    apt-get install -y {packages}")]
    MissingPrograms { programs: String, packages: String },

    /// The selected Open vSwitch directory is unusable.
    #[error(
        "{dir} has no usable Open vSwitch: {problem}. --open-vswitch or {OPEN_VSWITCH} must name a \
         directory with Debian's openvswitch-switch, openvswitch-common and their libraries (unpacked \
         with `dpkg-deb -x`), or with the result of `make install DESTDIR=`"
    )]
    OpenVswitch { dir: String, problem: String },

    #[error("this system does not let {who} create user namespaces ({evidence}). {remedy}")]
    NamespacesRefused { who: String, evidence: String, remedy: String },

    #[error(
        "/dev/net/tun cannot be opened ({source}), and Open vSwitch needs it for a bridge's own port. {remedy}"
    )]
    Tun { source: io::Error, remedy: &'static str },

    #[error("the process that started the sandbox has exited")]
    SupervisorGone,

    /// The control socket cannot be created.
    #[error("{what}")]
    Socket { what: String },

    #[error("{doing}")]
    System {
        doing: String,
        #[source]
        source: io::Error,
    },
}

impl SandboxError {
    pub(super) fn io(doing: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let doing = doing.into();
        move |source| Self::System { doing, source }
    }

    pub(super) fn sys(doing: impl Into<String>) -> impl FnOnce(Errno) -> Self {
        let make = Self::io(doing);
        move |errno| make(errno.into())
    }
}
