//! Reads pools, hosts, networks, VMs and settings.

use asterism_api::{Client, v1};
use asterism_client::{
    output::svg,
    view::{
        host::HostView, network::NetworkView, pool::PoolView, settings::SettingsView, topology::TopologyView,
        vif_map::VifMapView, vm::VmView,
    },
};

use super::{configuration::version, only};
use crate::{
    conditions::Tagged,
    parameters::{
        Consistency, Find, HostFilter, HostPath, NetworkFilter, NetworkPath, PoolFilter, PoolPath,
        SourcePool, Vm,
    },
    problem::Result,
    resource::SettingsPath,
    response::{List, One, Svg},
};

pub async fn pools(mut client: Client, Consistency(consistency): Consistency) -> Result<List<PoolView>> {
    let answer = client.call(v1::ListPoolsRequest { consistency, pool: None }).await?;
    Ok(List::at(answer.mark, answer.pools))
}

pub async fn pool(
    mut client: Client,
    path: PoolPath,
    Consistency(consistency): Consistency,
) -> Result<Tagged<One<PoolView>>> {
    let version = version(&mut client, &path, consistency).await?;
    let answer = client.call(v1::ListPoolsRequest { consistency, pool: Some(path.0.to_string()) }).await?;
    Ok(Tagged(version, One::at(answer.mark, only(answer.pools)?)))
}

pub async fn hosts(
    mut client: Client,
    PoolFilter(pool): PoolFilter,
    Consistency(consistency): Consistency,
) -> Result<List<HostView>> {
    let answer = client.call(v1::ListHostsRequest { consistency, pool, host: None }).await?;
    Ok(List::at(answer.mark, answer.hosts))
}

pub async fn host(
    mut client: Client,
    path: HostPath,
    Consistency(consistency): Consistency,
) -> Result<Tagged<One<HostView>>> {
    let version = version(&mut client, &path, consistency).await?;
    let answer =
        client.call(v1::ListHostsRequest { consistency, pool: None, host: Some(path.0.to_string()) }).await?;
    Ok(Tagged(version, One::at(answer.mark, only(answer.hosts)?)))
}

pub async fn networks(
    mut client: Client,
    Consistency(consistency): Consistency,
) -> Result<List<NetworkView>> {
    let answer = client.call(v1::ListNetworksRequest { consistency, network: None }).await?;
    Ok(List::at(answer.mark, answer.networks))
}

pub async fn network(
    mut client: Client,
    path: NetworkPath,
    Consistency(consistency): Consistency,
) -> Result<Tagged<One<NetworkView>>> {
    let version = version(&mut client, &path, consistency).await?;
    let answer =
        client.call(v1::ListNetworksRequest { consistency, network: Some(path.0.to_string()) }).await?;
    Ok(Tagged(version, One::at(answer.mark, only(answer.networks)?)))
}

pub async fn settings(
    mut client: Client,
    Consistency(consistency): Consistency,
) -> Result<Tagged<One<SettingsView>>> {
    let version = version(&mut client, &SettingsPath, consistency).await?;
    let answer = client.call(v1::GetSettingsRequest { consistency }).await?;
    Ok(Tagged(version, One::at(answer.mark, only(answer.settings)?)))
}

pub async fn topologies(
    mut client: Client,
    Consistency(consistency): Consistency,
) -> Result<List<TopologyView>> {
    let answer = client.call(v1::GetTopologyRequest { consistency, network: None }).await?;
    Ok(List::at(answer.mark, answer.topologies))
}

pub async fn topology(
    mut client: Client,
    NetworkPath(name): NetworkPath,
    Consistency(consistency): Consistency,
) -> Result<One<TopologyView>> {
    let answer = client.call(v1::GetTopologyRequest { consistency, network: Some(name.to_string()) }).await?;
    Ok(One::at(answer.mark, only(answer.topologies)?))
}

pub async fn drawing(
    mut client: Client,
    NetworkPath(name): NetworkPath,
    Consistency(consistency): Consistency,
) -> Result<Svg> {
    let answer = client.call(v1::GetTopologyRequest { consistency, network: Some(name.to_string()) }).await?;
    Ok(Svg(svg::render(&only(answer.topologies)?)))
}

pub async fn vms(
    mut client: Client,
    NetworkFilter(network): NetworkFilter,
    HostFilter(host): HostFilter,
    Find(find): Find,
) -> Result<List<VmView>> {
    let answer = client.call(v1::ListVmsRequest { network, host, find, with_addresses: false }).await?;
    Ok(List::at(answer.mark, answer.interfaces))
}

pub async fn vif_map(
    mut client: Client,
    PoolPath(to): PoolPath,
    Vm(vm): Vm,
    SourcePool(from): SourcePool,
) -> Result<One<VifMapView>> {
    Ok(One::new(client.call(v1::MapVifsRequest { vm, to: to.to_string(), from }).await?))
}
