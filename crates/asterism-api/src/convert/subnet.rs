//! Converts a network's subnet, and its changes.

use std::{fmt::Display, net::Ipv4Addr};

use asterism_model::{
    PrivateNetwork, Timestamp,
    addresses::{Subnet, SubnetChange, Usage},
};

use super::{FieldError, parse, parse_optional};
use crate::v1::{self, subnet_change::Servers};

pub(super) fn from_proto(message: &v1::Subnet) -> Result<Subnet, FieldError> {
    let pins =
        message.pins.iter().map(|(vm, it)| Ok((parse("subnet.pins", vm)?, address("subnet.pins", it)?)));
    Ok(Subnet {
        prefix: parse("subnet.prefix", &message.prefix)?,
        range: parse_optional("subnet.range", message.range.as_ref())?,
        router: message.router.as_ref().map(|it| address("subnet.router", it)).transpose()?,
        dns: servers(&message.dns)?,
        pins: pins.collect::<Result<_, _>>()?,
    })
}

pub(super) fn to_proto(subnet: &Subnet) -> v1::Subnet {
    v1::Subnet {
        prefix: subnet.prefix.to_string(),
        range: subnet.range.map(|it| it.to_string()),
        router: subnet.router.map(|it| it.to_string()),
        dns: subnet.dns.iter().map(ToString::to_string).collect(),
        pins: subnet.pins.iter().map(|(vm, address)| (vm.to_string(), address.to_string())).collect(),
        ..Default::default()
    }
}

/// The subnet of a network, with the fields that only answers have.
pub(super) fn of_network(network: &PrivateNetwork, now: Timestamp) -> Option<v1::Subnet> {
    let subnet = network.subnet()?;
    let Usage { size, used } = network.addresses.assignments.usage(subnet, now);
    Some(v1::Subnet { server: subnet.server().to_string(), size, used, ..to_proto(subnet) })
}

pub(super) fn change_from_proto(
    message: &v1::UpdateNetwork,
) -> Result<Option<Option<Box<SubnetChange>>>, FieldError> {
    let Some(change) = &message.subnet else { return Ok(message.remove_subnet.then_some(None)) };
    if message.remove_subnet {
        return Err(FieldError::new("remove_subnet", "`subnet` is set too; expected one of the two"));
    }
    let range = |text: &String| unless_empty(text, |it| parse("subnet.range", it));
    let router = |text: &String| unless_empty(text, |it| address("subnet.router", it));
    let pins = change.pins.iter().map(|(vm, text)| {
        Ok((parse("subnet.pins", vm)?, unless_empty(text, |it| address("subnet.pins", it))?))
    });
    Ok(Some(Some(Box::new(SubnetChange {
        prefix: parse_optional("subnet.prefix", change.prefix.as_ref())?,
        range: change.range.as_ref().map(range).transpose()?,
        router: change.router.as_ref().map(router).transpose()?,
        dns: change.dns.as_ref().map(|it| servers(&it.addresses)).transpose()?,
        pins: pins.collect::<Result<_, _>>()?,
    }))))
}

pub(super) fn change_to_proto(change: &SubnetChange) -> v1::SubnetChange {
    v1::SubnetChange {
        prefix: change.prefix.map(|it| it.to_string()),
        range: change.range.map(or_empty),
        router: change.router.map(or_empty),
        dns: change
            .dns
            .as_ref()
            .map(|all| Servers { addresses: all.iter().map(ToString::to_string).collect() }),
        pins: change.pins.iter().map(|(vm, address)| (vm.to_string(), or_empty(*address))).collect(),
    }
}

fn address(field: &str, text: &str) -> Result<Ipv4Addr, FieldError> {
    let problem =
        || format!("`{}` is not an IPv4 address; expected one like 192.168.7.1", text.escape_debug());
    text.parse().map_err(|_| FieldError::new(field, problem()))
}

fn servers(texts: &[String]) -> Result<Vec<Ipv4Addr>, FieldError> {
    texts.iter().map(|text| address("subnet.dns", text)).collect()
}

fn unless_empty<T>(
    text: &str,
    read: impl Fn(&str) -> Result<T, FieldError>,
) -> Result<Option<T>, FieldError> {
    (!text.is_empty()).then(|| read(text)).transpose()
}

fn or_empty(value: Option<impl Display>) -> String {
    value.map(|it| it.to_string()).unwrap_or_default()
}
