//! The hosts' listeners and certificates.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr, TcpListener},
    sync::Arc,
};

use openssl::hash::MessageDigest;

use super::{
    Simulator,
    spec::{HostSpec, Listen, PoolSpec, StartError},
};
use crate::{
    pool::Pool,
    value::Value,
    wire::{
        listener::Endpoint,
        tls::{Certificate, fingerprint},
    },
};

/// How often another free port is tried when one of the addresses has it taken.
const TRIES: usize = 50;

/// Opens the ports of all hosts. The returned [`Listen`] has the actual port.
pub(super) fn open(
    pool: &Arc<Pool>,
    spec: &PoolSpec,
    hosts: &[String],
    listen: Listen,
) -> Result<(Listen, BTreeMap<String, Arc<Endpoint>>), StartError> {
    let addresses: Vec<IpAddr> = spec.hosts.iter().map(|host| host.address).collect();
    let (port, listeners) = bind_all(&addresses, &listen)?;
    let listen = Listen { port, ..listen };
    let mut endpoints = BTreeMap::new();
    for ((host, spec), listener) in hosts.iter().zip(&spec.hosts).zip(listeners) {
        endpoints.insert(spec.name.clone(), listen.serve(pool, host, spec, listener)?);
    }
    Ok((listen, endpoints))
}

impl Listen {
    /// Opens the port of one more host.
    pub(super) fn open_one(
        &self,
        pool: &Arc<Pool>,
        host: &str,
        spec: &HostSpec,
    ) -> Result<Arc<Endpoint>, StartError> {
        self.serve(pool, host, spec, bind(spec.address, self.port, self)?)
    }

    fn serve(
        &self,
        pool: &Arc<Pool>,
        host: &str,
        spec: &HostSpec,
        listener: TcpListener,
    ) -> Result<Arc<Endpoint>, StartError> {
        let mut acceptor = None;
        if self.is_https {
            let failed_tls = |source| StartError::Certificate { host: spec.name.clone(), source };
            let certificate = certificate(spec).map_err(failed_tls)?;
            acceptor = Some(certificate.acceptor().map_err(failed_tls)?);
            let fingerprint = fingerprint(&certificate.x509, MessageDigest::sha256()).map_err(failed_tls)?;
            pool.write(|database| {
                let fields = [
                    ("type", Value::text("host")),
                    ("host", Value::text(host)),
                    ("fingerprint", Value::text(fingerprint)),
                ];
                database.create("Certificate", fields)
            });
        }
        let endpoint = Endpoint::new(spec.address, Arc::clone(pool), host.to_owned());
        let address = SocketAddr::new(spec.address, self.port);
        endpoint.listen(listener, acceptor).map_err(|source| StartError::Bind { address, source })?;
        Ok(endpoint)
    }
}

impl Simulator {
    /// The URL of a host's XAPI, without a path.
    ///
    /// # Panics
    /// If the pool never had a host of that name.
    pub fn url(&self, host: &str) -> String {
        let address = self.endpoints().get(host).map(|endpoint| endpoint.address);
        let address = address.unwrap_or_else(|| panic!("the pool never had a host {host}"));
        let scheme = if self.0.listen.is_https { "https" } else { "http" };
        format!("{scheme}://{}", SocketAddr::new(address, self.port()))
    }

    /// The port that all hosts listen on.
    pub fn port(&self) -> u16 {
        self.0.listen.port
    }

    /// The SHA-256 of a host's certificate, `AB:CD:..`, if HTTPS is served.
    ///
    /// # Panics
    /// If the pool has no host of that name.
    pub fn fingerprint(&self, host: &str) -> Option<String> {
        let host = Value::text(self.host(host));
        let database = self.database();
        let certificate = database.find("Certificate", "host", &host)?;
        Some(database.text("Certificate", &certificate, "fingerprint").to_owned())
    }
}

/// Listens on the same port of all addresses. For port 0 it tries several, because a port may be free on only
/// some addresses.
fn bind_all(addresses: &[IpAddr], listen: &Listen) -> Result<(u16, Vec<TcpListener>), StartError> {
    let mut tries = if listen.port == 0 { TRIES } else { 1 };
    loop {
        tries -= 1;
        match try_bind_all(addresses, listen) {
            Ok(bound) => return Ok(bound),
            Err(error) if tries == 0 => return Err(error),
            Err(error) => tracing::debug!(%error, "another port is tried"),
        }
    }
}

fn try_bind_all(addresses: &[IpAddr], listen: &Listen) -> Result<(u16, Vec<TcpListener>), StartError> {
    let first = bind(addresses[0], listen.port, listen)?;
    let address = SocketAddr::new(addresses[0], listen.port);
    let port = first.local_addr().map_err(|source| StartError::Bind { address, source })?.port();
    let others = addresses[1..].iter().map(|address| bind(*address, port, listen));
    let listeners: Result<Vec<_>, _> = std::iter::once(Ok(first)).chain(others).collect();
    Ok((port, listeners?))
}

fn bind(address: IpAddr, port: u16, listen: &Listen) -> Result<TcpListener, StartError> {
    let address = SocketAddr::new(address, port);
    (listen.binder)(address).map_err(|source| StartError::Bind { address, source })
}

fn certificate(spec: &HostSpec) -> Result<Certificate, openssl::error::ErrorStack> {
    match &spec.identity {
        Some(identity) => Certificate::from_pem(identity.certificate.as_bytes(), identity.key.as_bytes()),
        None => Certificate::self_signed(spec.address),
    }
}
