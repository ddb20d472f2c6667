//! `asterismd init` and `asterismd join`: from new machines to a cluster (ADR 43).
//!
//! Each returns the prepared [`Site`], and the work that remains once the controller runs.

mod origin;
mod site;

use std::{path::Path, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use asterism_api::{
    Client, ClientConfig, Security,
    client::ATTEMPT_TIMEOUT,
    v1::{self, change_members_request::Change},
};
use asterism_client::join::{self, FIRST_ADMIN, Payload};
use asterism_model::{AccessRole, HostPort, NodeId};
use asterism_pki::{Subject, token::Invitee};
use tokio::time::{sleep, timeout};

use crate::{base::clock::Clock, controller::members::MAX_VOTERS};
pub use origin::Origin;
pub use site::{PACKAGED_CONFIG, Site};

/// The limit for each step that needs the cluster.
const TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Sets up the first controller. It stores the keys of the CAs and of the admin only in the encrypted
/// payload of the admin's token.
pub fn init(
    config: &Path,
    mut origin: Origin,
    addresses: Vec<HostPort>,
) -> Result<(Site, impl Future<Output = Result<String>> + use<>)> {
    ensure!((1..=MAX_VOTERS).contains(&addresses.len()), "ADDRESS: expected 1 to {MAX_VOTERS} controllers");
    for (place, address) in addresses.iter().enumerate() {
        let is_new = !addresses[..place].iter().any(|earlier| earlier.is_same(address));
        ensure!(is_new, "ADDRESS: {address} is given twice; expected one for each controller");
    }
    let (site, now) = (Site::prepare(config, addresses[0].clone())?, Clock::start().seconds());
    let Origin { authority, all, first_node, .. } = &mut origin;
    let admin = Subject::Caller { name: FIRST_ADMIN.parse()?, role: AccessRole::Admin };
    all.add(FIRST_ADMIN, authority.issue(&admin, now, authority.days_left(now))?);
    let mut nodes = Vec::new();
    for (node, address) in (*first_node..=u64::MAX).zip(&addresses) {
        let payload = all.for_node(authority, NodeId(node), address, now)?;
        // The admin needs them to renew or revoke a node's certificate.
        all.files.extend(payload.files.clone());
        nodes.push((address.to_string(), payload));
    }
    let unfinished = format!("the cluster is not set up. {}. The cause", site.how_to_start_over());
    site.install(&nodes[0].1).context(unfinished.clone())?;
    Ok((site, async move { create_cluster(&origin, &nodes).await.context(unfinished) }))
}

async fn create_cluster(origin: &Origin, nodes: &[(String, Payload)]) -> Result<String> {
    let Origin { id, authority, all, first_node, backup, advice } = origin;
    let endpoints: Vec<String> = nodes.iter().map(|(address, _)| address.clone()).collect();
    let mut client = client(all, FIRST_ADMIN, &endpoints[0])?;
    let (cluster_id, members) = (id.to_string(), [(*first_node, endpoints[0].clone())].into());
    client.call(v1::InitClusterRequest { cluster_id, name: String::new(), members }).await?;
    if let Some(backup) = backup {
        client.call(backup.clone()).await?;
    }
    let mut text = format!(
        "Controller {first_node} of cluster {} runs. Each token is secret, and works once.\n\
        To keep one out of the shell's history, leave it out: the command then asks for it.\n",
        all.cluster
    );
    for (node, (address, payload)) in (*first_node..=u64::MAX).zip(nodes).skip(1) {
        let change = Change::Add(v1::AddMember { node, address: address.clone(), as_learner: false });
        client.call(v1::ChangeMembersRequest { change: Some(change), force: false }).await?;
        let invitee = Invitee::Node { address: address.clone() };
        let command = join::issue(&mut client, authority, endpoints[..1].to_vec(), invitee, payload).await?;
        text += &format!("\nOn {address}, within an hour:\n  {command}\n");
    }
    let invitee = Invitee::Admin { cluster: all.cluster.to_string() };
    let command = join::issue(&mut client, authority, endpoints, invitee, all).await?;
    Ok(format!("{text}\nOn your own machine, within a day:\n  {command}\n\n{advice}"))
}

/// Sets up a further controller.
pub fn join(
    config: &Path,
    token: Option<&str>,
) -> Result<(Site, impl Future<Output = Result<String>> + use<>)> {
    let token = join::read_token(token).map_err(anyhow::Error::msg)?;
    let Invitee::Node { address } = token.invitee.clone() else {
        bail!("this token is for a person; use it with `asterctl context join`, on your own machine");
    };
    let site = Site::prepare(config, address.parse()?)?;
    let payload = join::redeem(&token, TIMEOUT)?;
    site.install(&payload)?;
    Ok((site, async move {
        timeout(TIMEOUT, become_member(&payload, &address)).await.ok().with_context(|| format!(
            "the controller runs, but has not joined yet; check its clock, and that the others reach {address}, and see `asterctl controller list`"
        ))?
    }))
}

async fn become_member(payload: &Payload, address: &str) -> Result<String> {
    let node = payload.node.map_or(0, |node| node.0);
    let mut client = client(payload, &format!("node{node}"), address)?;
    loop {
        let status = client.call(v1::GetClusterStatusRequest::default()).await?;
        let is_listed = status.controllers.iter().any(|it| it.node == node && !it.address.is_empty());
        if is_listed && status.cluster_id.is_some() && status.invited.iter().all(|it| it.node != node) {
            return Ok(format!("Controller {node} has joined cluster {}.\n", payload.cluster));
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn client(payload: &Payload, holder: &str, address: &str) -> Result<Client> {
    let [ca_pem, cert_pem, key_pem] = ["ca.pem".into(), format!("{holder}.pem"), format!("{holder}.key")]
        .map(|name| payload.files.get(&name).cloned().unwrap_or_default().into());
    let (endpoints, security) = (vec![address.into()], Security::MutualTls { ca_pem, cert_pem, key_pem });
    Ok(Client::new(ClientConfig { endpoints, security, timeout: TIMEOUT, attempt_timeout: ATTEMPT_TIMEOUT })?)
}
