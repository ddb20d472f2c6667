//! Connection options: endpoints, certificates and timeout.

use std::{
    path::{Path, PathBuf, absolute},
    time::Duration,
};

use anyhow::Result;
use asterism_api::{Class, Client, ClientConfig, Security, client::ATTEMPT_TIMEOUT, v1::CallerCertificate};
use asterism_http::Identity;
use asterism_model::{HostPort, Name, chain};
use asterism_pki::{Certificate, Holder, PkiError, files};
use clap::{ArgMatches, Args, parser::ValueSource};

use crate::{
    clock::now,
    exit::{Problem, usage},
    output,
    saved_contexts::{FollowedContext, SavedContext, SavedContexts},
    view::time,
};

#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Connection")]
pub struct ConnectionArgs {
    /// Saved values for the next four [default: the one in use]
    #[arg(long, global = true, env = "ASTERISM_CONTEXT", value_name = "NAME")]
    pub context: Option<Name>,

    /// Controllers; one is enough. The default port is 7400
    #[arg(long, global = true, env = "ASTERISM_ENDPOINTS", value_name = "HOST:PORT", value_delimiter = ',')]
    pub endpoints: Vec<String>,

    /// CA certificate that signed the controllers' certificates, PEM
    #[arg(long, global = true, env = "ASTERISM_CA", value_name = "FILE")]
    pub ca: Option<PathBuf>,

    /// Client certificate, PEM
    #[arg(long, global = true, env = "ASTERISM_CERT", value_name = "FILE")]
    cert: Option<PathBuf>,

    /// Private key of the client certificate, PEM
    #[arg(long, global = true, env = "ASTERISM_KEY", value_name = "FILE")]
    key: Option<PathBuf>,

    /// Time limit for reaching any controller
    #[arg(long, global = true, value_name = "DURATION", default_value = "10s", value_parser = crate::args::duration)]
    pub timeout: Duration,

    /// The context that has supplied the endpoints and the CA.
    #[arg(skip)]
    followed: Option<FollowedContext>,
}

impl ConnectionArgs {
    /// The flag `--context` wins over variables, which may be left from work on another cluster.
    pub fn drop_overridden_variables(&mut self, matches: &ArgMatches) {
        let is_flag = |option| matches.value_source(option) == Some(ValueSource::CommandLine);
        if !is_flag("context") {
            return;
        }
        self.endpoints.retain(|_| is_flag("endpoints"));
        for (option, file) in [("ca", &mut self.ca), ("cert", &mut self.cert), ("key", &mut self.key)] {
            file.take_if(|_| !is_flag(option));
        }
    }

    /// Takes the missing options from the selected context.
    pub fn with_context(mut self) -> Result<Self> {
        let has_endpoints = !self.endpoints().is_empty();
        if self.context.is_none() && has_endpoints && self.files().is_ok() {
            return Ok(self);
        }
        let saved = SavedContexts::read()?;
        let Some(name) = self.context.as_ref().or(saved.current.as_ref()) else { return Ok(self) };
        let context = saved.get(name)?;
        if self.context.is_some() && has_endpoints && self.endpoints() != context.endpoints {
            output::notice(&format!("warning: --endpoints or ASTERISM_ENDPOINTS overrides context {name}"));
        }
        if !has_endpoints && self.ca.is_none() {
            self.followed = Some(FollowedContext { name: name.clone(), ca: context.ca.clone() });
        }
        Ok(self.or(Some(context)))
    }

    pub fn or(self, context: Option<&SavedContext>) -> Self {
        let Some(SavedContext { endpoints, ca, cert, key, .. }) = context.cloned() else { return self };
        Self {
            endpoints: if self.endpoints().is_empty() { endpoints } else { self.endpoints },
            ca: self.ca.or(Some(ca)),
            cert: self.cert.or(Some(cert)),
            key: self.key.or(Some(key)),
            ..self
        }
    }

    /// Checks the options, and makes them independent of the working directory.
    pub fn to_saved(&self) -> Result<SavedContext> {
        self.client()?;
        let [ca, cert, key] = self.files()?.map(absolute);
        Ok(SavedContext { endpoints: self.endpoints(), ca: ca?, cert: cert?, key: key?, members: Vec::new() })
    }

    /// A list that a script put together may end with a comma.
    fn endpoints(&self) -> Vec<String> {
        self.endpoints
            .iter()
            .map(|endpoint| HostPort::with_default_port(endpoint.trim()))
            .filter(|it| !it.is_empty())
            .collect()
    }

    fn files(&self) -> Result<[&Path; 3]> {
        Ok([
            given(self.ca.as_deref(), "--ca", "ASTERISM_CA")?,
            given(self.cert.as_deref(), "--cert", "ASTERISM_CERT")?,
            given(self.key.as_deref(), "--key", "ASTERISM_KEY")?,
        ])
    }

    /// The name and expiry of the client certificate; `None` if it can't be read, which [`Self::client`]
    /// reports.
    pub fn own_certificate(&self) -> Option<CallerCertificate> {
        let certificate = self.certificate()?;
        let ends_ms = u64::try_from(certificate.ends()).unwrap_or(0).saturating_mul(1000);
        Some(CallerCertificate { name: certificate.common_name().to_owned(), ends_ms })
    }

    /// The holder of the client certificate.
    pub fn identity(&self) -> Result<Identity> {
        if let Some(certificate) = self.certificate()
            && let Holder::Caller { name, role } = certificate.holder()
        {
            return Ok(Identity { name, role, expires: certificate.ends() });
        }
        Err(Problem::Certificate("--cert: expected the certificate of a viewer, operator or admin".into())
            .into())
    }

    pub fn certificate(&self) -> Option<Certificate> {
        Some(files::read_chain(self.cert.as_ref()?, None).ok()?.own().clone())
    }

    /// Creates a client without connecting.
    pub fn client(&self) -> Result<Client> {
        if self.endpoints().is_empty() {
            return Err(usage(
                "no endpoints; run `asterctl context join` with a token, or use --endpoints HOST:PORT,... or set ASTERISM_ENDPOINTS; `asterctl context save` keeps them",
            ));
        }
        let security = self.security()?;
        let client = Client::new(ClientConfig {
            endpoints: self.endpoints(),
            security,
            timeout: self.timeout,
            attempt_timeout: ATTEMPT_TIMEOUT,
        });
        let client = client.map(|client| match self.followed.clone() {
            Some(context) => client.follow_members(context),
            None => client,
        });
        client.map_err(|failure| match failure.class {
            // No request was sent yet, so the arguments are at fault.
            Class::Refused => usage(failure.message),
            Class::NotPermitted
            | Class::NotFound
            | Class::Unavailable
            | Class::OutcomeUnknown
            | Class::Internal => failure.into(),
        })
    }

    /// Reads and checks the CA, certificate and key, and converts them to normalised PEM.
    fn security(&self) -> Result<Security> {
        let [ca, cert, key_file] = self.files()?;
        let ca = files::read_certificates(ca).map_err(|error| unusable("--ca", &error))?;
        let key = files::read_key(key_file).map_err(|error| unusable("--key", &error))?;
        let chain = files::read_chain(cert, Some(&key)).map_err(|error| unusable("--cert", &error))?;
        if !chain.own().is_of_key(&key) {
            let text = format!(
                "--key: {} is not the key of the certificate in {}",
                key_file.display(),
                cert.display()
            );
            return Err(Problem::Certificate(text).into());
        }
        require_valid(cert, chain.own(), now())?;
        if let Err(exposed) = files::require_private(key_file) {
            output::notice(&format!("note: --key: {exposed}"));
        }
        Ok(Security::MutualTls {
            ca_pem: ca.iter().map(Certificate::to_pem).collect::<String>().into(),
            cert_pem: chain.to_pem().into(),
            key_pem: key.to_pem().into(),
        })
    }
}

/// Rejects a certificate that is expired or not valid yet, since every controller would refuse it.
fn require_valid(path: &Path, certificate: &Certificate, now: i64) -> Result<()> {
    if certificate.is_valid_at(now) {
        return Ok(());
    }
    let (file, name) = (path.display(), certificate.common_name());
    let date = |seconds: i64| time(u64::try_from(seconds).unwrap_or(0).saturating_mul(1000));
    let text = if certificate.ends() < now {
        format!(
            "--cert: {file}, the certificate of `{name}`, expired on {}: run `asterctl pki renew {name}` where the \
            CA's key is; with `--token` if that is another machine",
            date(certificate.ends())
        )
    } else {
        format!(
            "--cert: {file}, the certificate of `{name}`, is not valid before {}, but this machine's time \
             is {}: this clock is behind, or the issuer's was ahead",
            date(certificate.starts()),
            date(now)
        )
    };
    Err(Problem::Certificate(text).into())
}

fn given<'a>(path: Option<&'a Path>, option: &str, variable: &str) -> Result<&'a Path> {
    path.ok_or_else(|| usage(format!("no {option}; use {option} FILE or set {variable}")))
}

fn unusable(option: &str, error: &PkiError) -> anyhow::Error {
    Problem::Certificate(format!("{option}: {}", chain(error))).into()
}
