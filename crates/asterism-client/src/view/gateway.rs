//! The view of a network's gateway.

use asterism_api::{convert, v1};

generated!("gateway");

impl GatewayView {
    fn text(gateway: &v1::Gateway) -> String {
        convert::gateway::from_proto(gateway).map(|it| it.to_string()).unwrap_or_default()
    }

    /// `VLAN 120 on br1 in pool p1; p1/a active; p1/b standby`
    pub fn line(&self) -> String {
        self.hosts.iter().fold(self.text.clone(), |line, GatewayHostView { host, state, problem }| {
            format!("{line}; {host} {state}{}{problem}", if problem.is_empty() { "" } else { ": " })
        })
    }
}
