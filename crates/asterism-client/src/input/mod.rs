//! Values that are written the same way on the command line and in URLs.

mod kill;
mod request_id;
mod stage;

pub use kill::KillArg;
pub use request_id::RequestIdArg;
pub use stage::Stage;
