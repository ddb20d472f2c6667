//! Applies a replacement of the hosts' CA, which is in the replicated state, to the files of `[ovsdb.tls]`.

use std::sync::Arc;

use anyhow::Context as _;
use asterism_model::{NetworkState, NodeId, SecretOwner};
use asterism_pki::{Certificate, Replacement};

use super::{CredentialTexts, Credentials};
use crate::keys::secrets::Keyring;

/// `None` if the hosts' CA was never replaced.
///
/// # Errors
/// This controller can't decrypt the replacement.
pub fn open_replacement(state: &NetworkState, keys: Option<&Keyring>) -> anyhow::Result<Option<Replacement>> {
    let Some(stored) = &state.host_access().replacement else { return Ok(None) };
    let keys = keys.context("the key toward hosts is stored encrypted: set `[secrets] key`")?;
    let pem =
        keys.open(SecretOwner::Hosts, &stored.secret).context("the key toward hosts can't be decrypted")?;
    Ok(Some(Replacement::read(pem.expose())?))
}

impl CredentialTexts {
    /// Replaces the identity toward hosts if it is from a replaced CA. Files from any other CA are newer.
    pub(super) fn replace_for_hosts(&mut self, state: &NetworkState) -> anyhow::Result<()> {
        let Some(hosts) = &mut self.hosts else { return Ok(()) };
        let Some(replacement) = open_replacement(state, self.keys.as_ref())? else { return Ok(()) };
        if hosts.is_replaced_by(&replacement)? {
            let shown = replacement.shown();
            (hosts.certificate, hosts.key) = (shown.certificate_pem.into(), shown.key_pem.into());
            hosts.authority = replacement.authority().to_pem().into();
        }
        Ok(())
    }
}

impl super::files::HostTexts {
    fn is_replaced_by(&self, replacement: &Replacement) -> anyhow::Result<bool> {
        let own = Certificate::from_pem("ovsdb.tls.cert", &self.certificate)?;
        let authorities = Certificate::all_from_pem("ovsdb.tls.authority", &self.authority)?;
        Ok(authorities.iter().any(|it| own.is_signed_by(it) && replacement.replaces(it)))
    }
}

impl Credentials {
    /// These credentials with the replacement in `state`, without waiting for the next reload. A new leader
    /// would otherwise give the former CA back to XCP-ng pools. The reload reports any problem.
    pub fn for_state(self: Arc<Self>, node: NodeId, state: &NetworkState) -> Arc<Self> {
        let mut texts = self.texts.clone();
        if texts.replace_for_hosts(state).is_err() || texts.hosts == self.texts.hosts {
            return self;
        }
        Self::new(node, texts).map_or(self, Arc::new)
    }

    /// Whether a replacement would take effect on this controller.
    pub fn follows(&self, replacement: &Replacement) -> bool {
        let is_new = |it: &super::HostIdentity| it.authority_pem == replacement.authority().to_pem();
        self.identity.as_ref().is_some_and(is_new)
            || self.texts.hosts.as_ref().is_some_and(|it| it.is_replaced_by(replacement).unwrap_or(false))
    }
}
