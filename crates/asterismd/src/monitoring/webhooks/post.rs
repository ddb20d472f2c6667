//! One HTTP request to a webhook. No error contains a part of the URL or of the answer's body.

use std::{
    num::NonZeroU16,
    pin::Pin,
    time::{Duration, UNIX_EPOCH},
};

use asterism_model::{Timestamp, chain};
use hyper::{
    Request, Response, Uri,
    client::conn::http1,
    header::{CONTENT_TYPE, HOST, RETRY_AFTER, USER_AGENT},
};
use hyper_util::{client::legacy::connect::HttpConnector, rt::TokioIo};
use openssl::{
    error::ErrorStack,
    ssl::{Ssl, SslConnector, SslMethod, SslVersion},
    x509::X509VerifyResult,
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::timeout,
};
use tokio_openssl::SslStream;
use tower::ServiceExt as _;

use crate::{base::busy::run_blocking, keys::secrets::Secret};

const DEADLINE: Duration = Duration::from_secs(10);
const MAX_URL: usize = 2048;
/// Alarms must not wait for a wrong header. Discord's URL without a version gives milliseconds there.
const LONGEST_RETRY_AFTER: Duration = Duration::from_secs(60);
/// The statuses with which receivers and their filters refuse a body, and may accept another.
const REFUSALS: [u16; 6] = [400, 403, 406, 413, 415, 422];

/// Why a message was not accepted.
#[derive(Debug, Default)]
pub struct Undelivered {
    pub why: String,
    /// Whether its content may be the reason.
    pub is_refused: bool,
    /// Whether the receiver has answered, and so has certainly not taken the message.
    pub is_answer: bool,
    /// The pause that the receiver asks for, up to a minute.
    pub retry_after: Duration,
}

impl From<String> for Undelivered {
    fn from(why: String) -> Self {
        Self { why, ..Self::default() }
    }
}

/// It is a secret, so it has no `Debug`.
pub struct Url {
    is_tls: bool,
    authority: String,
    host: String,
    uri: Uri,
    path: String,
}

impl Url {
    pub fn parse(url: &Secret) -> Result<Self, String> {
        Self::split(url.expose().trim()).ok_or_else(|| {
            format!(
                "expected `https://HOST[:PORT]/PATH` or `http://...`, in at most {MAX_URL} ASCII characters, without \
                spaces, `#` and a user name"
            )
        })
    }

    fn split(text: &str) -> Option<Self> {
        let uri: Uri = Some(text)
            .filter(|it| it.len() <= MAX_URL && it.is_ascii() && !it.contains('#'))?
            .parse()
            .ok()?;
        let is_tls = match uri.scheme_str()? {
            "https" => true,
            "http" => false,
            _ => return None,
        };
        let (authority, host) = (uri.authority()?.as_str(), uri.host().filter(|host| !host.is_empty())?);
        let port = authority.strip_prefix(host)?;
        if !port.is_empty() {
            port.strip_prefix(':')?.parse::<NonZeroU16>().ok()?;
        }
        let path = uri.query().map_or_else(|| uri.path().into(), |query| format!("{}?{query}", uri.path()));
        Some(Self {
            is_tls,
            authority: authority.into(),
            host: host.trim_matches(['[', ']']).into(),
            path,
            uri,
        })
    }

    pub fn server(&self) -> String {
        format!("{}://{}", if self.is_tls { "https" } else { "http" }, self.authority)
    }

    /// Succeeds on a status of 2xx. A redirect is not followed.
    pub async fn post(&self, content_type: &str, body: String, now: Timestamp) -> Result<(), Undelivered> {
        let request = Request::post(&self.path)
            .header(HOST, &self.authority)
            .header(CONTENT_TYPE, content_type)
            .header(USER_AGENT, concat!("asterismd/", env!("CARGO_PKG_VERSION")))
            .body(body)
            .map_err(|error| chain(&error))?;
        let response = timeout(DEADLINE, self.send(request)).await;
        let response = response.map_err(|_| format!("no answer within {DEADLINE:?}"))??;
        let (status, header) = (response.status(), response.headers().get(RETRY_AFTER));
        if status.is_success() {
            return Ok(());
        }
        let retry_after = header.and_then(|value| retry_after(value.to_str().ok()?, now));
        let is_refused = retry_after.is_none() && REFUSALS.contains(&status.as_u16());
        let pause = retry_after.map(|pause| format!(", and asks for a pause; messages wait for {pause:.0?}"));
        Err(Undelivered {
            why: format!("it answers {status}{}", pause.unwrap_or_default()),
            is_refused,
            is_answer: true,
            retry_after: retry_after.unwrap_or_default(),
        })
    }

    /// Succeeds if the server accepts a connection. Nothing is sent.
    pub async fn reach(&self) -> Result<(), Undelivered> {
        let connected = timeout(DEADLINE, self.connect()).await;
        Ok(connected.map_err(|_| format!("no answer within {DEADLINE:?}"))?.map(drop)?)
    }

    async fn connect(&self) -> Result<TcpStream, String> {
        // It tries IPv6 and IPv4 side by side, and shares the time among the addresses of each.
        let mut connector = HttpConnector::new();
        connector.enforce_http(false);
        connector.set_connect_timeout(Some(DEADLINE));
        let stream = connector.oneshot(self.uri.clone()).await;
        Ok(stream.map_err(|error| format!("no connection: {}", chain(&error)))?.into_inner())
    }

    async fn send(&self, request: Request<String>) -> Result<Response<()>, String> {
        let stream = self.connect().await?;
        if !self.is_tls {
            return exchange(stream, request).await;
        }
        let stream = run_blocking(|| self.session()).and_then(|session| SslStream::new(session, stream));
        let mut stream = stream.map_err(|error| chain(&error))?;
        if let Err(error) = Pin::new(&mut stream).connect().await {
            return Err(match stream.ssl().verify_result() {
                X509VerifyResult::OK => format!("the TLS handshake failed: {error}"),
                untrusted => format!("its certificate is not trusted: {untrusted}"),
            });
        }
        exchange(stream, request).await
    }

    /// Reads the system's CAs, and requires the host's name.
    fn session(&self) -> Result<Ssl, ErrorStack> {
        let mut builder = SslConnector::builder(SslMethod::tls_client())?;
        builder.set_min_proto_version(Some(SslVersion::TLS1_2))?;
        builder.build().configure()?.into_ssl(&self.host)
    }
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    request: Request<String>,
) -> Result<Response<()>, String> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(|it| chain(&it))?;
    // An error of the connection also reaches the request.
    let driving = async {
        drop(connection.await);
        std::future::pending().await
    };
    let response = tokio::select! {
        response = sender.send_request(request) => response,
        never = driving => never,
    };
    Ok(response.map_err(|error| chain(&error))?.map(drop))
}

/// The header has seconds or a date. Some chats send fractions of seconds.
fn retry_after(value: &str, now: Timestamp) -> Option<Duration> {
    let until_date = || {
        let date = httpdate::parse_http_date(value).ok()?.duration_since(UNIX_EPOCH).ok()?;
        Some(date.saturating_sub(Duration::from_millis(now.0)))
    };
    let seconds = value.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    Some(seconds.or_else(until_date)?.min(LONGEST_RETRY_AFTER))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_has_seconds_or_a_date_and_a_limit() {
        let values = ["30", "0.5", "Thu, 01 Jan 1970 00:01:00 GMT", "1500", "-1", "NaN", "soon"];
        let pauses = values.map(|value| retry_after(value, Timestamp(15_000)).map(|it| it.as_millis()));
        assert_eq!(pauses, [Some(30_000), Some(500), Some(45_000), Some(60_000), None, None, None]);
    }

    #[test]
    fn a_url_is_taken_as_written_or_refused() {
        let parts =
            |text: &str| Url::split(text).map(|it| format!("{} {} {}", it.host, it.authority, it.path));
        assert_eq!(parts("https://chat.example/a/b?c=d").unwrap(), "chat.example chat.example /a/b?c=d");
        assert_eq!(parts("http://[::1]:8080?a").unwrap(), "::1 [::1]:8080 /?a");
        let long = format!("http://a/{}", "b".repeat(MAX_URL));
        let authorities =
            ["", ":80", "a:", "a:0", "a:65536", "a@a", "a:1@a", "a b"].map(|it| format!("http://{it}/"));
        for text in authorities.iter().map(String::as_str).chain(["", "a/b", "ftp://a", "http://a/#b", &long])
        {
            assert_eq!(parts(text), None, "{text}");
        }
    }
}
