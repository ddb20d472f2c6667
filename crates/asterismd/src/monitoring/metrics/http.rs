//! The listener that Prometheus and load balancers ask: `/metrics`, `/healthz`, `/readyz`.
//!
//! The endpoint uses plain HTTP without authentication, so it serves no secrets and accepts only GET. It is
//! off unless the configuration names an address.

use std::{convert::Infallible, sync::Arc, time::Duration};

use http_body_util::Full;
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode, body::Bytes, header, server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::TokioIo;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{Semaphore, watch},
    time::{sleep, timeout},
};
use tracing::{debug, warn};

use super::Metrics;
use crate::base::busy::run_blocking;

/// Connections at a time; more wait to be accepted. A scraper has one.
const CONNECTIONS: usize = 16;
/// The deadline of a whole connection.
const TIMEOUT: Duration = Duration::from_secs(10);
/// After a failed accept: out of file descriptors, most likely.
const PAUSE: Duration = Duration::from_millis(100);

const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const PROMETHEUS: &str = "text/plain; version=0.0.4; charset=utf-8";
const TEXT: &str = "text/plain; charset=utf-8";

/// Serves until `stopped`.
pub async fn serve(listener: TcpListener, metrics: Metrics, mut stopped: watch::Receiver<bool>) {
    tokio::select! {
        () = accept(listener, metrics) => {}
        // A dropped sender stops too.
        _ = stopped.wait_for(|stopped| *stopped) => {}
    }
}

async fn accept(listener: TcpListener, metrics: Metrics) {
    let room = Arc::new(Semaphore::new(CONNECTIONS));
    loop {
        let Ok(place) = room.clone().acquire_owned().await else { return };
        match listener.accept().await {
            Ok((stream, peer)) => {
                let metrics = metrics.clone();
                tokio::spawn(async move {
                    if timeout(TIMEOUT, answer(stream, metrics)).await.is_err() {
                        debug!(%peer, "scrape timed out");
                    }
                    drop(place);
                });
            }
            Err(error) => {
                warn!(%error, "accepting a scrape failed");
                sleep(PAUSE).await;
            }
        }
    }
}

async fn answer(stream: TcpStream, metrics: Metrics) {
    let service = service_fn(move |request: Request<hyper::body::Incoming>| {
        let response = respond(request.method(), request.uri().path(), request.headers(), &metrics);
        async move { Ok::<_, Infallible>(response) }
    });
    let connection = http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), service);
    if let Err(error) = connection.await {
        debug!(%error, "scrape interrupted");
    }
}

fn respond(method: &Method, path: &str, headers: &HeaderMap, metrics: &Metrics) -> Response<Full<Bytes>> {
    if method != Method::GET && method != Method::HEAD {
        return response(StatusCode::METHOD_NOT_ALLOWED, TEXT, "only GET\n".into());
    }
    match path {
        "/metrics" => run_blocking(|| scrape(headers, metrics)),
        "/healthz" => response(StatusCode::OK, TEXT, "alive\n".into()),
        "/readyz" => match metrics.readiness() {
            Ok(how) => response(StatusCode::OK, TEXT, format!("ready: {how}\n")),
            Err(why) => response(StatusCode::SERVICE_UNAVAILABLE, TEXT, format!("not ready: {why}\n")),
        },
        _ => response(StatusCode::NOT_FOUND, TEXT, "not found; use /metrics, /healthz or /readyz\n".into()),
    }
}

fn scrape(headers: &HeaderMap, metrics: &Metrics) -> Response<Full<Bytes>> {
    let mut response = if quality(headers, "application/openmetrics-text") >= quality(headers, "text/plain") {
        response(StatusCode::OK, OPENMETRICS, metrics.sheet().to_text())
    } else {
        response(StatusCode::OK, PROMETHEUS, metrics.sheet().to_prometheus_text())
    };
    response.headers_mut().insert(header::VARY, header::ACCEPT.into());
    response
}

/// The highest weight with which `Accept` names this media type; 0 if it does not.
fn quality(headers: &HeaderMap, kind: &str) -> f32 {
    let lines = headers.get_all(header::ACCEPT).iter().filter_map(|line| line.to_str().ok());
    let weights = lines.flat_map(|line| line.split(',')).filter_map(|range| {
        let range = range.to_ascii_lowercase();
        let mut parts = range.split(';').map(str::trim);
        parts.next().filter(|named| *named == kind)?;
        parts.find_map(|part| part.strip_prefix("q=")).unwrap_or("1").parse().ok()
    });
    weights.fold(0.0, f32::max)
}

fn response(status: StatusCode, kind: &'static str, body: String) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static(kind));
    response
}
