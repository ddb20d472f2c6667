//! `asterctl topology`

use anyhow::Result;
use asterism_api::v1;
use asterism_model::Name;
use clap::Args;

use crate::{
    args::ConsistencyArgs,
    context::Context,
    exit::usage,
    output::{self, DrawingFormat, Format, dot, svg},
    view::{index_of, topology::TopologyView},
};

/// Show centers with the reasons for their election, and the state of all links.
///
/// A mesh is listed by pool, with the pairs that have no direct path. JSON and YAML have all links.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl topology
  asterctl topology blue
  asterctl topology blue -o svg > blue.svg
  asterctl topology blue -o dot | dot -Tpdf > blue.pdf
  asterctl topology -o json | jq '.items[] | {network, root}'")]
pub struct ShowTopology {
    /// Show only this network
    #[arg(value_name = "NETWORK")]
    network: Option<Name>,

    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = DrawingFormat::Tree)]
    output: DrawingFormat,

    #[command(flatten)]
    consistency: ConsistencyArgs,
}

impl ShowTopology {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::GetTopologyRequest {
            consistency: self.consistency.to_proto(),
            network: self.network.as_ref().map(Name::to_string),
        };
        let answer = context.client.call(request).await?;
        let index = index_of(answer.mark);
        output::data(&self.render(index, answer.topologies)?)
    }

    fn render(&self, index: u64, topologies: Vec<v1::Topology>) -> Result<String> {
        match self.output {
            DrawingFormat::Tree if topologies.is_empty() => {
                output::notice("there are no networks");
                Ok(String::new())
            }
            DrawingFormat::Tree => self.document(Format::Table, index, topologies),
            DrawingFormat::Json => self.document(Format::Json, index, topologies),
            DrawingFormat::Yaml => self.document(Format::Yaml, index, topologies),
            DrawingFormat::Dot => Ok(dot::render(one_drawing(&topologies)?)),
            DrawingFormat::Svg => Ok(svg::render(one_drawing(&topologies)?)),
        }
    }

    /// A single topology if a network was named, else a list.
    fn document(&self, format: Format, index: u64, topologies: Vec<v1::Topology>) -> Result<String> {
        let views: Vec<TopologyView> = topologies.into_iter().map(TopologyView::from).collect();
        match (&self.network, &views[..]) {
            (Some(_), [view]) => output::item(format, Some(index), view),
            _ => output::series(format, index, &views),
        }
    }
}

/// Selects the topology to draw. A drawing shows exactly one network.
fn one_drawing(topologies: &[v1::Topology]) -> Result<&v1::Topology> {
    match topologies {
        [topology] => Ok(topology),
        [] => Err(usage("there is no network to draw: create one first")),
        several => {
            let names: Vec<&str> = several.iter().map(|topology| topology.network.as_str()).collect();
            Err(usage(format!("a drawing shows one network; choose one of: {}", names.join(", "))))
        }
    }
}
