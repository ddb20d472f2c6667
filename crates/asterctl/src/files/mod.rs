//! The configuration files of `asterctl apply`, merged into one configuration.

mod extensions;
mod passwords;
mod position;
mod read;
#[cfg(test)]
mod tests;
mod yaml;

use std::{collections::BTreeMap, path::PathBuf};

use anyhow::Result;
use asterism_model::config::{
    Configuration, HostConfig, Identity, NetworkConfig, PoolConfig, Resource, SettingsConfig,
};
use asterism_model::pasted::Pasted;
use serde::Deserialize;

use self::{extensions::WithExtensions, read::Source};
pub use self::{passwords::default_variable, read::MAX_BYTES};
use crate::exit::usage;

/// One YAML document. A section may be null, as it is when all of its entries are commented out.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    #[serde(rename = "api")]
    _api: Option<Api>,
    #[serde(rename = "kind")]
    _kind: Option<Kind>,
    settings: Option<SettingsConfig>,
    pools: Option<Vec<PoolConfig>>,
    hosts: Option<Vec<HostConfig>>,
    networks: Option<Vec<NetworkConfig>>,
    identity: Option<Identity>,
}

#[derive(Deserialize)]
enum Api {
    #[serde(rename = "asterism/v1")]
    V1,
}

#[derive(Deserialize)]
enum Kind {
    Configuration,
}

/// Where a resource is defined.
struct Origin {
    source: usize,
    /// From the number of the document on: `0.networks.2`.
    path: String,
}

/// A configuration, and where its parts come from.
pub struct Files {
    pub configuration: Configuration,
    sources: Vec<Source>,
    /// What may have defined more resources, and is not there.
    gaps: Vec<String>,
    /// [`Resource::Cluster`] stands for the section `identity`.
    origins: BTreeMap<Resource, Origin>,
}

impl Files {
    /// Reads files, directories, and `-` for stdin.
    ///
    /// # Errors
    /// The input is unreadable, too large, malformed or empty, or defines a resource twice.
    pub fn read(paths: &[PathBuf]) -> Result<Self> {
        let (sources, gaps) = read::all(paths)?;
        let mut files =
            Self { configuration: Configuration::default(), sources, gaps, origins: BTreeMap::new() };
        for source in 0..files.sources.len() {
            let empty_keys = position::empty_keys(&files.sources[source])?;
            for (number, WithExtensions(document)) in
                yaml::parse(&files.sources[source])?.into_iter().enumerate()
            {
                files.add(source, number, document)?;
            }
            files.check_empty_keys(empty_keys)?;
        }
        if files.configuration.resources().next().is_none() {
            return Err(usage(
                "the input defines nothing; expected `settings`, `pools`, `hosts` or `networks`",
            ));
        }
        Ok(files)
    }

    /// # Errors
    /// A part of the input seems to be missing, so its resources must not be removed.
    pub fn require_all(&self) -> Result<()> {
        let Some(gap) = self.gaps.first() else { return Ok(()) };
        Err(usage(format!("{gap}, and --prune would remove what it should define; repair or remove it")))
    }

    /// `FILE:LINE:COLUMN` of a resource's field, or of the nearest enclosing value that is in the file.
    pub fn locate(&self, resource: &Resource, field: &str) -> Option<String> {
        self.origins.get(resource).map(|origin| self.position(origin, field))
    }

    /// The message with its likely cause, if pasting has changed the file that defines the resource.
    pub fn explain(&self, resource: &Resource, message: String) -> String {
        let source = self.origins.get(resource).map(|origin| self.sources[origin.source].text.as_str());
        Pasted::explain(message, source.unwrap_or_default())
    }

    /// A template leaves a key empty if its variable is not set. That must not remove anything, or select a
    /// default that is hard to take back.
    fn check_empty_keys(&mut self, empty_keys: Vec<(Vec<String>, String)>) -> Result<()> {
        for (path, at) in empty_keys {
            let (key, expected) = match Vec::from_iter(path.iter().map(String::as_str))[..] {
                [key @ ("pools" | "hosts" | "networks")] => {
                    self.gaps.push(format!("{at}: `{key}` has no value, not even `[]`"));
                    continue;
                }
                [key @ "identity"] => (key, "the section of `asterctl export`"),
                ["settings", key @ "mode"] => (key, "`active` or `read_only`"),
                ["pools", _, key @ "xapi"] => (key, "`addresses` and `trust`"),
                ["hosts", _, key @ "datapath"] => (key, "`system` or `netdev`"),
                ["hosts", _, "transports", _, key @ "outside"] => (key, "an IP address"),
                ["networks", _, key @ "gateway"] => (key, "`pool` and `bridge`"),
                ["networks", _, key @ "subnet"] => (key, "`prefix`"),
                ["networks", _, "subnet", key @ "range"] => (key, "FIRST-LAST"),
                ["networks", _, "subnet", key @ ("router" | "boot_server")]
                | ["networks", _, "interfaces", _, key @ "address"] => (key, "an IP address"),
                ["networks", _, "subnet", key @ ("dns" | "unrouted" | "reserved")] => (key, "a list"),
                ["networks", _, "subnet", key @ ("pins" | "routes")]
                | ["networks", _, key @ "interfaces"] => (key, "keys with values"),
                ["networks", _, "subnet", key @ ("domain" | "boot_file")] => (key, "a text"),
                ["networks", _, "interfaces", _, key @ "mac"] => (key, "a MAC address"),
                ["networks", _, key @ "firewall"] => (key, "`mode` and `default`, or `none`"),
                ["networks", _, "firewall", key @ ("groups" | "addresses")] => (key, "keys with values"),
                ["networks", _, "firewall", key @ ("rules" | "routers")]
                | ["networks", _, "firewall", "groups", key] => (key, "a list"),
                _ => continue,
            };
            return Err(usage(format!("{at}: `{key}` has no value; expected {expected}, or no such key")));
        }
        Ok(())
    }

    fn position(&self, origin: &Origin, field: &str) -> String {
        position::find(&self.sources[origin.source], &format!("{}.{field}", origin.path))
    }

    fn add(&mut self, source: usize, number: usize, document: Document) -> Result<()> {
        let origin = |path: &str| Origin { source, path: format!("{number}.{path}") };
        if let Some(settings) = document.settings {
            self.define(Resource::Settings, origin("settings"))?;
            self.configuration.settings = Some(settings);
        }
        for (index, pool) in document.pools.into_iter().flatten().enumerate() {
            self.define(Resource::Pool(pool.name.clone()), origin(&format!("pools.{index}")))?;
            self.configuration.pools.push(pool);
        }
        for (index, host) in document.hosts.into_iter().flatten().enumerate() {
            self.define(Resource::Host(host.name.clone()), origin(&format!("hosts.{index}")))?;
            self.configuration.hosts.push(host);
        }
        for (index, network) in document.networks.into_iter().flatten().enumerate() {
            self.define(Resource::Network(network.name.clone()), origin(&format!("networks.{index}")))?;
            self.configuration.networks.push(network);
        }
        if let Some(identity) = document.identity {
            self.define(Resource::Cluster, origin("identity"))?;
            self.configuration.identity = Some(identity);
        }
        Ok(())
    }

    fn define(&mut self, resource: Resource, origin: Origin) -> Result<()> {
        if let Some(first) = self.locate(&resource, "name") {
            let what = if resource == Resource::Cluster { "identity".into() } else { resource.to_string() };
            return Err(usage(format!(
                "{}: {what} is already defined at {first}",
                self.position(&origin, "name")
            )));
        }
        self.origins.insert(resource, origin);
        Ok(())
    }
}
