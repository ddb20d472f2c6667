//! Certificate problems are reported as such, at once, with the controller's address.

use asterism_pki::{Keys, Subject};
use tonic::{
    Code,
    service::Routes,
    transport::{Certificate, Identity, Server, ServerTlsConfig, server::TcpIncoming},
};

use super::*;
use crate::{SERVER_NAME, v1};

struct Authority(asterism_pki::Authority);

impl Authority {
    fn new() -> Self {
        Self(asterism_pki::Authority::create_timeless("a test's authority", Keys::Ecdsa).unwrap())
    }

    fn pem(&self) -> Vec<u8> {
        self.0.certificate_pem().into()
    }

    fn issue(&self, name: &str) -> (Vec<u8>, Vec<u8>) {
        let names = vec![name.to_owned()];
        let subject = Subject::Other { name: name.to_owned(), names, keys: Keys::Ecdsa };
        let issued = self.0.issue_timeless(&subject).unwrap();
        (issued.certificate_pem.into(), issued.key_pem.into())
    }

    fn server(&self, name: &str) -> ServerTlsConfig {
        let (certificate, key) = self.issue(name);
        ServerTlsConfig::new()
            .identity(Identity::from_pem(certificate, key))
            .client_ca_root(Certificate::from_pem(self.pem()))
    }
}

/// Trusts `trusted`, and shows an operator's certificate of `issuer`.
fn security(trusted: &Authority, issuer: &Authority) -> Security {
    let (cert_pem, key_pem) = issuer.issue("operator.asterism");
    Security::MutualTls { ca_pem: trusted.pem(), cert_pem, key_pem }
}

/// Calls a server with this certificate that has no service. Returns its address and the failure.
async fn call(server: ServerTlsConfig, security: Security) -> (String, Failure) {
    let incoming = TcpIncoming::bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = incoming.local_addr().unwrap().to_string();
    let server = Server::builder().tls_config(server).unwrap().add_routes(Routes::default());
    tokio::spawn(server.serve_with_incoming(incoming));
    let timeout = Duration::from_secs(20);
    let config =
        ClientConfig { endpoints: vec![address.clone()], security, timeout, attempt_timeout: timeout };
    (address, Client::new(config).unwrap().call(v1::ListPoolsRequest::default()).await.unwrap_err())
}

#[tokio::test]
async fn a_controller_of_another_authority_is_not_trusted() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let (address, failure) = call(theirs.server(SERVER_NAME), security(&ours, &theirs)).await;
    assert!(failure.class == Class::NotPermitted && failure.message.contains(&address), "{failure}");
}

#[tokio::test]
async fn a_certificate_for_another_name_is_no_controllers() {
    let authority = Authority::new();
    let (_, failure) = call(authority.server("elsewhere.example"), security(&authority, &authority)).await;
    assert_eq!(failure.class, Class::NotPermitted, "{failure}");
}

#[tokio::test]
async fn a_client_of_another_ca_gets_an_explanation() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let (_, failure) = call(ours.server(SERVER_NAME), security(&ours, &theirs)).await;
    assert_eq!(failure.class, Class::NotPermitted, "{failure}");
}

/// Simulates a machine that hangs and is reset: the connection is never closed.
#[tokio::test]
async fn a_channel_reaches_a_controller_that_left_a_handshake_unanswered() {
    let authority = Authority::new();
    let hung = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = hung.local_addr().unwrap();
    let channel = security(&authority, &authority).endpoint(&address.to_string()).unwrap().connect_lazy();
    let list_pools = || async {
        admin(super::channel(channel.clone())).list_pools(v1::ListPoolsRequest::default()).await.unwrap_err()
    };
    let (given_up, _never_closed) = tokio::join!(list_pools(), async {
        let (stream, _) = hung.accept().await.unwrap();
        drop(hung);
        let listener = tokio::net::TcpListener::bind(address).await.unwrap();
        let mut server = Server::builder().tls_config(authority.server(SERVER_NAME)).unwrap();
        let server = server.add_routes(Routes::default());
        tokio::spawn(server.serve_with_incoming(TcpIncoming::from(listener)));
        stream
    });
    assert_eq!(given_up.code(), Code::Unavailable, "{given_up:?}");
    assert_eq!(
        list_pools().await.code(),
        Code::Unimplemented,
        "there is a controller, and this one has no service"
    );
}

#[test]
fn pem_that_is_none_is_refused_before_anybody_is_asked() {
    let authority = Authority::new();
    let (cert_pem, _) = authority.issue("operator.asterism");
    let security = Security::MutualTls { ca_pem: authority.pem(), cert_pem, key_pem: b"no key".to_vec() };
    let failure = security.endpoint("10.0.0.1:7400").unwrap_err();
    assert_eq!(failure.class, Class::NotPermitted, "{failure}");
}
