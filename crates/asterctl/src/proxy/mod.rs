//! Serves the HTTP API on loopback: with the user's certificate toward the cluster, and a token toward
//! clients.

mod guard;
mod token;

use std::{net::SocketAddr, sync::Arc, time::Duration};

use anyhow::Result;
use asterism_api::{Client, v1};
use asterism_http::{Api, Backend, Identity};
use axum::{Router, extract::Request, http::header, middleware, response::IntoResponse as _, routing::any};
use hyper::server::conn::http1;
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use tokio::{
    net::TcpListener,
    sync::{Semaphore, watch},
};

use crate::{connection::ConnectionArgs, exit::usage};
pub use token::Token;

/// The controllers' default for `limits.request_bytes`.
const MAX_BODY_BYTES: usize = 4 << 20;
/// Further connections wait. Event streams thus can't use up the requests that a controller allows by
/// default.
const MAX_CONNECTIONS: usize = 128;
/// The pause after a failed accept, which usually means that file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

pub struct Proxy {
    listener: TcpListener,
    address: SocketAddr,
    token: Token,
    client: Client,
    identity: Identity,
}

impl Proxy {
    /// Listens, and checks that a controller accepts the certificate.
    pub async fn bind(connection: &ConnectionArgs, address: SocketAddr, token: Token) -> Result<Self> {
        if !address.ip().is_loopback() {
            return Err(usage(format!(
                "--listen: {address} is not a loopback address; expected 127.0.0.1:PORT or [::1]:PORT"
            )));
        }
        let (mut client, identity) = (connection.client()?, connection.identity()?);
        let listener = TcpListener::bind(address).await;
        let listener = listener.map_err(|error| usage(format!("--listen: {address}: {error}")))?;
        client.call(v1::GetClusterStatusRequest { local: true, diagnosis: None }).await?;
        Ok(Self { address: listener.local_addr()?, listener, token, client, identity })
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub fn token(&self) -> &Token {
        &self.token
    }

    /// Serves until Ctrl-C. The routes in `public` need no token, but pass the checks of `Host` and `Origin`.
    pub async fn serve(self, public: Router) -> Result<()> {
        let Self { listener, token, client, identity, .. } = self;
        let (_running, stopped) = watch::channel(false);
        let (api, backend) = (Api::new(MAX_BODY_BYTES), Backend { client, identity, permits: None, stopped });
        let respond = move |request: Request| async move {
            match guard::require_token(request.headers(), &token) {
                Ok(()) => api.respond(backend, request).await,
                Err(problem) => ([(header::WWW_AUTHENTICATE, "Bearer")], problem).into_response(),
            }
        };
        let guard = async |request: Request| guard::require_same_origin(request.headers()).map(|()| request);
        let router = public.route("/v1/{*route}", any(respond)).layer(middleware::map_request(guard));
        tokio::select! {
            () = accept(listener, router) => Ok(()),
            interrupted = tokio::signal::ctrl_c() => Ok(interrupted?),
        }
    }
}

async fn accept(listener: TcpListener, router: Router) {
    let connections = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Ok(permit) = connections.clone().acquire_owned().await {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let service = TowerToHyperService::new(router.clone());
        tokio::spawn(async move {
            // Errors concern only this client. The timer enables hyper's time limit for request headers.
            let _ = stream.set_nodelay(true);
            let _ = http1::Builder::new()
                .timer(TokioTimer::new())
                .serve_connection(TokioIo::new(stream), service)
                .await;
            drop(permit);
        });
    }
}
