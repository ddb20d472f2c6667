//! Generators of names. Most name an object that histories create, and a few name none.

use asterism_model::{HostRef, Name, TransportName};
use proptest::{prelude::*, sample};

use super::{HOSTS, NETWORKS, POOLS};

pub(super) fn host_ref() -> impl Strategy<Value = HostRef> {
    (pool_name(), host_name()).prop_map(|(pool, host)| HostRef { pool, host })
}

pub(super) fn pool_name() -> impl Strategy<Value = Name> {
    prop_oneof![4 => one_of(&POOLS), 1 => Just(name("px"))]
}

pub(super) fn host_name() -> impl Strategy<Value = Name> {
    one_of(&HOSTS)
}

pub(super) fn network_name() -> impl Strategy<Value = Name> {
    one_of(&NETWORKS)
}

pub(super) fn one_of(names: &'static [&'static str]) -> impl Strategy<Value = Name> {
    prop_oneof![60 => sample::select(names), 1 => Just("nobody")].prop_map(name)
}

pub(super) fn name(text: &str) -> Name {
    text.parse().unwrap()
}

pub(super) fn transport_named(text: &str) -> TransportName {
    text.parse().unwrap()
}
