//! Forecasts start from the uplinks that hosts really use.

use std::time::Duration;

use asterism_model::{NetworkId, target::tunnel_name};
use asterism_planner::{
    HealthTimeouts,
    whatif::{Delays, Kill, whatif},
};

use super::{doctor, host, world};

#[test]
fn only_the_loss_of_the_active_uplink_interrupts_a_leaf() {
    for (active, backup) in [("p1/c", "p1/b"), ("p1/b", "p1/c")] {
        let mut world = world();
        let member = tunnel_name(NetworkId(1), host(&world, active));
        doctor(&mut world, "p1/a", |picture| {
            for port in picture.bridges.values_mut().flat_map(|bridge| bridge.ports.values_mut()) {
                port.active = Some(member.clone());
            }
        });
        let evidence = world.leader().reconciler.evidence();
        let delays = Delays { timeouts: HealthTimeouts::default(), session: Duration::from_secs(3) };
        let interrupted_pairs = |uplink| -> u64 {
            let kill =
                Kill { links: [[host(&world, uplink), host(&world, "p1/a")]].into(), ..Kill::default() };
            let forecast = whatif(world.state(), Some(&evidence), &delays, &kill);
            forecast.networks.iter().flat_map(|it| &it.interruptions).map(|it| it.pairs.count).sum()
        };
        assert_eq!((interrupted_pairs(active), interrupted_pairs(backup)), (5, 0), "active: {active}");
    }
}
