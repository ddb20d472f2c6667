//! The table of routes.

use asterism_client::view::{cluster::ClusterView, secrets::SecretsView, upgrade::UpgradeView};
use axum::http::Method;

use crate::{
    handlers::{actions, alarms, caller, cluster, configuration, diagnosis, events, inventory, members},
    parameters::{HostPath, NetworkPath, PoolPath},
    resource::SettingsPath,
    route::Route,
};

/// The doc comment is the operation's summary, and the name before the colon is its id. A route with a body
/// names the call that it leads to, so that the caller's role is checked before the body is parsed.
macro_rules! routes {
    ($(#[doc = $summary:literal] $id:ident: $method:ident $path:literal => $handler:expr $(, $call:ident)?;)*) => {
        pub fn all() -> Vec<Route> {
            vec![$(Route::new(Method::$method, $path, stringify!($id), $summary.trim(), [$(stringify!($call))?].first().copied(), $handler)),*]
        }
    };
}

routes! {
    /// List networks
    list_networks: GET "/v1/networks" => inventory::networks;
    /// Show a network with its status
    get_network: GET "/v1/networks/{network}" => inventory::network;
    /// Show a network's configuration
    get_network_config: GET "/v1/networks/{network}/config" => configuration::get::<NetworkPath>;
    /// Create a network
    create_network: POST "/v1/networks" => configuration::create::<NetworkPath>, ApplyConfiguration;
    /// Create or replace a network
    put_network: PUT "/v1/networks/{network}" => configuration::put::<NetworkPath>, ApplyConfiguration;
    /// Change a network
    patch_network: PATCH "/v1/networks/{network}" => configuration::patch::<NetworkPath>, ApplyConfiguration;
    /// Delete a network
    delete_network: DELETE "/v1/networks/{network}" => configuration::delete_network;
    /// Move a pool's star-center
    move_center: POST "/v1/networks/{network}/move-center" => actions::move_center, Write;
    /// Move the pool-center
    move_pool_center: POST "/v1/networks/{network}/move-pool-center" => actions::move_pool_center, Write;
    /// Return the given configuration if the network has it, else its own, or only the name if it is missing
    compare_network: POST "/v1/networks/{network}/compare" => configuration::compare, ApplyConfiguration;
    /// Rename a network
    rename_network: POST "/v1/networks/{network}/rename" => actions::rename, Write;
    /// Bring a deleted network back onto its bridges
    restore_network: POST "/v1/networks/{network}/restore" => actions::restore;
    /// Return an adopted network to Xen Orchestra
    release_network: POST "/v1/networks/{network}/release" => actions::release;
    /// Show a network's centers and links
    get_topology: GET "/v1/networks/{network}/topology" => inventory::topology;
    /// Draw a network
    draw_topology: GET "/v1/networks/{network}/topology.svg" => inventory::drawing;
    /// Show a network's firewall, with hits and refused connections
    get_firewall: GET "/v1/networks/{network}/firewall" => diagnosis::firewall;
    /// Explain a network's state
    explain_network: GET "/v1/networks/{network}/explain" => diagnosis::explain_network;
    /// List the topologies of all networks
    list_topologies: GET "/v1/topologies" => inventory::topologies;
    /// Check which of Xen Orchestra's networks can be adopted
    check_adoption: POST "/v1/adoption/check" => actions::check_adoption, Adopt;
    /// Adopt networks of Xen Orchestra
    adopt: POST "/v1/adoption" => actions::adopt, Adopt;
    /// Give all encrypted networks new keys
    rotate_keys: POST "/v1/keys/rotate" => actions::rotate_keys;

    /// List pools
    list_pools: GET "/v1/pools" => inventory::pools;
    /// Show a pool with its status
    get_pool: GET "/v1/pools/{pool}" => inventory::pool;
    /// Show a pool's configuration
    get_pool_config: GET "/v1/pools/{pool}/config" => configuration::get::<PoolPath>;
    /// Create a pool
    create_pool: POST "/v1/pools" => configuration::create::<PoolPath>, ApplyConfiguration;
    /// Create or replace a pool
    put_pool: PUT "/v1/pools/{pool}" => configuration::put::<PoolPath>, ApplyConfiguration;
    /// Change a pool
    patch_pool: PATCH "/v1/pools/{pool}" => configuration::patch::<PoolPath>, ApplyConfiguration;
    /// Delete a pool
    delete_pool: DELETE "/v1/pools/{pool}" => configuration::delete::<PoolPath>;
    /// Check whether an XCP-ng pool can carry private networks
    check_pool: GET "/v1/pools/{pool}/check" => diagnosis::check_pool;
    /// Map a VM's interfaces to this XCP-ng pool's networks, for a migration
    map_vifs: GET "/v1/pools/{pool}/vif-map" => inventory::vif_map;

    /// List hosts
    list_hosts: GET "/v1/hosts" => inventory::hosts;
    /// Show a host with its status
    get_host: GET "/v1/hosts/{pool}/{host}" => inventory::host;
    /// Show a host's configuration
    get_host_config: GET "/v1/hosts/{pool}/{host}/config" => configuration::get::<HostPath>;
    /// Create a host
    create_host: POST "/v1/hosts" => configuration::create::<HostPath>, ApplyConfiguration;
    /// Create or replace a host
    put_host: PUT "/v1/hosts/{pool}/{host}" => configuration::put::<HostPath>, ApplyConfiguration;
    /// Change a host
    patch_host: PATCH "/v1/hosts/{pool}/{host}" => configuration::patch::<HostPath>, ApplyConfiguration;
    /// Delete a host
    delete_host: DELETE "/v1/hosts/{pool}/{host}" => configuration::delete::<HostPath>;
    /// Move a host's roles to other hosts
    drain_host: POST "/v1/hosts/{pool}/{host}/drain" => configuration::drain;
    /// Allow a host to have roles again
    undrain_host: POST "/v1/hosts/{pool}/{host}/undrain" => configuration::undrain;
    /// Explain a host's state
    explain_host: GET "/v1/hosts/{pool}/{host}/explain" => diagnosis::explain_host;
    /// List or find the interfaces of VMs
    list_vms: GET "/v1/vms" => inventory::vms;
    /// List the VMs that appeared, moved or disappeared under the current leader
    list_vm_events: GET "/v1/vms/events" => events::vm_events;
    /// Show the path between two VMs or hosts, and its problems
    trace: GET "/v1/trace" => diagnosis::trace;

    /// Show the cluster-wide settings
    get_settings: GET "/v1/settings" => inventory::settings;
    /// Show the settings as a configuration
    get_settings_config: GET "/v1/settings/config" => configuration::get::<SettingsPath>;
    /// Set the settings; omitted ones keep their values
    put_settings: PUT "/v1/settings" => configuration::put::<SettingsPath>, ApplyConfiguration;
    /// Change the settings
    patch_settings: PATCH "/v1/settings" => configuration::patch::<SettingsPath>, ApplyConfiguration;

    /// Show controllers, hosts, networks and alarms
    get_status: GET "/v1/status" => diagnosis::status;
    /// List problems with their remedies
    get_diagnosis: GET "/v1/doctor" => diagnosis::doctor;
    /// List the alarms that have not ended
    list_alarms: GET "/v1/alarms" => alarms::list;
    /// Keep an alarm from the webhooks for a time
    silence_alarm: POST "/v1/alarms/silence" => alarms::silence, SilenceAlarm;
    /// End a silence
    unsilence_alarm: POST "/v1/alarms/unsilence" => alarms::unsilence, SilenceAlarm;
    /// Check that the cluster can commit
    get_health: GET "/v1/health" => diagnosis::health;
    /// Check all tunnels and hosts
    verify: GET "/v1/verify" => diagnosis::verify;
    /// Predict the effect of failures
    what_if: GET "/v1/whatif" => diagnosis::what_if;
    /// Show what the planner would change now
    get_plan: GET "/v1/plan" => diagnosis::plan;
    /// Show the progress of a change on the hosts
    get_progress: GET "/v1/revisions/{revision}" => events::progress;
    /// List events, or follow them with `Accept: text/event-stream`
    list_events: GET "/v1/events" => events::events;
    /// List the audit trail
    list_audit: GET "/v1/audit" => events::audit;

    /// List members and invited nodes
    list_members: GET "/v1/members" => members::list;
    /// Show a member
    get_member: GET "/v1/members/{node}" => members::get;
    /// Invite a node, or replace a member with it
    put_member: PUT "/v1/members/{node}" => members::put, ChangeMembers;
    /// Remove a member or an invitation
    delete_member: DELETE "/v1/members/{node}" => members::delete;
    /// Make a learner a voter
    promote_member: POST "/v1/members/{node}/promote" => members::promote;
    /// Make a voter a learner
    demote_member: POST "/v1/members/{node}/demote" => members::demote;
    /// Keep a member from leading
    drain_member: POST "/v1/members/{node}/drain" => members::drain;
    /// Allow a member to lead again
    undrain_member: POST "/v1/members/{node}/undrain" => members::undrain;

    /// Show the controllers
    get_cluster: GET "/v1/cluster" => cluster::status::<ClusterView>;
    /// Show the leader
    get_leader: GET "/v1/leader" => cluster::leader;
    /// Transfer leadership
    transfer_leader: POST "/v1/leader/transfer" => cluster::transfer, TransferLeadership;
    /// Show the versions and feature levels of the controllers
    get_upgrade: GET "/v1/upgrade" => cluster::status::<UpgradeView>;
    /// Enable the features of a new version
    finalize_upgrade: POST "/v1/upgrade/finalize" => cluster::finalize;
    /// Show which keys encrypt the stored secrets
    get_secrets: GET "/v1/secrets" => cluster::status::<SecretsView>;
    /// Encrypt the stored secrets with the newest cluster key
    rotate_secrets: POST "/v1/secrets/rotate" => cluster::rotate_secrets;
    /// Download a backup
    get_snapshot: GET "/v1/snapshot" => cluster::snapshot;

    /// Open a session, for request ids
    open_session: POST "/v1/sessions" => caller::open_session;
    /// Show the caller's name and role
    who_am_i: GET "/v1/whoami" => caller::who_am_i;
    /// Download this document
    get_openapi: GET "/v1/openapi.json" => caller::openapi;
}

#[cfg(test)]
mod tests {
    #[test]
    fn exactly_the_routes_with_a_body_name_their_call() {
        for route in super::all() {
            assert_eq!(route.call.is_some(), route.operation.body.is_some(), "{}", route.id);
        }
    }
}
