//! `[traces]`: the collector of OpenTelemetry traces.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, bail};
use asterism_pki::files::read_certificates;
use serde::Deserialize;
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint, Uri};

/// The deadline for each export to the collector, including the last one at exit.
pub const EXPORT_DEADLINE: Duration = Duration::from_secs(3);
/// A silent collector is asked for a sign of life this often: spans must not go to a machine that was reset.
const KEEP_ALIVE: Duration = Duration::from_secs(10);

#[derive(Debug, Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct RawTraces {
    endpoint: Option<String>,
    ca: Option<PathBuf>,
}

/// Where traces go.
#[derive(Debug, Clone)]
pub struct TraceConfig {
    pub collector: Endpoint,
}

impl RawTraces {
    /// `None` where nothing is to be traced.
    pub(super) fn check(&self, base: &Path) -> anyhow::Result<Option<TraceConfig>> {
        let Some(text) = self.endpoint.as_deref().map(str::trim).filter(|text| *text != "off") else {
            return Ok(None);
        };
        let uri = text.parse::<Uri>().ok().filter(|uri| uri.authority().is_some());
        let scheme = uri.as_ref().and_then(Uri::scheme_str);
        let (Some(uri), Some(scheme @ ("http" | "https"))) = (&uri, scheme) else {
            bail!(
                "traces.endpoint: `{text}` is not a collector's address; expected http://HOST:4317, https://HOST:4317 \
                or off"
            );
        };
        let mut collector = Endpoint::from(uri.clone())
            .connect_timeout(EXPORT_DEADLINE)
            .timeout(EXPORT_DEADLINE)
            .tcp_keepalive(Some(KEEP_ALIVE))
            .http2_keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(EXPORT_DEADLINE)
            .keep_alive_while_idle(true);
        match (&self.ca, scheme) {
            (Some(ca), "https") => {
                let authorities = read_certificates(&base.join(ca)).context("traces.ca")?;
                let pem: String = authorities.iter().map(asterism_pki::Certificate::to_pem).collect();
                let tls = ClientTlsConfig::new()
                    .ca_certificate(Certificate::from_pem(pem))
                    .timeout(EXPORT_DEADLINE);
                collector = collector.tls_config(tls).context("traces.ca: expected certificates in PEM")?;
            }
            (None, "https") => {
                bail!(
                    "traces.ca: an https endpoint needs this key; expected the CA that signed the certificate of {text}"
                )
            }
            (Some(_), _) => {
                bail!("traces.ca: {text} is not https; expected an https endpoint, or no traces.ca")
            }
            (None, _) => {}
        }
        Ok(Some(TraceConfig { collector }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bad_collector_is_refused_with_what_would_be_valid() {
        let refusal = |endpoint: Option<&str>, ca: Option<&str>| {
            let raw = RawTraces { endpoint: endpoint.map(str::to_owned), ca: ca.map(PathBuf::from) };
            raw.check(Path::new("/nonexistent"))
                .map(|config| config.is_some())
                .map_err(|error| format!("{error:#}"))
        };
        assert_eq!(refusal(None, None), Ok(false));
        assert_eq!(refusal(Some("off"), Some("ca.pem")), Ok(false));
        assert_eq!(refusal(Some("http://127.0.0.1:4317"), None), Ok(true));
        for (endpoint, ca, key, expected) in [
            (Some("127.0.0.1:4317"), None, "traces.endpoint", "http://HOST:4317"),
            (Some("ftp://a:1"), None, "traces.endpoint", "http://HOST:4317"),
            (Some("https://a:4317"), None, "traces.ca", "the CA that signed"),
            (Some("https://a:4317"), Some("ca.pem"), "traces.ca", "/nonexistent/ca.pem"),
            (Some("http://a:4317"), Some("ca.pem"), "traces.ca", "https"),
        ] {
            let text = refusal(endpoint, ca).unwrap_err();
            assert!(text.contains(key) && text.contains(expected), "{text}");
        }
    }
}
