//! The CA that hosts trust, and its replacement while they run (ADR 65).
//!
//! The former CA certifies the key of the new one. One chain of certificates then satisfies both the hosts
//! that still trust the former CA and those that trust the new one, in OVSDB and OpenFlow alike.

use openssl::{
    error::ErrorStack,
    stack::Stack,
    x509::{X509StoreContext, store::X509StoreBuilder, verify::X509VerifyFlags},
};

use crate::{Authority, Certificate, Issued, Keys, PkiError, PrivateKey, Subject};

/// The hosts' CA, and the certificate that controllers show them.
#[derive(Debug)]
pub struct HostCa {
    pub authority: Issued,
    /// Its file ends with the CA, so that a controller needs no other.
    pub ovsdb: Issued,
}

/// The controllers' key under a new CA, with its certificates.
#[derive(Clone)]
pub struct Replacement {
    key: PrivateKey,
    own: Certificate,
    authority: Certificate,
    /// The same key, certified by the former CA.
    probe: Certificate,
    /// The new CA as certified by the former one, and so on back to the first.
    links: Vec<Certificate>,
}

impl HostCa {
    /// # Errors
    /// A key can't be made.
    pub fn create(now: i64, days: i64) -> Result<Self, PkiError> {
        let authority = Authority::create("Asterism OVSDB authority", Keys::Ecdsa, now, days)?;
        let mut ovsdb = authority.issue(&Subject::Ovsdb, now, days)?;
        ovsdb.certificate_pem += authority.certificate_pem();
        Ok(Self { authority: authority.pair(), ovsdb })
    }

    /// The certificates of a controller's chain by which former CAs have certified later ones.
    pub fn links(shown: &[Certificate]) -> impl Iterator<Item = &Certificate> {
        shown.iter().skip(1).filter(|it| !it.is_signed_by(it))
    }

    /// A CA that replaces `former`. `shown` is the chain that controllers show so far.
    ///
    /// # Errors
    /// A key can't be made, or hosts that trust the former CA would refuse the result.
    pub fn replace(
        former: &Authority,
        shown: &[Certificate],
        now: i64,
        days: i64,
    ) -> Result<(Self, Replacement), PkiError> {
        let (authority, link) = former.successor(now, days)?;
        let Issued { certificate_pem, key_pem } = authority.issue(&Subject::Ovsdb, now, days)?;
        let own = Certificate::from_pem("the new certificate", certificate_pem.as_bytes())?;
        let replacement = Replacement {
            key: PrivateKey::read("the new key", key_pem.as_bytes())?,
            probe: former.certify_again(&own, &Subject::Ovsdb)?,
            own,
            authority: Certificate::from_pem("the new CA", authority.certificate_pem().as_bytes())?,
            links: [link].into_iter().chain(Self::links(shown).cloned()).collect(),
        };
        let former = Certificate::from_pem("the former CA", former.certificate_pem().as_bytes())?;
        let checking = |source| PkiError::OpenSsl { doing: "checking the new certificate", source };
        if !replacement.is_accepted_with(&former).map_err(checking)? {
            return Err(PkiError::NoSuccessor);
        }
        let mut ovsdb = replacement.shown();
        ovsdb.certificate_pem += authority.certificate_pem();
        Ok((Self { authority: authority.pair(), ovsdb }, replacement))
    }
}

impl Replacement {
    /// Reads the result of [`Self::to_pem`].
    ///
    /// # Errors
    /// The text is something else.
    pub fn read(pem: &str) -> Result<Self, PkiError> {
        let key = PrivateKey::read("it", pem.as_bytes())?;
        match Certificate::all_from_pem("it", pem.as_bytes())?.as_slice() {
            [own, authority, probe, links @ ..]
                if own.is_of_key(&key) && probe.is_of_key(&key) && own.is_signed_by(authority) =>
            {
                let (own, authority, probe) = (own.clone(), authority.clone(), probe.clone());
                Ok(Self { key, own, authority, probe, links: links.to_vec() })
            }
            _ => Err(PkiError::OtherKey),
        }
    }

    pub fn to_pem(&self) -> String {
        self.key.to_pem() + &self.chain([&self.own, &self.authority, &self.probe], 0).certificate_pem
    }

    pub fn authority(&self) -> &Certificate {
        &self.authority
    }

    /// What hosts accept, whether they trust the new CA or a former one.
    pub fn shown(&self) -> Issued {
        self.chain([&self.own], 0)
    }

    /// What only hosts that trust a former CA accept.
    pub fn probe(&self) -> Issued {
        self.chain([&self.probe], 1)
    }

    /// Whether this CA is one of those that were replaced.
    pub fn replaces(&self, authority: &Certificate) -> bool {
        self.links.iter().any(|link| link.is_signed_by(authority))
    }

    fn chain<const N: usize>(&self, first: [&Certificate; N], skipped_links: usize) -> Issued {
        let all = first.into_iter().chain(self.links.iter().skip(skipped_links));
        Issued { certificate_pem: all.map(Certificate::to_pem).collect(), key_pem: self.key.to_pem() }
    }

    /// Hosts check with OpenSSL too.
    fn is_accepted_with(&self, trusted: &Certificate) -> Result<bool, ErrorStack> {
        let (mut store, mut links) = (X509StoreBuilder::new()?, Stack::new()?);
        store.add_cert(trusted.inner().clone())?;
        store.set_flags(X509VerifyFlags::PARTIAL_CHAIN | X509VerifyFlags::NO_CHECK_TIME)?;
        self.links.iter().try_for_each(|link| links.push(link.inner().clone()))?;
        X509StoreContext::new()?.init(&store.build(), self.own.inner(), &links, |it| it.verify_cert())
    }
}

impl std::fmt::Debug for Replacement {
    /// Never the key.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Replacement({})", self.authority.fingerprint())
    }
}
