//! `asterctl cluster`

mod accept_data_loss;
mod init;
mod settings;
mod status;

use clap::Subcommand;

pub use accept_data_loss::AcceptDataLoss;
pub use init::Init;
pub use settings::Settings;
pub use status::Status;

#[derive(Debug, Subcommand)]
pub enum Verb {
    Init(Init),
    Status(Status),
    #[command(hide = true)]
    Settings(Settings),
    AcceptDataLoss(AcceptDataLoss),
}
