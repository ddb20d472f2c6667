//! `asterctl web`

use std::net::SocketAddr;

use anyhow::Result;
use clap::Args;

use crate::{
    connection::ConnectionArgs,
    output,
    proxy::{Proxy, Token},
    web::{self, SignIn},
};

/// Show the cluster in a web browser.
///
/// Serves the pages on 127.0.0.1 until Ctrl-C, and reaches the cluster with your certificate. Prints a URL
/// that signs in one browser, and opens it. Each URL works once; after that the next one is printed.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl web
  asterctl web --cert viewer.pem --key viewer.key     # read-only
  ssh -t -L 7480:127.0.0.1:7480 admin-host asterctl web --listen 127.0.0.1:7480 --no-open")]
pub struct Web {
    /// Loopback address to listen on; port 0 selects a free one
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:0")]
    listen: SocketAddr,

    /// Only print the URL; otherwise it is opened with $BROWSER or xdg-open
    #[arg(long)]
    no_open: bool,
}

impl Web {
    pub async fn run(self, connection: &ConnectionArgs) -> Result<()> {
        let proxy = Proxy::bind(connection, self.listen, Token::generate()).await?;
        let sign_in = SignIn::new(proxy.url(), proxy.token().clone());
        output::notice("Serving until Ctrl-C. This URL signs in one browser:");
        output::data(&format!("{}\n", sign_in.url()))?;
        let _redirect_file = if self.no_open { None } else { web::open_browser(&sign_in.url()) };
        proxy.serve(web::router(sign_in)).await
    }
}
