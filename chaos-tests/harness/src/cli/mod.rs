//! The commands of `asterism-chaos`.

mod leadership;
mod process;
mod protocol;
mod seeds;
mod self_test;
mod sim;

pub use leadership::{LeadershipArguments, leadership};
pub use process::{ReplayArguments, ReportArguments, RunArguments, replay, report, run};
pub use protocol::{ProtocolArguments, protocol};
pub use self_test::{SelfTestArguments, self_test};
pub use sim::{SimArguments, sim};
