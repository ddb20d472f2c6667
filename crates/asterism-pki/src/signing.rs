//! Checks with OpenSSL whether a CA may sign certificates, since hosts, switches and operators' tools use
//! OpenSSL. TLS between controllers accepts any configured CA.

use openssl::{
    error::ErrorStack,
    stack::Stack,
    x509::{X509, X509KeyUsage, X509StoreContext, store::X509StoreBuilder, verify::X509VerifyFlags},
};

use crate::PkiError;

/// `X509_V_ERR_INVALID_CA`, "invalid CA certificate" (openssl/x509_vfy.h).
const INVALID_CA: i32 = 79;

/// `signed` is a certificate that this authority signed.
pub(crate) fn require_may_sign(authority: &X509, signed: &X509) -> Result<(), PkiError> {
    if authority.key_usage().is_some_and(|usage| !usage.contains(X509KeyUsage::KEY_CERT_SIGN)) {
        return Err(PkiError::MayNotSign { lacks: "`keyCertSign` in its key usage" });
    }
    let verified = verify(authority, signed);
    match verified.map_err(|source| PkiError::OpenSsl { doing: "examining a CA", source })? {
        INVALID_CA => Err(PkiError::MayNotSign { lacks: "`CA:TRUE` in its basic constraints" }),
        // Other checks report the remaining errors.
        _ => Ok(()),
    }
}

/// OpenSSL's number for what is wrong.
fn verify(authority: &X509, signed: &X509) -> Result<i32, ErrorStack> {
    let mut store = X509StoreBuilder::new()?;
    store.add_cert(authority.clone())?;
    store.set_flags(X509VerifyFlags::PARTIAL_CHAIN | X509VerifyFlags::NO_CHECK_TIME)?;
    let (store, between) = (store.build(), Stack::new()?);
    X509StoreContext::new()?.init(&store, signed, &between, |context| {
        context.verify_cert()?;
        Ok(context.error().as_raw())
    })
}
