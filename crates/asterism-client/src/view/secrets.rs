//! The views of the cluster keys. They contain only key ids.

use std::collections::BTreeMap;

use asterism_api::{Client, Failure, v1};
use schemars::JsonSchema;
use serde::Serialize;

use super::View;
use crate::output::table::{NONE, table};

generated!("secrets");

#[derive(Debug, Serialize, JsonSchema)]
pub struct SecretsView {
    pub keys: Vec<KeyView>,
}

#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct KeyView {
    pub id: String,
    /// Whether new secrets are encrypted with this key. Before the first rotation, that is the leader's
    /// oldest key.
    pub is_current: bool,
    /// The number of secrets encrypted with this key.
    pub secrets: u32,
    /// The controllers that have the key.
    pub nodes: Vec<u64>,
    /// The controllers that lack the key or are unreachable.
    pub missing_on: Vec<u64>,
}

impl From<v1::ClusterStatus> for SecretsView {
    fn from(status: v1::ClusterStatus) -> Self {
        let v1::Secrets { key_id, sealed } = status.secrets.unwrap_or_default();
        let known = status
            .controllers
            .iter()
            .map(|it| (it.node, it.reachable().map_or(&[][..], |own| &own.secrets_keys)));
        let known: BTreeMap<u64, &[String]> = known.collect();
        let of_leader = status.leader.and_then(|leader| known.get(&leader)?.first());
        let current = key_id.as_ref().or(of_leader);
        let mut ids: Vec<&String> = Vec::new();
        for id in known.values().copied().flatten().chain(sealed.keys()).chain(current) {
            if !ids.contains(&id) {
                ids.push(id);
            }
        }
        let keys = ids.into_iter().map(|id| {
            let has = |node: &u64| known.get(node).is_some_and(|keys| keys.contains(id));
            let (nodes, missing_on) = known.keys().copied().partition(has);
            KeyView {
                id: id.clone(),
                is_current: current == Some(id),
                secrets: sealed.get(id).copied().unwrap_or_default(),
                nodes,
                missing_on,
            }
        });
        Self { keys: keys.collect() }
    }
}

fn list(nodes: &[u64]) -> String {
    let nodes: Vec<String> = nodes.iter().map(u64::to_string).collect();
    if nodes.is_empty() { NONE.to_owned() } else { nodes.join(", ") }
}

impl View for SecretsView {
    const KIND: &'static str = "Secrets";

    fn text(&self) -> String {
        if self.keys.is_empty() {
            return "No controller has a cluster key, and no secret is stored.\n".to_owned();
        }
        let rows = self.keys.iter().map(|key| {
            let current = if key.is_current { "yes" } else { "no" };
            vec![
                key.id.clone(),
                current.to_owned(),
                key.secrets.to_string(),
                list(&key.nodes),
                list(&key.missing_on),
            ]
        });
        table(&["KEY", "CURRENT", "SECRETS", "ON CONTROLLERS", "MISSING ON"], &rows.collect::<Vec<_>>())
    }
}

impl RotatedView {
    /// Encrypts all secrets with the newest key. `show` gets the numbers of finished and remaining ones.
    pub async fn rotate(client: &mut Client, show: impl Fn(u32, u32)) -> Result<Self, Failure> {
        let mut resealed = 0;
        loop {
            let answer = client.call(v1::RotateSecretsRequest {}).await?;
            resealed += answer.resealed;
            if answer.left == 0 {
                return Ok(Self { resealed, ..answer.into() });
            }
            show(resealed, answer.left);
        }
    }
}

impl View for RotatedView {
    const KIND: &'static str = "SecretsRotated";

    fn text(&self) -> String {
        let mut text = format!(
            "secrets are encrypted with key {}; {} were encrypted again\n",
            self.key_id, self.resealed
        );
        for lost in &self.lost {
            text.push_str(&format!("{lost}\n"));
        }
        text
    }
}
