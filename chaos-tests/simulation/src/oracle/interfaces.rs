//! Checks that a restored VM finds the network that its import created or found. The fake pool itself checks
//! that no network is destroyed while a VM uses it.

/// `has_forgotten`: the pool went back to an earlier database meanwhile, and the import with it.
///
/// # Errors
/// The network was destroyed before the VM's interface was made.
pub fn arrived(guest: &str, network: &str, is_there: bool, has_forgotten: bool) -> Result<(), String> {
    if is_there || has_forgotten {
        return Ok(());
    }
    Err(format!("{guest} can't be restored: its network {network} was destroyed"))
}
