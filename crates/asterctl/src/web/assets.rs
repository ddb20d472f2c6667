//! The files of the directory `web`, embedded in the program.

use axum::{
    http::{StatusCode, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};

macro_rules! embed {
    ($($path:literal,)*) => { &[$(($path, include_str!(concat!("../../web", $path)))),*] };
}

const FILES: &[(&str, &str)] = embed![
    "/api.js",
    "/changes/alarms.js",
    "/changes/allow.js",
    "/changes/dialog.js",
    "/changes/firewall.js",
    "/changes/form.js",
    "/changes/interfaces.js",
    "/changes/inventory.js",
    "/changes/moves.js",
    "/changes/network-form.js",
    "/changes/network.js",
    "/changes/pickers.js",
    "/changes/preview.js",
    "/changes/selectors.js",
    "/changes/subnet.js",
    "/dom.js",
    "/guide.js",
    "/icon.svg",
    "/index.html",
    "/main.js",
    "/pages/firewall.js",
    "/pages/history.js",
    "/pages/hosts.js",
    "/pages/networks.js",
    "/pages/overview.js",
    "/pages/pools.js",
    "/pages/replicas.js",
    "/pages/search.js",
    "/pages/trace-form.js",
    "/pages/trace.js",
    "/pages/vms.js",
    "/panels.js",
    "/route.js",
    "/runbook.js",
    "/store.js",
    "/style.css",
    "/tables.js",
    "/text.js",
    "/topology/layout.js",
    "/topology/marks.js",
    "/topology/picture.js",
    "/topology/selection.js",
    "/widgets.js",
];

/// The page shows the sections that remedies name.
const RUNBOOK: (&str, &str) = ("/runbook.md", include_str!("../../../../docs/troubleshooting/OPERATIONS.md"));

pub fn respond(path: &str) -> Response {
    let path = if path == "/" { "/index.html" } else { path };
    match FILES.iter().chain([&RUNBOOK]).find(|(name, _)| *name == path) {
        Some((_, content)) => ([(CONTENT_TYPE, content_type(path))], *content).into_response(),
        None => (StatusCode::NOT_FOUND, "no such page; the start page is /\n").into_response(),
    }
}

fn content_type(path: &str) -> &'static str {
    match path.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("md") => "text/plain; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "application/octet-stream",
    }
}
