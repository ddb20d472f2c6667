//! The pool's CA and its SDN controller: what its hosts need to listen to us.

use asterism_model::{ObservedAuthority, ObservedPool, PoolAuthority, PoolCall, XapiUuid};

use super::{Differ, Obstacle};

/// The hosts that are down. They prevent the pool from installing a certificate on any host.
pub fn down(observed: &ObservedPool) -> Vec<XapiUuid> {
    observed.hosts.iter().filter(|(_, host)| !host.is_live).map(|(uuid, _)| *uuid).collect()
}

/// The CA that the pool's hosts are configured to trust.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trust {
    Unknown,
    Nobody,
    Us,
    /// The CA that the cluster had before.
    FormerUs,
    /// A CA that replaced ours.
    Intruder,
    /// A CA that was installed before ours.
    Other,
}

impl Differ<'_> {
    /// The CA comes first, since a host reads it when it starts listening. Hosts that already listen for any
    /// controller must trust us before a network is created: one of their networks may be adopted.
    pub(super) fn compare_control(&mut self) {
        let listens = self.observed.controllers.iter().any(|controller| controller.protocol == "pssl");
        let install = PoolCall::InstallAuthority { replaces_file: self.target.had_our_authority };
        if !self.target.is_controlled && !listens {
            // At each start, Xen Orchestra's plugin installs its own CA in all pools that have none.
            let is_free =
                self.observed.authority == ObservedAuthority::Absent && down(self.observed).is_empty();
            self.found.calls.extend((is_free && self.observed.own_authority.is_some()).then_some(install));
            return;
        }
        let known = self.known_authority();
        match trust(self.observed, known) {
            Trust::Unknown => return,
            Trust::Nobody => {
                let down = down(self.observed);
                if down.is_empty() {
                    self.found.calls.push(install);
                } else {
                    self.found.obstacles.push(Obstacle::NotInstalled { down });
                }
                return;
            }
            Trust::FormerUs => self.replace_authority(),
            // Without a network here the pool is free to go back to another controller.
            Trust::Intruder if self.target.networks.is_empty() => {}
            Trust::Intruder if known.is_some_and(|known| known.is_contested(self.state.clock())) => {
                self.found.obstacles.push(Obstacle::Contested);
            }
            Trust::Intruder => self.replace_authority(),
            Trust::Other => self.found.obstacles.push(Obstacle::OtherAuthority),
            Trust::Us => {}
        }
        match self.observed.controllers.first() {
            None => self.found.calls.push(PoolCall::IntroduceController),
            Some(controller) if controller.protocol == "pssl" => {}
            Some(controller) => self.found.obstacles.push(Obstacle::OtherController {
                protocol: controller.protocol.clone(),
                address: controller.address.clone(),
            }),
        }
    }

    fn known_authority(&self) -> Option<&PoolAuthority> {
        self.state.pools().get(&self.target.pool)?.xapi()?.authority.as_ref()
    }

    /// XAPI takes a CA from the hosts one after the other, and stops at one that is down.
    fn replace_authority(&mut self) {
        let down = down(self.observed);
        if down.is_empty() {
            self.found.calls.push(PoolCall::ReplaceAuthority);
        } else {
            self.found.obstacles.push(Obstacle::AuthorityKept { down });
        }
    }
}

/// `known` is what the log knows of the pool.
fn trust(observed: &ObservedPool, known: Option<&PoolAuthority>) -> Trust {
    let installed = observed.installed_authority;
    match observed.authority {
        ObservedAuthority::Unknown => Trust::Unknown,
        ObservedAuthority::Absent => Trust::Nobody,
        // Only the file's name is known, and every controller's CA has that name.
        ObservedAuthority::Installed if installed.is_none() => {
            let is_former =
                known.is_some_and(|known| observed.own_authority.is_some_and(|own| own != known.ours));
            if is_former { Trust::FormerUs } else { Trust::Us }
        }
        ObservedAuthority::Installed => Trust::Us,
        ObservedAuthority::Other => match known {
            Some(known) if installed == Some(known.ours) => Trust::FormerUs,
            // Only once the log has counted the replacement, so that we give up after repeated ones.
            Some(known) if known.other.is_some() && known.other == installed => Trust::Intruder,
            Some(_) => Trust::Unknown,
            None => Trust::Other,
        },
    }
}
