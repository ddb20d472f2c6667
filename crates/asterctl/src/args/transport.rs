//! The value of `--transport`, for a new transport and for an existing one.

use std::{collections::BTreeMap, net::IpAddr, str::FromStr};

use anyhow::Result;
use asterism_model::{ETHERNET_MTU, Transport, TransportChange, TransportName};

use crate::exit::usage;

/// A transport of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransportArg {
    name: TransportName,
    transport: Transport,
}

/// A transport to change or add.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransportChangeArg {
    name: TransportName,
    change: TransportChange,
}

impl FromStr for TransportArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let error = |what: &str| {
            format!(
                "`{text}`: {what}; expected NAME=ADDRESS[,mtu=BYTES], for example storage=10.20.1.1,mtu=9000"
            )
        };
        let (name, TransportChange { address, mtu, outside }) = read(text).map_err(|what| error(&what))?;
        let address = address.ok_or_else(|| error("there is no address"))?;
        Ok(Self {
            name,
            transport: Transport { address, mtu: mtu.unwrap_or(ETHERNET_MTU), outside: outside.flatten() },
        })
    }
}

impl FromStr for TransportChangeArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let error = |what: &str| {
            format!(
                "`{text}`: {what}; expected NAME[=ADDRESS][,mtu=BYTES], for example storage=10.20.1.9 or \
                storage,mtu=9000"
            )
        };
        let (name, change) = read(text).map_err(|what| error(&what))?;
        if change == TransportChange::default() {
            return Err(error("it has neither an address nor an MTU"));
        }
        Ok(Self { name, change })
    }
}

/// # Errors
/// The name, the address or an option is invalid.
fn read(text: &str) -> Result<(TransportName, TransportChange), String> {
    let mut options = text.split(',');
    let place = options.next().unwrap_or_default();
    let (name, address) = place.split_once('=').map_or((place, None), |(name, it)| (name, Some(it)));
    let name = name.parse().map_err(|problem| format!("{problem}"))?;
    let read =
        |address: &str| address.parse::<IpAddr>().map_err(|_| format!("`{address}` is not an IP address"));
    let mut change = TransportChange { address: address.map(read).transpose()?, ..Default::default() };
    for option in options {
        match option.split_once('=') {
            Some(("mtu", bytes)) if change.mtu.is_none() => {
                let problem = || format!("`{bytes}` is not a number of bytes up to 65535");
                change.mtu = Some(bytes.parse().map_err(|_| problem())?);
            }
            Some(("outside", address)) if change.outside.is_none() => {
                change.outside = Some((address != "none").then(|| read(address)).transpose()?);
            }
            _ => return Err("the options are `mtu` and `outside`, each at most once".into()),
        }
    }
    Ok((name, change))
}

/// All transports of one host.
pub fn transports(args: &[TransportArg]) -> Result<BTreeMap<TransportName, Transport>> {
    by_name(args.iter().map(|arg| (&arg.name, arg.transport)))
}

/// The changes to the transports of one host.
pub fn transport_changes(args: &[TransportChangeArg]) -> Result<BTreeMap<TransportName, TransportChange>> {
    by_name(args.iter().map(|arg| (&arg.name, arg.change)))
}

fn by_name<'a, T>(args: impl Iterator<Item = (&'a TransportName, T)>) -> Result<BTreeMap<TransportName, T>> {
    let mut transports = BTreeMap::new();
    for (name, transport) in args {
        if transports.insert(name.clone(), transport).is_some() {
            return Err(usage(format!("--transport: `{name}` is given twice; expected each name once")));
        }
    }
    Ok(transports)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<(String, u16), String> {
        text.parse::<TransportArg>()
            .map(|arg| (format!("{}={}", arg.name, arg.transport.address), arg.transport.mtu))
    }

    #[test]
    fn the_mtu_may_be_left_out() {
        assert_eq!(read("storage=10.20.1.1"), Ok(("storage=10.20.1.1".into(), 1500)));
        assert_eq!(read("storage=fd00::1,mtu=9000"), Ok(("storage=fd00::1".into(), 9000)));
    }

    #[test]
    fn an_error_says_what_is_wrong_and_what_would_be_valid() {
        for (bad, what) in [
            ("storage", "no address"),
            ("storage,mtu=9000", "no address"),
            ("a b=10.0.0.1", "is not a name"),
            ("storage=10.0.0", "is not an IP address"),
            ("storage=10.0.0.1,mtu=x", "is not a number"),
            ("storage=10.0.0.1,mtu=70000", "up to 65535"),
            ("storage=10.0.0.1,speed=1", "the options are"),
        ] {
            let error = read(bad).unwrap_err();
            assert!(error.contains(what) && error.contains("NAME=ADDRESS"), "{error}");
        }
    }

    #[test]
    fn a_change_names_an_address_an_mtu_or_both() {
        let read = |text: &str| {
            text.parse::<TransportChangeArg>()
                .map(|TransportChangeArg { change: TransportChange { address, mtu, .. }, .. }| (address, mtu))
        };
        let address: IpAddr = "10.20.1.9".parse().unwrap();
        assert_eq!(read("storage=10.20.1.9"), Ok((Some(address), None)));
        assert_eq!(read("storage,mtu=9000"), Ok((None, Some(9000))));
        assert_eq!(read("storage=10.20.1.9,mtu=9000"), Ok((Some(address), Some(9000))));
        for (bad, what) in [
            ("storage", "neither an address nor an MTU"),
            ("storage=", "is not an IP address"),
            ("storage=mtu=9000", "is not an IP address"),
            ("=10.20.1.9", "is not a name"),
        ] {
            let error = read(bad).unwrap_err();
            assert!(error.contains(what) && error.contains("NAME[=ADDRESS]"), "{error}");
        }
    }

    #[test]
    fn a_transport_given_twice_is_wrong_usage() {
        let twice = ["storage=10.0.0.1".parse().unwrap(), "storage=10.0.0.2".parse().unwrap()];
        assert!(transports(&twice).unwrap_err().to_string().contains("given twice"));
    }
}
