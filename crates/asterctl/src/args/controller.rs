//! `ID=HOST:PORT`

use std::str::FromStr;

use asterism_model::HostPort;

/// The id and address of a new controller.
#[derive(Debug, Clone)]
pub struct ControllerArg {
    pub node: u64,
    pub address: HostPort,
}

impl FromStr for ControllerArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.split_once('=');
        let node = parts.and_then(|(node, address)| Some((node.trim().parse().ok()?, address)));
        let Some((node, address)) = node else {
            return Err(format!(
                "`{text}` is not a controller: expected ID=HOST:PORT, for example 1=10.0.0.1:7400"
            ));
        };
        let address = HostPort::reachable(&HostPort::with_default_port(address.trim()))
            .map_err(|error| error.to_string())?;
        Ok(Self { node, address })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_a_number_and_an_address() {
        for (text, address) in [
            ("3=[fd00::1]:7400", "[fd00::1]:7400"),
            (" 3 = ctl_1:7400", "ctl_1:7400"),
            ("3=fd00::1", "[fd00::1]:7400"),
            ("3=10.0.0.1", "10.0.0.1:7400"),
        ] {
            let member: ControllerArg = text.parse().unwrap();
            assert_eq!((member.node, member.address.as_str()), (3, address));
        }
        for bad in ["10.0.0.1:7400", "x=10.0.0.1:7400", "1=:7400", "1=a:0", "1=0.0.0.0:7400"] {
            assert!(bad.parse::<ControllerArg>().unwrap_err().contains("HOST:PORT"), "{bad}");
        }
        assert!("5=::1:7405".parse::<ControllerArg>().unwrap_err().contains("expected [::1]:7405"));
    }
}
