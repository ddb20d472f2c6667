//! The tunnel types of Open vSwitch.

use std::net::IpAddr;

use strum::{Display, EnumString, IntoStaticStr};

use crate::{Datapath, Encapsulation, FeatureLevel};

/// A value of `Interface.type`. It follows from the network's encapsulation, and from what carries the
/// tunnel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Display, EnumString, IntoStaticStr)]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum TunnelKind {
    Vxlan,
    /// The kernel has it over IPv4 alone.
    Gre,
    /// GRE over IPv6 (Open vSwitch 2.10 and later).
    Ip6Gre,
    Geneve,
}

impl TunnelKind {
    /// A switch in userspace has `gre` over either version of IP, and gives all GRE that it receives to one
    /// of both kinds. Versions before [`FeatureLevel::GRE_OVER_IPV6`] would write `gre` everywhere.
    pub fn of(encapsulation: Encapsulation, local: IpAddr, datapath: Datapath, level: FeatureLevel) -> Self {
        match encapsulation {
            Encapsulation::Vxlan => Self::Vxlan,
            Encapsulation::Geneve => Self::Geneve,
            Encapsulation::Gre
                if local.is_ipv6()
                    && datapath == Datapath::System
                    && level >= FeatureLevel::GRE_OVER_IPV6 =>
            {
                Self::Ip6Gre
            }
            Encapsulation::Gre => Self::Gre,
        }
    }

    /// The encapsulation, which is the same at both ends of a tunnel.
    pub fn encapsulation(self) -> Encapsulation {
        match self {
            Self::Vxlan => Encapsulation::Vxlan,
            Self::Gre | Self::Ip6Gre => Encapsulation::Gre,
            Self::Geneve => Encapsulation::Geneve,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_gre_over_ipv6_in_the_kernel_has_a_name_of_its_own() {
        let (v4, v6): (IpAddr, IpAddr) = ("10.0.0.1".parse().unwrap(), "fd00::1".parse().unwrap());
        let now = FeatureLevel::HIGHEST;
        for encapsulation in Encapsulation::ALL {
            for (address, datapath, level, is_own) in [
                (v4, Datapath::System, now, false),
                (v6, Datapath::System, now, encapsulation == Encapsulation::Gre),
                (v6, Datapath::Netdev, now, false),
                (v6, Datapath::System, FeatureLevel::FIRST, false),
            ] {
                let kind = TunnelKind::of(encapsulation, address, datapath, level);
                let name = if is_own { "ip6gre" } else { encapsulation.into_str() };
                assert_eq!((kind.into_str(), kind.encapsulation()), (name, encapsulation));
                assert_eq!(name.parse(), Ok(kind));
            }
        }
    }
}
