//! The subjects of certificates: a node, a person with a role, or the controllers toward hosts.

use asterism_model::{AccessRole, Machine, Name, NodeId};

use crate::{Certificate, Holder, IPSEC, Keys, NODE, OVSDB, PkiError};

/// Bits of the RSA keys that are shown to hosts.
const RSA_BITS: u32 = 3072;

/// The subject of a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// A controller, reached at these IP addresses or DNS names.
    Node { node: NodeId, addresses: Vec<String> },
    /// A person or a program that calls the cluster.
    Caller { name: Name, role: AccessRole },
    /// The controllers, toward hosts' databases.
    Ovsdb,
    /// Xen Orchestra's plugin sdn-controller, toward hosts' databases and switches.
    Orchestra,
    /// A host of encrypted networks, toward other hosts. The name is its `system-id`.
    Host { name: Name },
    /// Any other subject, by DNS names and IP addresses, such as the hosts of the laboratory.
    Other { name: String, names: Vec<String>, keys: Keys },
}

impl Subject {
    /// The common name. Of a caller it is what the audit trail shows.
    pub fn common_name(&self) -> String {
        match self {
            Self::Node { node, .. } => format!("node{}", node.0),
            Self::Caller { name, .. } | Self::Host { name } => name.to_string(),
            Self::Ovsdb => "ovsdb".to_owned(),
            Self::Orchestra => "xen-orchestra".to_owned(),
            Self::Other { name, .. } => name.clone(),
        }
    }

    /// Alternative names: DNS names and IP addresses.
    ///
    /// # Errors
    /// An address of a node is neither.
    pub(crate) fn names(&self) -> Result<Vec<String>, PkiError> {
        match self {
            Self::Node { node, addresses } => {
                let addresses = addresses.iter().map(|address| address.parse::<Machine>());
                let addresses = addresses.map(|address| address.map(|address| address.to_string()));
                let own = [NODE.to_owned(), node_name(*node)];
                Ok(own.into_iter().map(Ok).chain(addresses).collect::<Result<_, _>>()?)
            }
            Self::Caller { role, .. } => Ok(vec![role.dns_name().to_owned()]),
            Self::Ovsdb | Self::Orchestra => Ok(vec![OVSDB.to_owned()]),
            Self::Host { name } => Ok(vec![name.to_string(), IPSEC.to_owned()]),
            Self::Other { names, .. } => Ok(names.clone()),
        }
    }

    /// P-256 among ourselves; RSA toward hosts, since old switches and Open vSwitch's IPsec monitor know
    /// nothing else.
    pub(crate) fn keys(&self) -> Keys {
        match self {
            Self::Node { .. } | Self::Caller { .. } => Keys::Ecdsa,
            Self::Ovsdb | Self::Orchestra | Self::Host { .. } => {
                Keys::Rsa { bits: RSA_BITS, exponent: 65537 }
            }
            Self::Other { keys, .. } => *keys,
        }
    }

    /// Whether others connect to the holder.
    pub(crate) fn serves(&self) -> bool {
        match self {
            Self::Node { .. } | Self::Host { .. } | Self::Ovsdb | Self::Other { .. } => true,
            Self::Caller { .. } | Self::Orchestra => false,
        }
    }

    /// The subject of one of our certificates, for its renewal. `None` for a foreign certificate.
    pub fn of(certificate: &Certificate) -> Option<Self> {
        match certificate.holder() {
            Holder::Node(node) => {
                let own = [NODE.to_owned(), node_name(node)];
                let addresses = certificate.names().iter().filter(|name| !own.contains(name));
                Some(Self::Node { node, addresses: addresses.cloned().collect() })
            }
            Holder::Caller { name, role } => Some(Self::Caller { name: name.parse().ok()?, role }),
            Holder::Ovsdb => Some(Self::Ovsdb),
            Holder::Host { name } => Some(Self::Host { name: name.parse().ok()? }),
            Holder::Authority | Holder::Other => None,
        }
    }
}

/// The DNS name of one node, which other nodes verify.
pub fn node_name(node: NodeId) -> String {
    format!("node-{}.asterism", node.0)
}
