//! `asterism-lab site`: places the nodes of a running laboratory at sites, and changes the links between
//! these.

use anyhow::Result;
use asterism_lab::{Lab, LinkQuality, Links};
use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};

use super::remote::Link;

pub(super) const EXAMPLES: &str = "\
Examples:
  asterism-lab site move 2 p2 c2                      everything else stays at site 1
  asterism-lab site move 3 c3
  asterism-lab site set --round-trip-ms 300 --jitter-ms 20 --loss-percent 1
  asterism-lab site set 1 2 --link transport --round-trip-ms 80 --rate-mbit 10
  asterism-lab site cut 2                             cut a site off
  asterism-lab site cut 1 3 --link management         both still reach site 2
  asterism-lab site restore";

#[derive(Debug, Subcommand, Serialize, Deserialize)]
pub(crate) enum SiteCommand {
    /// Move nodes to a new or existing site
    Move {
        /// 1 to 9
        site: u8,
        /// Pools (p2), hosts (p2/h1), controllers (c2) or `operator`
        #[arg(required = true)]
        nodes: Vec<String>,
    },
    /// Set the quality of links; without options, that of a LAN
    Set {
        #[command(flatten)]
        links: Selection,
        /// Each direction takes half of it
        #[arg(long, default_value_t = 0)]
        round_trip_ms: u16,
        /// The round trip is up to this much shorter or longer
        #[arg(long, default_value_t = 0)]
        jitter_ms: u16,
        /// Of the frames in each direction
        #[arg(long, default_value_t = 0)]
        loss_percent: u8,
        /// In each direction, with a queue of 250 ms; `--link both` shares them (0: unlimited)
        #[arg(long, default_value_t = 0)]
        rate_mbit: u16,
    },
    /// Drop all frames on links
    Cut(Selection),
    /// End a cut; the links keep their quality
    Restore(Selection),
}

#[derive(Debug, Args, Serialize, Deserialize)]
pub(crate) struct Selection {
    /// Only the links of this site
    site: Option<u8>,
    /// Only those to this site
    other: Option<u8>,
    /// The network that the links carry: transport, management or both
    #[arg(long, value_enum, default_value = "both", hide_possible_values = true)]
    link: Link,
}

impl SiteCommand {
    pub(super) fn run(self, lab: &mut Lab) -> Result<String> {
        match self {
            Self::Move { site, nodes } => lab.move_to_site(site, &nodes)?,
            Self::Set { links, round_trip_ms, jitter_ms, loss_percent, rate_mbit } => {
                let quality = LinkQuality { round_trip_ms, jitter_ms, loss_percent, rate_mbit };
                lab.set_links(links.into(), quality)?;
            }
            Self::Cut(links) => lab.cut_links(links.into())?,
            Self::Restore(links) => lab.restore_links(links.into())?,
        }
        Ok(lab.describe_sites().join("\n"))
    }
}

impl From<Selection> for Links {
    fn from(Selection { site, other, link }: Selection) -> Self {
        let links = match (site, other) {
            (Some(site), Some(other)) => Self::between(site, other),
            (Some(site), None) => Self::of(site),
            (None, _) => Self::ALL,
        };
        if let [underlay] = link.underlays() { links.only(*underlay) } else { links }
    }
}
