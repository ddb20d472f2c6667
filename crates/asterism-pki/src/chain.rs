//! A certificate and its issuers, read from a file in any order.

use crate::{Certificate, PkiError, PrivateKey};

/// The holder's own certificate, then who signed it, and so on up. Never empty.
#[derive(Debug, Clone)]
pub struct Chain(Vec<Certificate>);

impl Chain {
    /// Parses a file's content; `what` names the file in errors. The leaf is the certificate that matches
    /// `key`, or else the one that signed no other.
    ///
    /// # Errors
    /// There is no certificate, or one can't be read.
    pub fn read(what: &str, content: &[u8], key: Option<&PrivateKey>) -> Result<Self, PkiError> {
        let mut rest = Certificate::all_from_pem(what, content)?;
        let of_key = rest.iter().position(|found| key.is_some_and(|key| found.is_of_key(key)));
        let signed_none = |signer: &Certificate| !rest.iter().any(|other| other.is_signed_by(signer));
        let own = of_key.or_else(|| rest.iter().position(signed_none)).unwrap_or(0);
        let mut chain = vec![rest.remove(own)];
        while let Some(next) =
            chain.last().and_then(|last| rest.iter().position(|signer| last.is_signed_by(signer)))
        {
            chain.push(rest.remove(next));
        }
        chain.extend(rest);
        Ok(Self(chain))
    }

    pub fn own(&self) -> &Certificate {
        &self.0[0]
    }

    /// Replaces the leaf by the longest-lived candidate with the same key, names and issuer.
    pub fn extend(&mut self, candidates: &[Certificate], authorities: &[Certificate]) {
        let own = self.own();
        let issuer = authorities.iter().chain(&self.0).find(|issuer| own.is_signed_by(issuer));
        let fitting = candidates.iter().filter(|it| {
            (it.key_id(), it.names()) == (own.key_id(), own.names())
                && it.starts() <= own.starts()
                && it.ends() > own.ends()
                && issuer.is_some_and(|issuer| it.is_signed_by(issuer))
        });
        if let Some(longest) = fitting.max_by_key(|it| it.ends()) {
            self.0[0] = longest.clone();
        }
    }

    /// Removes the CAs that have signed themselves, and returns them. A peer has those that it trusts.
    pub fn take_roots(&mut self) -> Vec<Certificate> {
        self.0.extract_if(1.., |it| it.is_signed_by(it)).collect()
    }

    /// The chain in PEM, leaf first (RFC 8446 §4.4.2).
    pub fn to_pem(&self) -> String {
        self.0.iter().map(Certificate::to_pem).collect()
    }
}
