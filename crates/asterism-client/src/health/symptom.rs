//! A problem as all commands, the page, the plugin and the alarms show it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use asterism_api::v1;
use asterism_model::trunk::and_others;
use schemars::JsonSchema;
use serde::{Serialize, Serializer};

use super::{Check, Harm, Kind, Object, Severity};
use crate::{
    output::table::first_names,
    view::{time, time_short},
};

/// The most VMs that a text names.
const NAMED_VMS: usize = 20;

/// A problem or note that a check found.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
pub struct Symptom {
    pub severity: Severity,
    pub check: Check,
    /// The affected object: `replica 3`, `host p1/a`.
    #[schemars(with = "String")]
    pub about: About,
    pub what: String,
    /// The kind of problem, such as `controller_down`. Unlike `what`, it stays the same while the problem
    /// lasts.
    #[schemars(with = "String")]
    pub alarm: Kind,
    /// What to do; empty if no action is needed.
    pub remedy: String,
    /// The names of the networks, if it is about several that share tunnels.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub networks: Vec<String>,
    /// The id of its alarm in events, and for a silence.
    pub id: String,
    pub object: Object,
    /// The VMs that lose traffic or isolation, or whose own port has the problem.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub vms: BTreeSet<Vm>,
    /// The VMs that the next failure would harm.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub vms_at_risk: BTreeSet<Vm>,
    /// What follows from it, by kind.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Effect>")]
    pub effects: BTreeMap<Kind, Effect>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silence: Option<Silence>,
    #[serde(skip)]
    pub place: Place,
    /// The id of the symptom that it follows from.
    #[serde(skip)]
    pub(super) cause: Option<String>,
    /// Whether its controller can't take part, now or very soon.
    #[serde(skip)]
    pub(super) stops_controller: bool,
}

/// The object of a symptom, for people.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct About {
    object: Object,
    /// The number of further networks in the same tunnels.
    pub(super) sharers: usize,
}

/// One interface of a VM.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[schemars(rename = "SymptomVm")]
pub struct Vm {
    pub name: String,
    pub network: String,
    pub host: String,
    pub port: String,
    #[serde(skip)]
    pub key: u32,
}

/// The problems of one kind that follow from a symptom.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[schemars(rename = "SymptomEffect")]
pub struct Effect {
    pub count: usize,
    /// The text of the worst one.
    pub example: String,
    /// The alarms that they would be without their cause.
    #[serde(skip)]
    pub ids: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[schemars(rename = "SymptomSilence")]
pub struct Silence {
    pub until: String,
    pub reason: String,
}

/// Where a problem is, by name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Place {
    pub network: Option<String>,
    pub host: Option<String>,
    pub peer: Option<String>,
    pub pools: Vec<String>,
}

impl Symptom {
    pub fn new(kind: Kind, object: Object, harm: Harm, what: impl Into<String>) -> Self {
        let mut place = Place::default();
        if let Object::Host(host) = &object {
            place.host = Some(host.clone());
        } else if let Object::Pool(pool) = &object {
            place.pools.push(pool.clone());
        }
        Self {
            severity: harm.severity(),
            check: kind.check(),
            about: About { object: object.clone(), sharers: 0 },
            what: what.into(),
            alarm: kind,
            remedy: String::new(),
            networks: Vec::new(),
            id: object.alarm_id(kind),
            object,
            vms: BTreeSet::new(),
            vms_at_risk: BTreeSet::new(),
            effects: BTreeMap::new(),
            silence: None,
            place,
            cause: None,
            stops_controller: false,
        }
    }

    /// It is not known yet whether the object has this problem.
    pub(super) fn undecided(kind: Kind, object: Object, why: impl Into<String>) -> Self {
        Self { severity: Severity::Unknown, ..Self::new(kind, object, Harm::None, why) }
    }

    /// A whole check has no result.
    pub(super) fn unchecked(check: Check, why: impl Into<String>) -> Self {
        Self { check, ..Self::undecided(Kind::Unknown, Object::All(check), why) }
    }

    pub(super) fn remedy(self, remedy: impl Into<String>) -> Self {
        Self { remedy: remedy.into(), ..self }
    }

    /// A symptom also stands for its effects, and an unreachable pool for its networks.
    pub(crate) fn concerns(&self, check: Check) -> bool {
        self.check == check
            || self.effects.keys().any(|kind| kind.check() == check)
            || (check == Check::Disk && self.alarm == Kind::DiskHangs)
            || (check == Check::Networks && self.alarm == Kind::PoolUnreachable)
    }

    /// The lines that `doctor` prints below it.
    pub(crate) fn details(&self) -> Vec<String> {
        let vms = [("affected VMs", &self.vms), ("VMs at risk", &self.vms_at_risk)];
        let vms = vms.into_iter().filter(|(_, vms)| !vms.is_empty());
        let vms = vms.map(|(label, vms)| format!("{label}: {}", Vm::names([vms])));
        let effects = self.effects.values().map(|effect| format!("also: {effect}"));
        let silence =
            self.silence.iter().map(|it| format!("silenced until {}: {}", time_short(&it.until), it.reason));
        vms.chain(effects).chain(silence).collect()
    }
}

impl Vm {
    /// Such as `web (blue), db (red) and 7 more`, one group after the other.
    pub fn names<'a>(groups: impl IntoIterator<Item = &'a BTreeSet<Self>>) -> String {
        let mut names =
            Vec::from_iter(groups.into_iter().flatten().map(|vm| format!("{} ({})", vm.name, vm.network)));
        names.dedup();
        first_names(&names, NAMED_VMS)
    }
}

impl From<&v1::AffectedVm> for Vm {
    fn from(vm: &v1::AffectedVm) -> Self {
        let v1::AffectedVm { name, network, host, port, key } = vm.clone();
        Self { name, network, host, port, key }
    }
}

impl From<&v1::AlarmSilence> for Silence {
    fn from(silence: &v1::AlarmSilence) -> Self {
        Self { until: time(silence.until_ms), reason: silence.reason.clone() }
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.count {
            ..=1 => f.write_str(&self.example),
            count => write!(f, "{} (and {} more)", self.example, count - 1),
        }
    }
}

impl fmt::Display for About {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&and_others(&self.object.to_string(), self.sharers))
    }
}

/// Scripts select a controller's problems by `replica N`.
impl Serialize for About {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if let Object::Controller(node) = self.object {
            return serializer.collect_str(&format_args!("replica {node}"));
        }
        serializer.collect_str(self)
    }
}
