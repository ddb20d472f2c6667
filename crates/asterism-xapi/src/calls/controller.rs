//! `SDN_controller.introduce`, which makes every host listen on port 6640.

use serde_json::json;

use crate::{
    calls::{Caller, PoolCallError},
    error::CallError,
    records::{Class, SdnControllerRecord},
};

impl Caller {
    /// Registers a `pssl` controller if there is none. Never forgets a controller: that resets each host's
    /// OVSDB.
    pub(super) async fn introduce_controller(&self) -> Result<(), PoolCallError> {
        if let Some(existing) = self.records.sdn_controllers.values().next() {
            return require_pssl(existing);
        }
        match self.call_on_hosts("SDN_controller.introduce", vec![json!("pssl")]).await {
            Ok(_) => Ok(()),
            // A controller was registered meanwhile, or this version uses the same code for another reason.
            Err(CallError::Failed(failure)) if failure.is("OPERATION_NOT_ALLOWED") => {
                let records = self.current(Class::SdnController).await?;
                match records.sdn_controllers.values().next() {
                    Some(existing) => require_pssl(existing),
                    None => Err(CallError::Failed(failure).into()),
                }
            }
            Err(error) => Err(error.into()),
        }
    }
}

fn require_pssl(existing: &SdnControllerRecord) -> Result<(), PoolCallError> {
    if existing.protocol == "pssl" {
        return Ok(());
    }
    Err(PoolCallError::Precondition(format!(
        "the pool's hosts connect to the SDN controller {}: expected none, or one of protocol pssl",
        crate::failure::sanitized(&existing.address)
    )))
}
