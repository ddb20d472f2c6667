//! `asterctl proxy`

use std::{net::SocketAddr, path::PathBuf};

use anyhow::Result;
use axum::Router;
use clap::Args;

use crate::{
    connection::ConnectionArgs,
    output,
    proxy::{Proxy, Token},
};

/// Serve the HTTP API on loopback, for tools without client certificates.
///
/// The proxy uses your certificate and finds the leader. Clients send `Authorization: Bearer TOKEN`, and act
/// with your name and role. Prints the URL and the token as shell commands, and runs until Ctrl-C.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl proxy
  asterctl proxy --listen 127.0.0.1:0   # any free port
  asterctl proxy --token-file token &
  curl -H \"Authorization: Bearer $(cat token)\" http://127.0.0.1:7480/v1/networks")]
pub struct ServeProxy {
    /// Loopback address to listen on
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:7480")]
    listen: SocketAddr,

    /// Keep the token in this file instead of printing it; a missing file is created
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
}

impl ServeProxy {
    pub async fn run(self, connection: &ConnectionArgs) -> Result<()> {
        let token = match &self.token_file {
            Some(file) => Token::read_or_create(file)?,
            None => Token::generate(),
        };
        let proxy = Proxy::bind(connection, self.listen, token).await?;
        let mut exports = format!("export ASTERISM_URL='{}'\n", proxy.url());
        if self.token_file.is_none() {
            exports += &format!("export ASTERISM_TOKEN={}\n", proxy.token().as_str());
        }
        output::data(&exports)?;
        proxy.serve(Router::new()).await
    }
}
