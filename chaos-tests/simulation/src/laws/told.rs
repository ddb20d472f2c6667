//! The first law: if VMs on live hosts have lost traffic for a minute, `verify` fails, and a critical alarm
//! names the right host or link.

use super::{report::Report, traffic::Traffic};
use crate::sim::world::World;

pub fn judge(world: &mut World, traffic: &Traffic, report: &Report) -> Result<(), String> {
    for loss in traffic.overdue(world.now) {
        world.tally.count("losses that lasted a minute");
        if report.passes() {
            return Err(format!("`verify` passes, but {} for a minute", loss.describe(world)));
        }
        // A pair may suffer from both faults. One alarm is enough for it.
        let mut causes = traffic.all().filter(|it| it.pair == loss.pair).filter_map(|it| it.cause);
        let critical = || world.consensus.state().alarms().open.iter().filter(|(_, alarm)| alarm.is_critical);
        if !causes.any(|cause| critical().any(|(id, _)| cause.is_named_by(world, id))) {
            return Err(format!("{} for a minute, and no critical alarm names that", loss.describe(world)));
        }
    }
    Ok(())
}
