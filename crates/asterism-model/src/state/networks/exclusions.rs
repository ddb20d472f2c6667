//! The options of a network that exclude each other. Refusals and the manual both come from this table.

use crate::state::{
    NetworkState,
    cluster::level::FeatureLevel,
    networks::{
        network::{Encapsulation, PrivateNetwork, Shape},
        trunk::TunnelMode,
    },
    pools::pool::{Host, Pool},
    requests::refusal::Refusal,
};

/// A choice for a network, or a property of its hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
pub enum NetworkOption {
    #[strum(to_string = "shared tunnels")]
    SharedTunnels,
    #[strum(to_string = "a fixed VNI")]
    FixedVni,
    #[strum(to_string = "a gateway")]
    Gateway,
    #[strum(to_string = "a subnet")]
    Subnet,
    #[strum(to_string = "a mesh")]
    Mesh,
    #[strum(to_string = "encryption")]
    Encryption,
    #[strum(to_string = "Geneve")]
    Geneve,
    #[strum(to_string = "a network adopted from Xen Orchestra")]
    Adopted,
    #[strum(to_string = "a host behind NAT")]
    Nat,
    #[strum(to_string = "GRE over IPv6")]
    GreOverIpv6,
    #[strum(to_string = "an XCP-ng pool")]
    XapiPool,
}

/// Two options that a network can't have together.
#[derive(Debug)]
pub struct Exclusion {
    /// The option that is refused.
    pub option: NetworkOption,
    /// The option that causes the refusal.
    pub other: NetworkOption,
    /// The reason, for operators. The audit trail replicates refusals, so a change of this text needs a
    /// feature level.
    pub why: &'static str,
    /// Whether the exclusion applies at a feature level.
    pub holds_at: fn(FeatureLevel) -> bool,
}

/// All exclusions. If several apply to an option, the first is reported.
pub const EXCLUSIONS: &[Exclusion] = {
    use NetworkOption::{
        Adopted, Encryption, FixedVni, Gateway, Geneve, GreOverIpv6, Mesh, Nat, SharedTunnels, Subnet,
        XapiPool,
    };
    &[
        exclude(SharedTunnels, Adopted, "an adopted network keeps the tunnels of Xen Orchestra"),
        exclude(
            SharedTunnels,
            FixedVni,
            "it has a fixed VNI, but shared tunnels have one VNI for all networks",
        ),
        Exclusion {
            holds_at: |level| level < FeatureLevel::SHARED_GATEWAYS,
            ..exclude(SharedTunnels, Gateway, "a gateway needs a root and a standby of its own")
        },
        exclude(Gateway, Mesh, "a mesh has no root to join to the VLAN; use `--shape stars`"),
        exclude(Gateway, Adopted, "an adopted network keeps the tunnels of Xen Orchestra; create a new one"),
        Exclusion {
            holds_at: |level| level < FeatureLevel::LEASES,
            ..exclude(Subnet, Gateway, "behind a gateway, the site hands out the addresses")
        },
        exclude(Mesh, Adopted, "an adopted network keeps its shape"),
        exclude(Encryption, Adopted, "an adopted network keeps the tunnels of Xen Orchestra"),
        exclude(Encryption, Nat, "IPsec through NAT is not supported"),
        Exclusion {
            holds_at: |level| level >= FeatureLevel::GRE_OVER_IPV6,
            ..exclude(Encryption, GreOverIpv6, "Open vSwitch sets up no IPsec for it; use VXLAN or Geneve")
        },
        exclude(Geneve, XapiPool, "XAPI knows only VXLAN and GRE"),
    ]
};

const fn exclude(option: NetworkOption, other: NetworkOption, why: &'static str) -> Exclusion {
    Exclusion { option, other, why, holds_at: |_| true }
}

/// What a network's options are checked against: only its own settings, or also one of its hosts or pools.
#[derive(Clone, Copy)]
pub(crate) enum CheckedPart<'a> {
    Settings,
    Host(&'a Host),
    Pool(&'a Pool),
}

impl NetworkOption {
    /// Whether the network, or the given host or pool, has this option.
    fn is_used(self, network: &PrivateNetwork, part: CheckedPart<'_>) -> bool {
        let transport = if let CheckedPart::Host(host) = part { network.transport_of(host) } else { None };
        match self {
            Self::SharedTunnels => network.tunnels == TunnelMode::Shared,
            Self::FixedVni => network.requested_vni.is_some(),
            Self::Gateway => network.gateway.is_some(),
            Self::Subnet => network.subnet().is_some(),
            Self::Mesh => network.shape == Shape::Mesh,
            Self::Encryption => network.is_encrypted,
            Self::Geneve => !network.encapsulation.is_known_to_xapi(),
            Self::Adopted => network.adoption.is_some(),
            Self::Nat => transport.is_some_and(|transport| transport.outside.is_some()),
            Self::GreOverIpv6 => {
                network.encapsulation == Encapsulation::Gre
                    && transport.is_some_and(|transport| transport.address.is_ipv6())
            }
            Self::XapiPool => matches!(part, CheckedPart::Pool(pool) if pool.xapi().is_some()),
        }
    }
}

impl NetworkState {
    /// Whether the network's other settings allow shared tunnels.
    pub fn can_share(&self, network: &PrivateNetwork) -> bool {
        self.exclusion(NetworkOption::SharedTunnels, network, CheckedPart::Settings).is_none()
    }

    /// Refuses a network that has this option, and another one that excludes it.
    pub(crate) fn check_option(
        &self,
        option: NetworkOption,
        network: &PrivateNetwork,
        part: CheckedPart<'_>,
    ) -> Result<(), Refusal> {
        let found = self.exclusion(option, network, part).filter(|_| option.is_used(network, part));
        let Some(&Exclusion { other, why, .. }) = found else { return Ok(()) };
        let (encapsulation, network) = (network.encapsulation, network.name.clone());
        Err(match (option, other, part) {
            (_, NetworkOption::Nat, CheckedPart::Host(host)) => {
                Refusal::NatNotEncrypted { network, host: self.host_ref(host) }
            }
            (_, NetworkOption::GreOverIpv6, CheckedPart::Host(host)) => {
                Refusal::GreOverIpv6NotEncrypted { network, host: self.host_ref(host) }
            }
            (_, NetworkOption::XapiPool, CheckedPart::Pool(pool)) => {
                Refusal::EncapsulationUnknownToXapi { pool: pool.name.clone(), encapsulation }
            }
            (NetworkOption::Encryption, ..) => Refusal::AdoptedNotEncrypted { network },
            (NetworkOption::Subnet, ..) => Refusal::Subnet {
                network,
                problem: format!("{why}; expected a subnet or a gateway, not both"),
            },
            (NetworkOption::Mesh, ..) => Refusal::AdoptedShape { network },
            (NetworkOption::Gateway, ..) => Refusal::GatewayImpossible { network, why: why.into() },
            _ => Refusal::CannotShare { network, why: why.into() },
        })
    }

    /// The first exclusion that forbids `option` for the network at the current feature level.
    fn exclusion(
        &self,
        option: NetworkOption,
        network: &PrivateNetwork,
        part: CheckedPart<'_>,
    ) -> Option<&Exclusion> {
        EXCLUSIONS.iter().find(|row| {
            row.option == option && (row.holds_at)(self.level) && row.other.is_used(network, part)
        })
    }
}
