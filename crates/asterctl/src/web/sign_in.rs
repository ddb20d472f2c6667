//! Exchanges a one-time token for the proxy's token. A URL that stays in a terminal or in a browser's history
//! is then useless.

use std::sync::{Mutex, MutexGuard};

use axum::http::StatusCode;

use crate::{output, proxy::Token};

pub struct SignIn {
    origin: String,
    api_token: Token,
    one_time_token: Mutex<Token>,
}

impl SignIn {
    pub fn new(origin: String, api_token: Token) -> Self {
        Self { origin, api_token, one_time_token: Mutex::new(Token::generate()) }
    }

    /// The token is in the fragment, so a link preview does not use it up.
    pub fn url(&self) -> String {
        format!("{}/#token={}", self.origin, self.one_time_token().as_str())
    }

    /// Responds with the proxy's token, and prints the URL for the next browser.
    pub(super) fn exchange(&self, offered: &str) -> (StatusCode, String) {
        let mut token = self.one_time_token();
        if !token.matches(offered) {
            return (StatusCode::UNAUTHORIZED, "the token is wrong or was used already\n".into());
        }
        *token = Token::generate();
        drop(token);
        output::notice("A browser has signed in. This URL signs in another one:");
        // A script may have closed stdout after the first URL.
        let _ = output::data(&format!("{}\n", self.url()));
        (StatusCode::OK, self.api_token.as_str().into())
    }

    fn one_time_token(&self) -> MutexGuard<'_, Token> {
        self.one_time_token.lock().expect("nothing panics while it holds the lock")
    }
}
