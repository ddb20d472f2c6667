//! The options of a run. They are saved in its directory for replay.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Breakage, nemesis};

/// Options of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options {
    pub seed: u64,
    /// Seconds of fault injection. Setup, recovery and checks take about 30 more.
    pub duration_s: u64,
    /// The faults to inject; `None` for all that this machine supports.
    pub faults: Option<Vec<String>>,
    /// Positions in the plan to keep; `None` for all.
    pub only: Option<Vec<usize>>,
    /// Number of controllers.
    pub nodes: u8,
    pub pools: u8,
    /// Number of pools with a simulated XAPI.
    pub xapi_pools: u8,
    /// Number of hosts per pool.
    pub hosts: u8,
    /// A deliberate bug in the harness.
    pub broken: Option<Breakage>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            seed: 1,
            duration_s: 60,
            faults: None,
            only: None,
            nodes: 3,
            pools: 2,
            xapi_pools: 1,
            hosts: 3,
            broken: None,
        }
    }
}

impl Options {
    /// # Errors
    /// Names the invalid option and its valid values.
    pub fn check(&self) -> Result<(), String> {
        let ranges = [
            ("duration", self.duration_s, 1, 3600),
            ("nodes", self.nodes.into(), 1, 7),
            ("pools", self.pools.into(), 1, 20),
            ("xapi-pools", self.xapi_pools.into(), 0, self.pools.into()),
            ("hosts", self.hosts.into(), 1, 16),
        ];
        if let Some((name, value, least, most)) =
            ranges.into_iter().find(|(_, value, least, most)| value < least || value > most)
        {
            return Err(format!("--{name} {value}: expected {least} to {most}"));
        }
        self.faults.iter().flatten().try_for_each(|name| nemesis::find(name).map(drop))
    }
}

impl fmt::Display for Options {
    /// Formats the command that repeats the run.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, duration_s, nodes, pools, xapi_pools, hosts, .. } = self;
        write!(
            f,
            "asterism-chaos run --seed {seed} --duration {duration_s} --nodes {nodes} --pools {pools} \
             --xapi-pools {xapi_pools} --hosts {hosts}"
        )?;
        match self.faults.as_deref() {
            Some([]) => write!(f, " --faults none")?,
            Some(faults) => write!(f, " --faults {}", faults.join(","))?,
            None => {}
        }
        if let Some(only) = &self.only {
            let places: Vec<String> = only.iter().map(ToString::to_string).collect();
            write!(f, " --only {}", places.join(","))?;
        }
        match self.broken {
            Some(broken) => write!(f, " --break {broken}"),
            None => Ok(()),
        }
    }
}
