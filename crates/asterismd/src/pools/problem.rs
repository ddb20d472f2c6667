//! Explains why a pool's XAPI can't be used: a reason for programs, the field to change, and advice.

use asterism_api::{ApiError, FieldError, Reason};
use asterism_model::chain;
use asterism_xapi::XapiError;

/// How an operator sees a host's certificate at the host.
const COMPARE: &str = "openssl x509 -in /etc/xensource/xapi-ssl.pem -noout -fingerprint -sha256";

/// The error if this controller has no cluster key.
pub fn no_cluster_key() -> ApiError {
    ApiError::Pool {
        reason: Reason::NoClusterKey,
        field: "access.password",
        problem: "the leader has no cluster key to protect a password: set `[secrets] key` in the configuration of \
            every controller, the same file on all (`asterctl pki init` creates it)"
            .into(),
    }
}

/// Converts an error of the XAPI client for the API.
pub fn api_error(error: &XapiError) -> ApiError {
    if let XapiError::Trust(_) = error {
        return FieldError::new("access.trust", chain(error)).into();
    }
    let reported = most_useful(error);
    let (reason, field, hint) = classify(reported);
    let problem = chain(error);
    ApiError::Pool {
        reason,
        field,
        problem: if hint.is_empty() { problem } else { format!("{problem}; {hint}") },
    }
}

/// The most useful error of a search at several addresses. An address that does not answer is the least
/// useful.
fn most_useful(error: &XapiError) -> &XapiError {
    let XapiError::NoMaster { attempts } = error else { return error };
    let is_informative = |attempt: &&XapiError| {
        !matches!(attempt, XapiError::Unreachable { .. } | XapiError::LoginDelayed { .. })
    };
    attempts.iter().find(is_informative).or(attempts.first()).map_or(error, most_useful)
}

fn classify(error: &XapiError) -> (Reason, &'static str, String) {
    let none = String::new;
    match error {
        XapiError::Trust(_) => (Reason::XapiUntrusted, "access.trust", none()),
        XapiError::NoAddress | XapiError::Unreachable { .. } | XapiError::NoMaster { .. } => {
            (Reason::XapiUnreachable, "access.addresses", none())
        }
        XapiError::Fingerprint { found, .. } => (
            Reason::XapiFingerprint,
            "access.trust",
            format!("if `{COMPARE}` on that host shows the same, accept it with --fingerprint {found}"),
        ),
        XapiError::Untrusted { .. } => (
            Reason::XapiUntrusted,
            "access.trust",
            "give the CA that signed it with --xapi-ca, or the certificate itself with --fingerprint".into(),
        ),
        XapiError::NotXapi { .. } => (Reason::NotXapi, "access.addresses", none()),
        XapiError::Slave { master, .. } => {
            (Reason::XapiSlave, "access.addresses", format!("use the master's address: --xapi {master}"))
        }
        XapiError::MasterUnknown { .. } => (Reason::XapiSlave, "access.addresses", none()),
        XapiError::Authorization { .. } => (Reason::XapiAuthentication, "access.user", none()),
        XapiError::Authentication { .. } | XapiError::LoginDelayed { .. } | XapiError::GivenUp { .. } => {
            (Reason::XapiAuthentication, "access.password", none())
        }
        XapiError::WrongPool { .. } => (Reason::XapiOtherPool, "access.addresses", none()),
        XapiError::Rights { .. } => (Reason::XapiRights, "access.user", none()),
        XapiError::Emergency { .. }
        | XapiError::Refused { .. }
        | XapiError::Expired { .. }
        | XapiError::Incomplete { .. } => (Reason::XapiFailed, "", none()),
    }
}

#[cfg(test)]
mod tests {
    use asterism_model::{CertificateFingerprint, XapiAddress};

    use super::*;

    fn address() -> XapiAddress {
        "https://10.0.0.2".parse().unwrap()
    }

    fn reported(error: &XapiError) -> (Reason, &'static str, String) {
        let ApiError::Pool { reason, field, problem } = api_error(error) else {
            panic!("{error} has another kind of error");
        };
        (reason, field, problem)
    }

    #[test]
    fn a_slave_names_the_master_and_how_to_give_it() {
        let master = "https://10.0.0.1".parse().unwrap();
        let (reason, field, text) = reported(&XapiError::Slave { address: address(), master });
        assert_eq!((reason, field), (Reason::XapiSlave, "access.addresses"));
        assert!(text.contains("--xapi https://10.0.0.1"), "{text}");
    }

    #[test]
    fn a_wrong_fingerprint_reports_the_one_seen_and_how_to_accept_it() {
        let found = CertificateFingerprint([0xab; 32]);
        let expected = [CertificateFingerprint([1; 32])].into();
        let (reason, _, text) = reported(&XapiError::Fingerprint { address: address(), found, expected });
        assert_eq!(reason, Reason::XapiFingerprint);
        assert!(text.contains(&format!("--fingerprint {found}")), "{text}");
    }

    #[test]
    fn the_most_informative_failure_of_all_attempts_is_reported() {
        let password = XapiError::Authentication { address: address(), user: "root".into() };
        let alone = XapiError::LoginDelayed { address: address(), user: "root".into() };
        let (reason, field, text) = reported(&XapiError::NoMaster { attempts: vec![alone, password] });
        assert_eq!((reason, field), (Reason::XapiAuthentication, "access.password"));
        assert!(text.contains("wrong name or password"), "{text}");
        assert_eq!(reported(&XapiError::NoMaster { attempts: Vec::new() }).0, Reason::XapiUnreachable);
    }
}
