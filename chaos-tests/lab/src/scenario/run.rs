//! Runs scenarios once: builds their laboratory, and takes the steps between their measured events.

use std::{collections::BTreeSet, path::PathBuf, time::Duration};

use super::{
    cases::{Scenario, Setup},
    measure::Monitors,
    outcome::Measured,
};
use crate::{
    address::HostName,
    controller::Controller,
    driver::{Pace, Roles, Testbed},
    error::{LabError, Result},
    host::Host,
    lab::Lab,
};

/// The network that has the VMs. Roles are those of this network.
pub(super) const NETWORK: &str = "blue";
pub(super) const TIMEOUT: Duration = Duration::from_secs(90);
const CALM: Duration = Duration::from_secs(1);

/// How to run a scenario.
#[derive(Clone, Debug)]
pub struct RunOptions {
    pub controllers: u8,
    /// Time between two probes of a pair.
    pub probe_interval: Duration,
    /// For benchmarks: let a lasting fault last longer, and do not batch the probes.
    pub is_long: bool,
    /// Destination for logs, configurations and databases, also after a failure.
    pub keep: Option<PathBuf>,
}

/// Runs the scenarios in one laboratory, which is repaired between them. Must run inside the sandbox.
///
/// # Errors
/// When a step fails or times out. A violated promise is not an error.
///
/// # Panics
/// When there is no scenario, or they need different laboratories.
pub fn run(scenarios: &[&Scenario], options: &RunOptions) -> Result<Vec<Measured>> {
    let setup = scenarios[0].setup;
    assert!(scenarios.iter().all(|scenario| scenario.setup == setup), "the scenarios begin differently");
    let mut run = Run::start(setup, options)?;
    let played = scenarios.iter().try_for_each(|scenario| {
        run.play(scenario).map_err(|error| {
            run.testbed.lab.show_logs();
            LabError::Invalid { what: format!("{}: {}", scenario.name, error.chain()) }
        })
    });
    if let Some(to) = &options.keep {
        run.testbed.lab.keep_files(to)?;
    }
    played.map(|()| run.measured)
}

/// What a scenario acts on.
pub(super) struct Run {
    pub(super) testbed: Testbed,
    pub(super) setup: Setup,
    pub(super) is_long: bool,
    pub(super) monitors: Option<Monitors>,
    pub(super) measured: Vec<Measured>,
    /// These hosts must hold no role once the networks have settled.
    pub(super) drained: BTreeSet<HostName>,
    /// The last known roles, while no controller runs.
    last_roles: Option<Roles>,
}

impl Run {
    fn start(setup: Setup, options: &RunOptions) -> Result<Self> {
        let builder = Lab::builder().pools(setup.pools).xapi_pools(setup.xapi_pools).hosts(setup.hosts);
        let pace = Pace { interval: options.probe_interval, calm: CALM, timeout: TIMEOUT };
        Ok(Self {
            testbed: Testbed::start(builder.controllers(options.controllers), pace)?,
            setup,
            is_long: options.is_long,
            monitors: None,
            measured: Vec::new(),
            drained: BTreeSet::new(),
            last_roles: None,
        })
    }

    fn play(&mut self, scenario: &Scenario) -> Result<()> {
        let earlier = self.measured.len();
        if earlier == 0 {
            self.create_networks()?;
        } else {
            self.repair()?;
        }
        self.add_vms()?;
        (scenario.steps)(self)?;
        if self.measured.len() == earlier {
            return Err(LabError::Invalid { what: "the scenario measures nothing".into() });
        }
        Ok(())
    }

    fn create_networks(&self) -> Result<()> {
        let pools = Vec::from_iter(1..=self.setup.pools);
        let options = [self.setup.options, &["--wait", "committed"]].concat();
        self.testbed.lab.create_network(NETWORK, &pools, &options)?;
        for number in 2..=self.setup.networks {
            self.testbed.lab.create_network(&format!("{NETWORK}{number}"), &pools, &options)?;
        }
        self.wait_until_settled()
    }

    /// Revives and undrains all hosts, and restarts the controllers, which then remember no earlier fault.
    fn repair(&mut self) -> Result<()> {
        let lab = &mut self.testbed.lab;
        if self.last_roles.take().is_none() {
            lab.controllers_mut().try_for_each(Controller::kill)?;
        }
        lab.stopped_hosts().into_iter().try_for_each(|host| lab.revive_host(host))?;
        lab.controllers_mut().try_for_each(Controller::start)?;
        lab.wait_for_leader(TIMEOUT)?;
        for host in std::mem::take(&mut self.drained) {
            request(lab, &format!("host undrain {host}"))?;
        }
        self.wait_until_settled()?;
        // The announcements of hosts that returned are still cached, which a new laboratory's are not. A
        // switch learns from a cached flow up to 100 ms late.
        self.testbed.lab.running_hosts().try_for_each(Host::purge_cache)
    }

    /// Adds a VM to each running host that has none. Half of all VMs only answer.
    pub(super) fn add_vms(&mut self) -> Result<()> {
        let lab = &mut self.testbed.lab;
        let has_no_vm = |host: &HostName| lab.vms().all(|vm| vm.host() != *host);
        let empty = Vec::from_iter(lab.running_hosts().map(Host::name).filter(has_no_vm));
        lab.add_vms_of(NETWORK, empty.iter().copied())?;
        lab.silence_half_of_the_vms()?;
        // Monitors start again only for new VMs. Their closed sockets cause ICMP errors with another DSCP,
        // after which a userspace switch before 3.1.3 can keep a wrong cached flow (docs/tasks/HOSTS.md).
        if !empty.is_empty() {
            self.monitors = None;
            self.testbed.stop_probing()?;
        } else if let Some(monitors) = &mut self.monitors {
            monitors.count_from_next_event();
        }
        Ok(())
    }

    /// The current roles, or the last known ones while no controller runs.
    pub(super) fn roles(&self) -> Result<Roles> {
        match &self.last_roles {
            Some(roles) => Ok(roles.clone()),
            None => Ok(Roles::of(&self.testbed.lab.topology(NETWORK)?)),
        }
    }

    /// Waits until the switches show that no host bypasses its center.
    pub(super) fn steer(&mut self) -> Result<()> {
        self.testbed.lab.wait_until_steered(NETWORK)?;
        if self.monitors.is_none() {
            // The first burst of probes can make BFD fail, and leave a bond on a detour.
            self.monitors = Some(Monitors::start(&mut self.testbed, self.is_long)?);
            self.testbed.lab.wait_until_steered(NETWORK)?;
        }
        Ok(())
    }

    pub(super) fn stop_controllers(&mut self) -> Result<()> {
        // A bond that was steered a moment ago still needs the leader's flush.
        self.testbed.lab.wait_until_unwritten(TIMEOUT)?;
        self.last_roles = Some(self.roles()?);
        self.testbed.lab.controllers_mut().try_for_each(Controller::kill)
    }

    /// Revives a host without measuring that.
    pub(super) fn revive(&mut self, host: HostName) -> Result<()> {
        self.testbed.lab.revive_host(host)?;
        self.wait_until_settled()
    }

    fn wait_until_settled(&self) -> Result<()> {
        self.testbed.lab.wait_until_settled(self.setup.networks, &self.drained, TIMEOUT)
    }
}

/// Runs a command of `asterctl` that changes something. It gives up before the laboratory would kill it.
pub(super) fn request(lab: &Lab, command: &str) -> Result<()> {
    lab.ctl(&format!("{command} --wait-timeout {}s", TIMEOUT.as_secs() - 10)).map(drop)
}
