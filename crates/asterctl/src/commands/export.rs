//! `asterctl export`

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result};
use asterism_api::v1;
use asterism_file::{Existing, Readers};
use asterism_model::{Standing, config::Configuration};
use clap::{Args, ValueEnum};

use crate::{
    args::ConsistencyArgs,
    context::Context,
    exit::usage,
    files::MAX_BYTES,
    output::{self, document::Document},
};

/// Write the configuration of pools, hosts, networks and settings for `asterctl apply`.
///
/// The output has no elected roles, no status and no secrets. Its section `identity` records allocated ids,
/// with which a new cluster can take over the hosts and their running VMs.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl export > cluster.yaml
  asterctl export --dir cluster/
  asterctl export --only identity --dir cluster/ --overwrite
  asterctl export --only pools,networks -o json")]
pub struct Export {
    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = Format::Yaml)]
    output: Format,

    /// Sections to write [default: all]
    #[arg(long, value_name = "SECTION", value_enum, value_delimiter = ',')]
    only: Vec<Section>,

    /// Write one file per section into this directory, instead of stdout
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,

    /// Replace existing files in --dir; their comments and password references are lost
    #[arg(long, requires = "dir")]
    overwrite: bool,

    #[command(flatten)]
    consistency: ConsistencyArgs,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Format {
    Yaml,
    Json,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Section {
    Settings,
    Pools,
    Hosts,
    Networks,
    Identity,
}

impl Export {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request =
            v1::ExportConfigurationRequest { consistency: self.consistency.to_proto(), is_explicit: true };
        let mut all: Configuration = serde_json::from_str(&context.client.call(request).await?.json)
            .context("the configuration can't be read; use the asterctl of the cluster's version")?;
        // The hosts of an XCP-ng pool come and go by themselves. Only a drain is an operator's decision.
        all.hosts.retain(|host| host.ovsdb.is_some() || host.standing == Some(Standing::Drained));
        let sections = if self.only.is_empty() { Section::value_variants() } else { &self.only };
        let bytes = match &self.dir {
            Some(dir) if dir != asterism_file::STDOUT => self.write_files(dir, &all, sections)?,
            Some(_) | None => {
                let text = self.render(&all, sections)?;
                output::data(&text)?;
                text.len()
            }
        };
        if bytes > MAX_BYTES {
            output::warnings(&[format!(
                "the export is larger than the {} MiB that `asterctl apply` reads at once; apply its \
                 networks in several runs, without --prune",
                MAX_BYTES >> 20
            )]);
        }
        Ok(())
    }

    /// Returns the size of all files in bytes.
    fn write_files(&self, dir: &Path, all: &Configuration, sections: &[Section]) -> Result<usize> {
        let path = |section: &Section| dir.join(format!("{section:?}.{:?}", self.output).to_lowercase());
        if let Some(existing) = sections.iter().map(path).find(|path| !self.overwrite && path.exists()) {
            return Err(usage(format!("{} exists; use --overwrite to replace it", existing.display())));
        }
        fs::create_dir_all(dir).with_context(|| format!("creating {}", dir.display()))?;
        for path in sections.iter().map(path) {
            asterism_file::check(&path, Existing::Replace)
                .with_context(|| format!("writing {}", path.display()))?;
        }
        let mut bytes = 0;
        for section in sections {
            let (path, text) = (path(section), self.render(all, &[*section])?);
            bytes += text.len();
            output::file(&path, text.as_bytes(), Readers::All, Existing::Replace)?;
            output::notice(&format!("wrote {}", path.display()));
        }
        Ok(bytes)
    }

    fn render(&self, all: &Configuration, sections: &[Section]) -> Result<String> {
        let mut part = Configuration::default();
        for section in sections {
            match section {
                Section::Settings => part.settings = all.settings,
                Section::Pools => part.pools.clone_from(&all.pools),
                Section::Hosts => part.hosts.clone_from(&all.hosts),
                Section::Networks => part.networks.clone_from(&all.networks),
                Section::Identity => part.identity.clone_from(&all.identity),
            }
        }
        let document = Document::one("Configuration", None, &part);
        match self.output {
            Format::Yaml => document.to_yaml(),
            Format::Json => document.to_json(),
        }
    }
}
