//! Checks that no frame crosses between networks.

use crate::sim::world::World;

impl World {
    /// Hosts that are off or cut off count too, since they may return unchanged.
    ///
    /// # Errors
    /// Links of two networks reach the same VLAN of a trunk.
    pub fn members_are_apart(&self) -> Result<(), String> {
        for (near, one) in &self.links {
            let mut others =
                self.links.iter().filter(|(_, it)| it.trunk == one.trunk && it.member != one.member);
            let vlan = one.columns.reach();
            if let Some((far, other)) = others.find(|(_, it)| vlan.is_none() || vlan == it.columns.reach()) {
                let (from, to) = (&self.machines[*near].label, &self.machines[*far].label);
                return Err(format!(
                    "frames of {} on {from} reach {} on {to}: {:?}",
                    one.member, other.member, one.columns
                ));
            }
        }
        Ok(())
    }

    /// # Errors
    /// Two networks or trunks are joined by a tunnel.
    pub fn networks_are_apart(&self) -> Result<(), String> {
        for (one, other) in self.fabric.links_in_use(true) {
            let (Some(near), Some(far)) = (self.fabric.ends.get(&one), self.fabric.ends.get(&other)) else {
                continue;
            };
            if near.network != far.network {
                let (from, to) = (&self.machines[one.0].label, &self.machines[other.0].label);
                return Err(format!("frames of {} on {from} reach {} on {to}", near.network, far.network));
            }
        }
        Ok(())
    }
}
