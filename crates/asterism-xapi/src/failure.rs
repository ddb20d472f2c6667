//! XAPI's error responses, and their classification.

use std::fmt;

/// An error returned by XAPI.
#[derive(Clone, PartialEq, Eq)]
pub struct XapiFailure {
    /// Such as `HANDLE_INVALID`.
    pub code: String,
    /// Their order and meaning depend on the code.
    pub params: Vec<String>,
}

/// What a failure means for the session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FailureKind {
    /// The session expired or was logged out, or XAPI restarted.
    SessionInvalid,
    /// This host is a slave, and names this address as its master.
    Slave { master: String },
    /// User or password is wrong.
    Authentication,
    /// User and password are correct, but the account may not use the pool.
    Authorization,
    /// The host is booting or waiting for its master, and serves no requests.
    Emergency,
    /// The user lacks this permission.
    Denied { permission: String },
    /// The object does not exist.
    Gone,
    /// This version lacks the method.
    Unknown,
    /// The method takes fewer parameters in this version.
    ParameterCount,
    /// Any other failure, which affects only the call.
    Other,
}

/// Codes of a host that is up and not in service: booting, or cut off from its master.
const EMERGENCY: &[&str] = &[
    "HOST_STILL_BOOTING",
    "HOST_UNKNOWN_TO_MASTER",
    "HOST_MASTER_CANNOT_TALK_BACK",
    "HOST_HAS_NO_MANAGEMENT_IP",
    "HOST_ITS_OWN_SLAVE",
    "HOST_BROKEN",
];

/// Longest parameter that is shown.
const MAX_CHARS: usize = 200;

impl XapiFailure {
    pub fn kind(&self) -> FailureKind {
        let param = || self.params.first().cloned().unwrap_or_default();
        match self.code.as_str() {
            "SESSION_INVALID" => FailureKind::SessionInvalid,
            "HOST_IS_SLAVE" => FailureKind::Slave { master: param() },
            "SESSION_AUTHENTICATION_FAILED" => FailureKind::Authentication,
            "SESSION_AUTHORIZATION_FAILED" => FailureKind::Authorization,
            "RBAC_PERMISSION_DENIED" => FailureKind::Denied { permission: param() },
            "HANDLE_INVALID" | "UUID_INVALID" => FailureKind::Gone,
            "MESSAGE_METHOD_UNKNOWN" | "MESSAGE_REMOVED" => FailureKind::Unknown,
            "MESSAGE_PARAMETER_COUNT_MISMATCH" => FailureKind::ParameterCount,
            code if EMERGENCY.contains(&code) => FailureKind::Emergency,
            _ => FailureKind::Other,
        }
    }

    pub fn is(&self, code: &str) -> bool {
        self.code == code
    }

    /// Removes the parameters, which may echo a secret from the request.
    pub(crate) fn without_params(self) -> Self {
        Self { code: self.code, params: Vec::new() }
    }
}

impl fmt::Display for XapiFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", sanitized(&self.code))?;
        // The parameter of SESSION_INVALID is the session reference, which is a credential.
        if self.kind() == FailureKind::SessionInvalid || self.params.is_empty() {
            return Ok(());
        }
        let params: Vec<String> = self.params.iter().map(|param| sanitized(param)).collect();
        write!(f, " ({})", params.join(", "))
    }
}

impl fmt::Debug for XapiFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl std::error::Error for XapiFailure {}

/// Shortens untrusted text and replaces its control characters, for logs and messages.
pub(crate) fn sanitized(text: &str) -> String {
    let mut short: String =
        text.chars().take(MAX_CHARS).map(|c| if c.is_control() { ' ' } else { c }).collect();
    if short.len() < text.len() {
        short.push('…');
    }
    short
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(code: &str, params: &[&str]) -> XapiFailure {
        XapiFailure { code: code.to_owned(), params: params.iter().map(|&param| param.to_owned()).collect() }
    }

    #[test]
    fn a_failure_does_not_show_the_session() {
        assert_eq!(failure("SESSION_INVALID", &["OpaqueRef:1"]).to_string(), "SESSION_INVALID");
        assert_eq!(
            failure("HANDLE_INVALID", &["PIF", "OpaqueRef:1"]).to_string(),
            "HANDLE_INVALID (PIF, OpaqueRef:1)"
        );
    }

    #[test]
    fn what_is_shown_is_one_short_line() {
        let text = failure("INTERNAL_ERROR", &[&format!("a\nb\u{1b}[2J{}", "x".repeat(1000))]).to_string();
        assert!(text.starts_with("INTERNAL_ERROR (a b [2J") && text.len() < 300, "{text}");
    }

    #[test]
    fn a_slave_without_an_address_is_a_slave_too() {
        assert_eq!(failure("HOST_IS_SLAVE", &[]).kind(), FailureKind::Slave { master: String::new() });
    }
}
