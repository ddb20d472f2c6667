//! Tests the holders of issued certificates, and that files are never overwritten.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, sync::LazyLock};

use asterism_model::{AccessRole, NodeId};
use asterism_pki::{
    Authority, Certificate, DAY, Holder, InitialPki, Keys, PkiError, PrivateKey, Subject, files,
};
use openssl::x509::X509;
use proptest::{collection::vec, prelude::*};

/// Some moment of 2026.
const NOW: i64 = 1_780_000_000;

fn authority() -> Authority {
    Authority::create("a test's authority", Keys::Ecdsa, NOW, 3650).unwrap()
}

fn certificate(pem: &str) -> Certificate {
    Certificate::from_pem("it", pem.as_bytes()).unwrap()
}

fn key(pem: &str) -> PrivateKey {
    PrivateKey::read("it", pem.as_bytes()).unwrap()
}

fn node(id: u64, address: &str) -> Subject {
    Subject::Node { node: NodeId(id), addresses: vec![address.to_owned()] }
}

fn caller(name: &str, role: AccessRole) -> Subject {
    Subject::Caller { name: name.parse().unwrap(), role }
}

fn issue(authority: &Authority, subject: &Subject) -> Certificate {
    let issued = authority.issue(subject, NOW, authority.default_days(subject, NOW)).unwrap();
    let certificate = Certificate::from_pem("it", issued.certificate_pem.as_bytes()).unwrap();
    assert!(certificate.is_of_key(&key(&issued.key_pem)));
    certificate
}

fn initial_pki() -> InitialPki {
    let nodes = vec![node(1, "10.0.0.1"), node(2, "node2.example")];
    InitialPki { nodes, admin: "alice".parse().unwrap(), days: 3650 }
}

#[test]
fn a_certificate_names_its_holder_and_can_be_renewed() {
    let authority = authority();
    let own = Certificate::from_pem("it", authority.certificate_pem().as_bytes()).unwrap();
    assert_eq!(own.holder(), Holder::Authority);
    let viewer = Holder::Caller { name: "alice".into(), role: AccessRole::Viewer };
    let admin = Holder::Caller { name: "bob".into(), role: AccessRole::Admin };
    for (subject, holder) in [
        (node(7, "10.0.0.7"), Holder::Node(NodeId(7))),
        (caller("alice", AccessRole::Viewer), viewer),
        (caller("bob", AccessRole::Admin), admin),
        (Subject::Ovsdb, Holder::Ovsdb),
        (Subject::Host { name: "hv-a".parse().unwrap() }, Holder::Host { name: "hv-a".into() }),
    ] {
        let certificate = issue(&authority, &subject);
        assert_eq!(certificate.holder(), holder);
        assert_eq!(Subject::of(&certificate).as_ref(), Some(&subject));
        assert!(certificate.is_signed_by(&own));
        assert_eq!(
            certificate.days_left(NOW),
            if matches!(subject, Subject::Caller { .. }) { 30 } else { authority.days_left(NOW) }
        );
    }
}

/// Else Open vSwitch's IPsec monitor finds no name in it.
#[test]
fn a_hosts_name_is_the_last_in_its_subject() {
    let issued = authority().issue(&Subject::Host { name: "hv-a".parse().unwrap() }, NOW, 1).unwrap();
    let certificate = openssl::x509::X509::from_pem(issued.certificate_pem.as_bytes()).unwrap();
    let subject = certificate.subject_name().entries();
    let values: Vec<String> = subject.map(|entry| entry.data().to_string().unwrap()).collect();
    assert_eq!(values, ["Asterism", "hv-a"]);
}

#[test]
fn a_certificate_that_names_two_kinds_of_holders_is_nobodys() {
    let authority = authority();
    for names in [
        vec!["controller.asterism"],
        vec!["node-1.asterism"],
        vec!["controller.asterism", "node-1.asterism", "node-2.asterism"],
        vec!["controller.asterism", "node-1.asterism", "admin.asterism"],
        vec!["viewer.asterism", "admin.asterism"],
        vec!["admin.asterism", "ovsdb.asterism"],
        vec!["admin.example"],
        vec![],
    ] {
        let names: Vec<String> = names.into_iter().map(str::to_owned).collect();
        let subject = Subject::Other { name: "x".into(), names: names.clone(), keys: Keys::Ecdsa };
        assert_eq!(issue(&authority, &subject).holder(), Holder::Other, "{names:?}");
    }
}

#[test]
fn nothing_outlives_its_authority() {
    let authority = Authority::create("short", Keys::Ecdsa, NOW, 10).unwrap();
    let error = authority.issue(&Subject::Ovsdb, NOW, 11).unwrap_err();
    assert!(matches!(error, PkiError::Days { days: 11, most: 10 }), "{error}");
    assert!(authority.issue(&Subject::Ovsdb, NOW, 0).is_err());
    let later = authority.issue(&Subject::Ovsdb, NOW + 11 * DAY, 1).unwrap_err();
    assert!(matches!(later, PkiError::AuthorityEnded), "{later}");
}

#[test]
fn it_is_time_for_another_at_a_third_of_its_life_or_thirty_days_of_a_long_one() {
    let authority = authority();
    for (days, soon) in [(30, 10), (90, 30), (365, 30)] {
        let issued = authority.issue(&node(1, "10.0.0.1"), NOW, days).unwrap();
        let certificate = Certificate::from_pem("it", issued.certificate_pem.as_bytes()).unwrap();
        assert!(!certificate.ends_soon(NOW + (days - soon - 1) * DAY), "{days}");
        assert!(certificate.ends_soon(NOW + (days - soon) * DAY + 1), "{days}");
    }
}

#[test]
fn an_authority_is_opened_with_its_own_key_only() {
    let (ours, theirs) = (authority(), authority());
    let own = certificate(ours.certificate_pem());
    assert!(Authority::open(&own, &key(ours.key_pem())).is_ok());
    let error = Authority::open(&own, &key(theirs.key_pem())).unwrap_err();
    assert!(matches!(error, PkiError::OtherKey), "{error}");
    let leaf = ours.issue(&node(1, "10.0.0.1"), NOW, 1).unwrap();
    let error = Authority::open(&certificate(&leaf.certificate_pem), &key(&leaf.key_pem)).unwrap_err();
    assert!(matches!(error, PkiError::NoAuthority), "{error}");
}

#[test]
fn the_initial_pki_is_created_once_and_keys_are_private() {
    let dir = tempfile::tempdir().unwrap();
    let names = initial_pki().make(dir.path(), NOW).unwrap();
    assert_eq!(names, ["ca", "node1", "node2", "alice", "ovsdb", "ovsdb-ca"]);
    for entry in fs::read_dir(dir.path()).unwrap() {
        let path = entry.unwrap().path();
        let mode = fs::metadata(&path).unwrap().permissions().mode() & 0o777;
        let expected = if path.extension().unwrap() == "key" { 0o600 } else { 0o644 };
        assert_eq!(mode, expected, "{}", path.display());
    }
    let before = contents(dir.path());
    let error = initial_pki().make(dir.path(), NOW).unwrap_err();
    assert!(matches!(error, PkiError::Exists { .. }), "{error}");
    assert_eq!(contents(dir.path()), before);
}

#[test]
fn a_failed_initial_pki_leaves_no_files() {
    let dir = tempfile::tempdir().unwrap();
    let twice = InitialPki { nodes: vec![node(1, "10.0.0.1"), node(1, "10.0.0.2")], ..initial_pki() };
    assert!(matches!(twice.make(dir.path(), NOW).unwrap_err(), PkiError::Twice { name } if name == "node1"));
    let malformed = InitialPki { nodes: vec![node(1, "10.0.0")], ..initial_pki() };
    assert!(matches!(malformed.make(dir.path(), NOW).unwrap_err(), PkiError::Address { .. }));
    assert_eq!(contents(dir.path()), Vec::new());
}

#[test]
fn a_pair_is_replaced_and_the_old_one_kept() {
    let dir = tempfile::tempdir().unwrap();
    initial_pki().make(dir.path(), NOW).unwrap();
    let authority = files::open_authority(dir.path()).unwrap();
    let old = fs::read(dir.path().join("node1.pem")).unwrap();
    let issued = authority.issue(&node(1, "10.0.0.9"), NOW, 9).unwrap();
    let error = files::write_pair(dir.path(), "node1", &issued).unwrap_err();
    assert!(matches!(error, PkiError::Exists { .. }), "{error}");
    let (link, target) = (dir.path().join("node1.key"), dir.path().join("elsewhere"));
    fs::rename(&link, &target).unwrap();
    std::os::unix::fs::symlink(&target, &link).unwrap();
    files::replace_pair(dir.path(), "node1", &issued).unwrap();
    assert!(link.is_symlink() && fs::read_to_string(target).unwrap() == issued.key_pem);
    assert_eq!(fs::read(dir.path().join("node1.pem")).unwrap(), issued.certificate_pem.as_bytes());
    let kept = Certificate::from_pem("old", &old).unwrap().serial();
    let kept = dir.path().join(files::REPLACED).join(format!("node1.{kept}.pem"));
    assert_eq!(fs::read(kept).unwrap(), old);
}

#[test]
fn an_authority_whose_key_others_can_read_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    initial_pki().make(dir.path(), NOW).unwrap();
    fs::set_permissions(dir.path().join("ca.key"), fs::Permissions::from_mode(0o640)).unwrap();
    let error = files::open_authority(dir.path()).unwrap_err();
    assert!(matches!(error, PkiError::Exposed { .. }), "{error}");
}

proptest! {
    #[test]
    fn bytes_of_all_sorts_are_no_certificate_and_make_nothing_panic(bytes in vec(any::<u8>(), 0..300)) {
        prop_assert!(Certificate::from_der(&bytes).is_err());
        prop_assert!(Certificate::from_pem("it", &bytes).is_err());
    }

    /// A certificate is parsed before its signature is verified.
    #[test]
    fn a_damaged_certificate_is_refused_or_read(places in vec((any::<prop::sample::Index>(), any::<u8>()), 1..6)) {
        let mut bytes = DER.clone();
        for (place, byte) in places {
            *place.get_mut(&mut bytes) = byte;
        }
        if let Ok(certificate) = Certificate::from_der(&bytes) {
            let is_ending = certificate.ends_soon(NOW) || certificate.days_left(NOW) >= 0;
            prop_assert!(is_ending && certificate.serial().len() < 100, "{:?}", certificate.holder());
            prop_assert!(Subject::of(&certificate).is_none_or(|subject| !subject.common_name().is_empty()));
        }
    }
}

/// A node's certificate as TLS shows it.
static DER: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let issued = authority().issue(&node(1, "10.0.0.1"), NOW, 9).unwrap();
    X509::from_pem(issued.certificate_pem.as_bytes()).unwrap().to_der().unwrap()
});

fn contents(dir: &Path) -> Vec<(String, Vec<u8>)> {
    let read =
        |entry: fs::DirEntry| (entry.file_name().into_string().unwrap(), fs::read(entry.path()).unwrap());
    let mut found: Vec<_> = fs::read_dir(dir).unwrap().map(|entry| read(entry.unwrap())).collect();
    found.sort();
    found
}

#[test]
fn certificates_of_a_companys_authority_name_it_exactly() {
    let dir = tempfile::tempdir().unwrap();
    let openssl = |words: &str| {
        let output = std::process::Command::new("openssl").args(words.split(' ')).current_dir(&dir).output();
        assert!(output.as_ref().unwrap().status.success(), "{words}: {output:?}");
    };
    for (key, subject) in [
        ("rsa:2048", "/DC=com/DC=example/CN=own"),
        ("ec -pkeyopt ec_paramgen_curve:P-384", "/OU=a/OU=b/CN=own+UID=7 -multivalue-rdn"),
        ("ed25519", "/C=CH/O=Z\u{fc}rich/CN=own -utf8"),
    ] {
        openssl(&format!("req -x509 -newkey {key} -nodes -keyout ca.key -subj {subject} -out ca.pem"));
        let issued = files::open_authority(dir.path()).unwrap().issue_timeless(&node(1, "10.0.0.1")).unwrap();
        fs::write(dir.path().join("node.pem"), issued.certificate_pem).unwrap();
        openssl("verify -purpose sslserver -CAfile ca.pem node.pem");
    }
}

#[test]
fn only_an_rsa_key_may_encipher_keys() {
    for keys in [Keys::Ecdsa, Keys::RSA_FOR_TESTS] {
        let issued = authority().issue(&Subject::Other { name: "a".into(), names: Vec::new(), keys }, NOW, 1);
        let certificate = openssl::x509::X509::from_pem(issued.unwrap().certificate_pem.as_bytes()).unwrap();
        let text = String::from_utf8(certificate.to_text().unwrap()).unwrap();
        assert_eq!(text.contains("Key Encipherment"), keys != Keys::Ecdsa, "{text}");
    }
}
