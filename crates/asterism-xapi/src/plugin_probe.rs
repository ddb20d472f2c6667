//! Detects whether Xen Orchestra's plugin is active in a pool.
//!
//! No key shows that: the plugin's keys remain after it is unloaded, and Xen Orchestra writes its own keys
//! without the plugin. But a loaded plugin rewrites `tunnel.status` after each change of a tunnel's PIF. The
//! probe therefore puts a mark in the status and changes the PIF. If the mark disappears, the plugin is
//! active.

use std::{collections::BTreeSet, time::Duration};

use asterism_model::{ObjectRef, ObservedPool};
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::{
    config::XapiConfig, error::XapiError, records::Fields, refusals::Refusals, search::find_master,
    session::Session,
};

/// The key set in `tunnel.status` and `PIF.other_config` during the probe.
const MARK: &str = "asterism-probe";
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// One of the plugin's tunnels, with its access PIF.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PluginTunnel {
    tunnel: ObjectRef,
    access_pif: ObjectRef,
}

impl PluginTunnel {
    /// Selects a tunnel to probe. It must be plugged, and its network must be neither adopted nor encrypted:
    /// the plugin recreates encrypted tunnels at each change.
    pub fn of(pool: &ObservedPool) -> Option<Self> {
        let networks = pool.plugin_networks.values().filter(|it| !it.has_our_key && !it.is_encrypted);
        let tunnel = networks.flat_map(|it| it.tunnels.values()).find(|tunnel| tunnel.is_attached)?;
        Some(Self { tunnel: tunnel.tunnel.clone(), access_pif: tunnel.access_pif.clone() })
    }
}

/// Whether the plugin reacts to a temporary change of a tunnel's PIF.
///
/// # Errors
/// The pool is unreachable or refuses a call.
pub async fn is_plugin_active(config: &XapiConfig, tunnel: &PluginTunnel) -> Result<bool, XapiError> {
    let session = find_master(config, None, &BTreeSet::new(), &mut Refusals::default()).await?;
    let probe = Probe { session, tunnel };
    let found = probe.run().await;
    // Remove the marks even if the probe failed.
    probe.clean().await?;
    found
}

struct Probe<'a> {
    session: Session,
    tunnel: &'a PluginTunnel,
}

impl Probe<'_> {
    async fn run(&self) -> Result<bool, XapiError> {
        let PluginTunnel { tunnel, access_pif } = self.tunnel;
        // An interrupted probe may have left its marks.
        self.clean().await?;
        self.call("tunnel.add_to_status", tunnel, &[MARK, "true"]).await?;
        self.call("PIF.add_to_other_config", access_pif, &[MARK, "true"]).await?;
        let deadline = Instant::now() + self.session.deadlines.plugin;
        loop {
            let record = self.session.record("tunnel.get_record", tunnel).await;
            let record = record.map_err(|error| self.session.explain("tunnel.get_record", error))?;
            // A tunnel that was removed meanwhile also counts as activity.
            let Some(record) = record else { return Ok(true) };
            if !Fields::of(&record).map("status").contains_key(MARK) {
                return Ok(true);
            }
            if Instant::now() >= deadline {
                return Ok(false);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn clean(&self) -> Result<(), XapiError> {
        self.call("PIF.remove_from_other_config", &self.tunnel.access_pif, &[MARK]).await?;
        self.call("tunnel.remove_from_status", &self.tunnel.tunnel, &[MARK]).await
    }

    /// Calls a method on an object. Succeeds if the object no longer exists.
    async fn call(&self, method: &'static str, object: &ObjectRef, more: &[&str]) -> Result<(), XapiError> {
        let params = std::iter::once(object.0.as_str()).chain(more.iter().copied());
        let params = params.map(|text| json!(text)).collect();
        match self.session.call(method, params, self.session.deadlines.call).await {
            Err(crate::CallError::Failed(failure)) if failure.is("HANDLE_INVALID") => Ok(()),
            other => other.map(drop).map_err(|error| self.session.explain(method, error)),
        }
    }
}
