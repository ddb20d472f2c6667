//! `asterctl trace`

use std::collections::BTreeSet;

use anyhow::Result;
use asterism_api::{Class, Failure, v1};
use asterism_model::HostRef;
use clap::Args;

use crate::{
    context::Context,
    exit::{Problem, usage},
    output::{self, Format, OutputArgs},
    trace::Path,
    view::{
        View as _, index_of,
        trace::{EndView, TraceView, vlan_mismatch},
        verification::ProblemView,
    },
};

/// Show the path between two VMs or hosts, and what blocks it.
///
/// Exit code 0: no problem found. 4: no such VM is on a private network. 8: a tunnel on the path is still
/// coming up. 9: there is a problem on the path, or the two have no network in common.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl trace web db
  asterctl trace 0a:00:00:00:00:01 p2/c
  asterctl trace web db -o json | jq '.items[].problems'")]
pub struct Trace {
    /// VM name or uuid, MAC address, interface uuid or port; or POOL/HOST
    #[arg(value_name = "FROM")]
    from: String,

    /// Destination, in the same forms as FROM
    #[arg(value_name = "TO")]
    to: String,

    #[command(flatten)]
    output: OutputArgs,
}

/// The source or destination of a trace.
enum End {
    /// The interfaces of one VM; never empty.
    Vm(Vec<v1::VmInterface>),
    Host(String),
}

impl Trace {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let from = find(context, &self.from).await?;
        let to = find(context, &self.to).await?;
        let (index, topologies) = common_topologies(context, &from, &to).await?;
        let mut traces = Vec::new();
        for topology in &topologies {
            let pairs = pairs(topology, &from, &to);
            if !pairs.is_empty() {
                let request = v1::VerifyRequest { network: Some(topology.network.clone()) };
                let found = context.client.call(request).await?.problems;
                traces.extend(pairs.into_iter().map(|pair| trace(topology, &found, pair)));
            }
        }
        if traces.is_empty() {
            let (from, to) = (from.describe(&self.from), to.describe(&self.to));
            return Err(Problem::NotWell(format!("no network connects {from} and {to}")).into());
        }
        output::data(&match self.output.output {
            Format::Table => traces.iter().map(TraceView::text).collect::<Vec<_>>().join("\n"),
            format @ (Format::Json | Format::Yaml) => output::list(format, index, &traces)?,
        })?;
        verdict(&traces)
    }
}

async fn find(context: &mut Context, what: &str) -> Result<End> {
    let request = v1::ListVmsRequest { find: Some(what.to_owned()), ..Default::default() };
    let answer = context.client.call(request).await?;
    let id = |it: &v1::VmInterface| {
        // Only some software writes the id of the VM.
        let ids = [&it.vm, &it.mac, &it.host];
        ids.into_iter().find(|id| !id.is_empty()).cloned().unwrap_or_default()
    };
    let vms: BTreeSet<String> = answer.interfaces.iter().map(id).collect();
    if vms.len() > 1 {
        let vms: Vec<String> = vms.into_iter().collect();
        return Err(usage(format!("`{what}` names several VMs: give one of {}", vms.join(", "))));
    }
    if !answer.interfaces.is_empty() {
        return Ok(End::Vm(answer.interfaces));
    }
    if let Ok(host) = what.parse::<HostRef>() {
        let request = v1::ListHostsRequest { host: Some(host.to_string()), ..Default::default() };
        context.client.call(request).await?;
        return Ok(End::Host(host.to_string()));
    }
    let unseen = match answer.silent_hosts.as_slice() {
        [] => "if it is running, its interface is not attached to one".to_owned(),
        hosts => format!("no answer from {}, whose VMs are not known", hosts.join(", ")),
    };
    Err(Failure::local(Class::NotFound, format!("no VM `{what}` is on a private network: {unseen}")).into())
}

/// The log index, and the topologies of the networks that may connect both ends.
async fn common_topologies(context: &mut Context, from: &End, to: &End) -> Result<(u64, Vec<v1::Topology>)> {
    let networks = match (from.networks(), to.networks()) {
        (Some(from), Some(to)) => from.intersection(&to).cloned().map(Some).collect(),
        (Some(networks), None) | (None, Some(networks)) => networks.into_iter().map(Some).collect(),
        (None, None) => vec![None],
    };
    let (mut index, mut topologies) = (0, Vec::new());
    for network in networks {
        let answer = context.client.call(v1::GetTopologyRequest { network, ..Default::default() }).await?;
        index = index_of(answer.mark);
        topologies.extend(answer.topologies);
    }
    Ok((index, topologies))
}

/// All pairs of a source and a destination interface on this network.
fn pairs(topology: &v1::Topology, from: &End, to: &End) -> Vec<(EndView, EndView)> {
    let to = to.on(topology);
    let from = from.on(topology).into_iter();
    from.flat_map(|from| to.iter().map(move |to| (from.clone(), to.clone()))).collect()
}

fn trace(topology: &v1::Topology, found: &[v1::Problem], (from, to): (EndView, EndView)) -> TraceView {
    let path = Path::between(topology, &from.host, &to.host);
    let here = found.iter().filter(|problem| path.has(problem));
    let mut problems: Vec<ProblemView> = here.cloned().map(ProblemView::from).collect();
    if matches!(path, Path::Broken(_)) && problems.is_empty() {
        let text = format!("no tunnels that are up connect {} and {}", from.host, to.host);
        problems.push(ProblemView::broken(text, ""));
    }
    problems.splice(0..0, vlan_mismatch(&from, &to));
    let path = match path {
        Path::Whole(hosts) => hosts.into_iter().map(str::to_owned).collect(),
        Path::Broken(_) => Vec::new(),
    };
    TraceView { network: topology.network.clone(), from, to, path, problems, mtu: topology.mtu }
}

fn verdict(traces: &[TraceView]) -> Result<()> {
    let problems: Vec<&ProblemView> = traces.iter().flat_map(|trace| &trace.problems).collect();
    let Some(first) = problems.first() else { return Ok(()) };
    if problems.iter().all(|problem| problem.is_coming_up()) {
        return Err(Problem::NotReached(first.text.clone()).into());
    }
    Err(Problem::NotWell(first.text.clone()).into())
}

impl End {
    /// The networks of a VM; `None` for a host, which may be in any network.
    fn networks(&self) -> Option<BTreeSet<String>> {
        match self {
            Self::Vm(interfaces) => Some(interfaces.iter().map(|it| it.network.clone()).collect()),
            Self::Host(_) => None,
        }
    }

    fn on(&self, topology: &v1::Topology) -> Vec<EndView> {
        match self {
            Self::Vm(interfaces) => {
                let here = interfaces.iter().filter(|interface| interface.network == topology.network);
                here.map(EndView::from).collect()
            }
            Self::Host(host) => {
                let mut members = topology.stars.iter().flat_map(|star| &star.members);
                members.any(|member| member.host == *host).then(|| EndView::host(host)).into_iter().collect()
            }
        }
    }

    /// `web (on blue, green)`
    fn describe(&self, name: &str) -> String {
        self.networks().map_or_else(
            || name.to_owned(),
            |networks| format!("{name} (on {})", networks.into_iter().collect::<Vec<_>>().join(", ")),
        )
    }
}
