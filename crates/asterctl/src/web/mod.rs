//! The routes that `asterctl web` adds to the proxy: the embedded files, and the sign-in.

mod assets;
mod browser;
mod sign_in;

use std::sync::Arc;

use axum::{
    Router,
    extract::{DefaultBodyLimit, State},
    middleware::map_response,
    response::Response,
    routing::{get, post},
};

pub use browser::open_browser;
pub use sign_in::SignIn;

/// With Trusted Types and no policy, the browser refuses to parse any string as HTML or script.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

const HEADERS: [(&str, &str); 5] = [
    ("content-security-policy", POLICY),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
    ("cache-control", "no-store"),
];

const MAX_BODY_BYTES: usize = 1024;

pub fn router(sign_in: SignIn) -> Router {
    let session = async |State(sign_in): State<Arc<SignIn>>, token: String| sign_in.exchange(&token);
    Router::new()
        .route("/session", post(session))
        .fallback(get(async |uri: axum::http::Uri| assets::respond(uri.path())))
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
        .layer(map_response(async |response: Response| (HEADERS, response)))
        .with_state(Arc::new(sign_in))
}
