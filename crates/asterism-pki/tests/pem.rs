//! Keys and certificates are read in every form in which `openssl`, editors and scripts leave them.

use std::{fs, os::unix::fs::PermissionsExt as _};

use asterism_model::{AccessRole, chain};
use asterism_pki::{Authority, Certificate, Chain, Keys, PkiError, PrivateKey, Subject, files};
use openssl::{
    ec::{EcGroup, EcKey},
    nid::Nid,
    pkey::{PKey, Private},
    rsa::Rsa,
    symm::Cipher,
};

/// What `openssl ecparam -genkey` writes before a P-256 key.
const PARAMETERS: &str = "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n";

fn ec() -> EcKey<Private> {
    EcKey::generate(&EcGroup::from_curve_name(Nid::X9_62_PRIME256V1).unwrap()).unwrap()
}

fn text(pem: Vec<u8>) -> String {
    String::from_utf8(pem).unwrap()
}

fn read(content: impl AsRef<[u8]>) -> Result<PrivateKey, String> {
    PrivateKey::read("node.key", content.as_ref()).map_err(|error| chain(&error))
}

#[test]
fn a_key_is_read_in_every_form_that_openssl_writes() {
    let (ec, rsa) = (ec(), Rsa::generate(2048).unwrap());
    let sec1 = text(ec.private_key_to_pem().unwrap());
    let pkcs1 = text(rsa.private_key_to_pem().unwrap());
    assert!(sec1.starts_with("-----BEGIN EC PRIVATE KEY") && pkcs1.starts_with("-----BEGIN RSA PRIVATE KEY"));
    let ec = PKey::from_ec_key(ec).unwrap();
    let rsa = PKey::from_rsa(rsa).unwrap();
    let pkcs8 = text(ec.private_key_to_pem_pkcs8().unwrap());
    for content in [
        pkcs8.clone().into_bytes(),
        sec1.clone().into_bytes(),
        format!("{PARAMETERS}{sec1}").into_bytes(),
        ec.private_key_to_der().unwrap(),
    ] {
        assert_eq!(read(content).unwrap().to_pem(), pkcs8);
    }
    assert_eq!(read(pkcs1).unwrap().to_pem(), text(rsa.private_key_to_pem_pkcs8().unwrap()));
}

#[test]
fn how_a_file_was_saved_does_not_matter() {
    let pkcs8 = text(PKey::from_ec_key(ec()).unwrap().private_key_to_pem_pkcs8().unwrap());
    let indented: String = pkcs8.lines().map(|line| format!("  {line} \n\n")).collect();
    for content in [
        format!("\u{feff}{pkcs8}"),
        pkcs8.replace('\n', "\r\n"),
        pkcs8.replace('\n', "\r"),
        pkcs8.replace('\n', " "),
        pkcs8.trim_end().to_owned(),
        format!("Bag Attributes\n    friendlyName: node\n{pkcs8}"),
        indented,
    ] {
        assert_eq!(read(&content).unwrap().to_pem(), pkcs8, "{content}");
    }
}

#[test]
fn an_encrypted_key_is_distinguished_from_a_damaged_one() {
    let key = ec();
    let cipher = Cipher::aes_256_cbc();
    let traditional = key.private_key_to_pem_passphrase(cipher, b"x").unwrap();
    assert!(text(traditional.clone()).contains("Proc-Type: 4,ENCRYPTED"));
    let key = PKey::from_ec_key(key).unwrap();
    for content in [traditional, key.private_key_to_pem_pkcs8_passphrase(cipher, b"x").unwrap()] {
        let message = read(content).unwrap_err();
        assert!(message.contains("has a passphrase"), "{message}");
        assert!(message.contains("`openssl pkey -in node.key -out plain.key`"), "{message}");
    }
}

#[test]
fn a_file_error_names_the_line_but_not_the_key() {
    let pkcs8 = text(PKey::from_ec_key(ec()).unwrap().private_key_to_pem_pkcs8().unwrap());
    let secret = pkcs8.lines().nth(1).unwrap().to_owned();
    let utf16: Vec<u8> = pkcs8.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (content, message) in [
        (Vec::new(), "node.key contains no private key"),
        (PARAMETERS.into(), "node.key contains no private key"),
        (format!("# ours\n{}", &pkcs8[..100]).into(), "node.key: the block that begins in line 2 has no end"),
        (pkcs8.replace(&secret, &secret[4..]).into(), "the PRIVATE KEY that begins in line 1 can't be read"),
        (utf16, "node.key: line 1 is in UTF-16; save it as UTF-8"),
        (vec![0x30, 0x82, 1, 2, 3], "`openssl pkcs12 -nodes -in node.key -out new.pem`"),
    ] {
        let refused = read(content).unwrap_err();
        assert!(refused.contains(message) && !refused.contains(&secret[4..]), "{refused}");
    }
}

#[test]
fn a_chain_is_put_in_order() {
    let root = Authority::create_timeless("root", Keys::Ecdsa).unwrap();
    let subject = Subject::Caller { name: "alice".parse().unwrap(), role: AccessRole::Viewer };
    let issued = root.issue_timeless(&subject).unwrap();
    let key = PrivateKey::read("it", issued.key_pem.as_bytes()).unwrap();
    let right = format!("{}{}", issued.certificate_pem, root.certificate_pem());
    let wrong = format!("{}{}{}", root.certificate_pem(), issued.key_pem, issued.certificate_pem);
    for content in [&right, &wrong] {
        for key in [None, Some(&key)] {
            let chain = Chain::read("it", content.as_bytes(), key).unwrap();
            assert_eq!(chain.own().common_name(), "alice");
            assert_eq!(chain.to_pem(), right);
        }
    }
    // Of two leaf certificates, the key selects the right one.
    let newer = root.issue_timeless(&subject).unwrap();
    let both = format!("{}{}", newer.certificate_pem, issued.certificate_pem);
    let chain = Chain::read("it", both.as_bytes(), Some(&key)).unwrap();
    assert_eq!(chain.own().to_pem(), issued.certificate_pem);
}

#[test]
fn an_authority_made_with_openssl_issues_whatever_form_its_key_has() {
    let dir = tempfile::tempdir().unwrap();
    let (key, certificate) = (dir.path().join("ca.key"), dir.path().join("ca.pem"));
    let ec = ec();
    let sec1 = text(ec.private_key_to_pem().unwrap());
    let own = PKey::from_ec_key(ec).unwrap();
    fs::write(&certificate, self_signed(&own)).unwrap();
    fs::write(&key, format!("{PARAMETERS}{sec1}")).unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
    let authority = files::open_authority(dir.path()).unwrap();
    let issued = authority.issue_timeless(&Subject::Ovsdb).unwrap();
    let own = Certificate::from_pem("it", &fs::read(&certificate).unwrap()).unwrap();
    assert!(Certificate::from_pem("it", issued.certificate_pem.as_bytes()).unwrap().is_signed_by(&own));
}

#[test]
fn a_secret_that_others_can_read_is_reported_with_two_fixes() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node.key");
    fs::write(&path, "").unwrap();
    for (mode, is_private) in [(0o600, true), (0o400, true), (0o640, false), (0o444, false)] {
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        let message = files::require_private(&path).map_err(|error| error.to_string());
        assert_eq!(message.is_ok(), is_private, "{mode:o}");
        let Err(message) = message else { continue };
        assert!(
            message.contains(&format!("its mode is {mode:o}")) && message.contains("chmod 600"),
            "{message}"
        );
        assert!(message.contains("the mounted files, or use a copy"), "{message}");
    }
    fs::remove_file(&path).unwrap();
    assert!(matches!(files::require_private(&path).unwrap_err(), PkiError::Io { .. }));
}

/// As `openssl req -x509` makes one.
fn self_signed(key: &PKey<Private>) -> Vec<u8> {
    use openssl::{
        asn1::Asn1Time,
        hash::MessageDigest,
        x509::{X509, X509Name, extension::BasicConstraints},
    };
    let mut name = X509Name::builder().unwrap();
    name.append_entry_by_text("CN", "own").unwrap();
    let name = name.build();
    let mut certificate = X509::builder().unwrap();
    certificate.set_version(2).unwrap();
    certificate.set_subject_name(&name).unwrap();
    certificate.set_issuer_name(&name).unwrap();
    certificate.set_pubkey(key).unwrap();
    certificate.set_not_before(&Asn1Time::from_unix(946_684_800).unwrap()).unwrap();
    certificate.set_not_after(&Asn1Time::from_unix(4_070_908_800).unwrap()).unwrap();
    certificate.append_extension(BasicConstraints::new().critical().ca().build().unwrap()).unwrap();
    certificate.sign(key, MessageDigest::sha256()).unwrap();
    certificate.build().to_pem().unwrap()
}
