//! Trusting certificates by fingerprint, by CA, and because the pool reported them.

use std::{
    io::{Read, Write},
    net::TcpListener,
};

use asterism_model::{PoolId, chain};
use asterism_pki::{Authority, Keys, Subject};
use asterism_xapi::{PoolSession, Secret, Trust, XapiConfig, XapiError, check, fingerprint_of_pem, survey};
use asterism_xapi_sim::{Identity, Listen, Simulator};
use openssl::{
    pkey::PKey,
    ssl::{SslAcceptor, SslMethod, SslVersion},
    x509::X509,
};

use super::support::{address, config, connected, connected_where, count, host, open, spec, start_on};

fn trust(simulator: &Simulator, host: &str) -> Trust {
    Trust::Fingerprints([simulator.fingerprint(host).unwrap().parse().unwrap()].into())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_contact_shows_the_certificate() {
    let simulator = start_on(spec(1), Listen::https(0));
    let survey = survey(&config(&simulator, &["h1"])).await.unwrap();
    let shown = survey.certificate.unwrap().to_string();
    assert_eq!(Some(shown), simulator.fingerprint("h1"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_needs_one_trusted_address_and_never_logs_in() {
    let simulator = start_on(spec(2), Listen::https(0));
    let mut config = config(&simulator, &["h1"]);
    config.trust = trust(&simulator, "h2");
    assert!(chain(&check(&config).await.unwrap_err()).contains("has fingerprint"));
    config.members.insert(address(&simulator, "h2"));
    check(&config).await.unwrap();
    assert_eq!(count(&simulator, "session.login_with_password"), 0);
}

/// The operator confirmed one host's certificate, and the pool reported the others.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_master_is_trusted_by_its_learned_fingerprint() {
    let simulator = start_on(spec(3), Listen::https(0));
    let mut config = config(&simulator, &["h1"]);
    config.trust = trust(&simulator, "h1");
    let session = open(&config);
    let pool = connected(&session).await;
    assert_eq!(pool.learned.len(), 3);
    simulator.hand_over_mastership("h2");
    let new = address(&simulator, "h2");
    connected_where(&session, "moved", |pool| pool.master == new).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_master_with_an_unknown_fingerprint_is_refused() {
    let simulator = start_on(spec(2), Listen::https(0));
    simulator.hand_over_mastership("h2");
    let mut config = config(&simulator, &["h1"]);
    config.trust = trust(&simulator, "h1");
    let error = survey(&config).await.unwrap_err();
    let XapiError::NoMaster { attempts } = &error else { panic!("{error:?}") };
    let new = address(&simulator, "h2");
    let is_distrusted =
        |attempt: &XapiError| matches!(attempt, XapiError::Fingerprint { address, .. } if *address == new);
    assert!(attempts.iter().any(is_distrusted), "{error:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_certificates_signed_by_the_ca_are_trusted() {
    let authority = authority();
    let subject = Subject::Other { name: "h1".into(), names: vec!["h1".into()], keys: Keys::RSA_FOR_TESTS };
    let signed = authority.issue_timeless(&subject).unwrap();
    let mut spec = spec(1);
    spec.hosts =
        vec![host(1).with_identity(Identity { certificate: signed.certificate_pem, key: signed.key_pem })];
    let simulator = start_on(spec, Listen::https(0));
    let mut config = config(&simulator, &["h1"]);
    config.trust = Trust::Authority(authority.certificate_pem().into());
    assert!(survey(&config).await.is_ok());
    config.trust = Trust::Authority(identity().certificate);
    let error = survey(&config).await.unwrap_err();
    assert!(matches!(error, XapiError::Untrusted { .. }), "{error:?}");
}

/// A real host serves port 443 with stunnel: TLS 1.2, two cipher suites and one curve. This server has the
/// same TLS settings, but no XAPI.
#[tokio::test(flavor = "multi_thread")]
async fn the_ciphers_of_a_real_hosts_stunnel_are_sufficient() {
    let shown = identity();
    let mut acceptor = SslAcceptor::mozilla_intermediate(SslMethod::tls_server()).unwrap();
    acceptor.set_max_proto_version(Some(SslVersion::TLS1_2)).unwrap();
    acceptor.set_cipher_list("ECDHE-RSA-AES256-GCM-SHA384:ECDHE-RSA-AES128-GCM-SHA256").unwrap();
    acceptor.set_groups_list("secp384r1").unwrap();
    acceptor.set_certificate(&X509::from_pem(shown.certificate.as_bytes()).unwrap()).unwrap();
    acceptor.set_private_key(&PKey::private_key_from_pem(shown.key.as_bytes()).unwrap()).unwrap();
    let acceptor = acceptor.build();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let server = std::thread::spawn(move || {
        let mut stream = acceptor.accept(listener.accept().unwrap().0).unwrap();
        let asked = stream.read(&mut [0; 4096]).unwrap();
        assert_ne!(asked, 0);
        stream.write_all(b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n").unwrap();
        stream.ssl().current_cipher().unwrap().name().to_owned()
    });
    let addresses = [format!("https://{address}").parse().unwrap()].into();
    let trust = Trust::Fingerprints([fingerprint_of_pem(&shown.certificate).unwrap()].into());
    let config = XapiConfig::new(addresses, "root", Secret::new("secret"), trust, "asterism/1");
    let error = survey(&config).await.unwrap_err();
    assert!(matches!(error, XapiError::NotXapi { .. }), "{}", chain(&error));
    assert_eq!(server.join().unwrap(), "ECDHE-RSA-AES256-GCM-SHA384");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_requires_a_pool_uuid_and_trust_settings() {
    let simulator = start_on(spec(1), Listen::https(0));
    let config = config(&simulator, &["h1"]);
    let refused = |config: XapiConfig| chain(&PoolSession::open(PoolId(1), config).unwrap_err());
    let unbound = XapiConfig { expected_pool: None, trust: trust(&simulator, "h1"), ..config.clone() };
    assert!(refused(unbound).contains("expected the uuid"));
    assert!(refused(config).contains("expected a CA or a fingerprint"));
}

fn authority() -> Authority {
    Authority::create_timeless("an authority", Keys::RSA_FOR_TESTS).unwrap()
}

/// A self-signed CA certificate.
pub fn identity() -> Identity {
    let authority = authority();
    Identity { certificate: authority.certificate_pem().into(), key: authority.key_pem().into() }
}
