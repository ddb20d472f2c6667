//! The commands, one module for each noun: arguments, request and output. A long verb has its own file.

pub mod address;
pub mod adopt;
pub mod alarm;
pub mod apply;
pub mod audit;
pub mod backup;
pub mod cluster;
pub mod context;
pub mod controller;
pub mod events;
pub mod explain;
pub mod export;
pub mod firewall;
pub mod health;
pub mod host;
pub mod interface;
pub mod leader;
pub mod manual;
pub mod network;
pub mod pki;
pub mod plan;
pub mod pool;
mod prepare;
pub mod proxy;
pub mod secrets;
pub mod support_bundle;
#[cfg(test)]
mod tests;
pub mod top;
pub mod topology;
pub mod trace;
pub mod upgrade;
pub mod verify;
pub mod vm;
pub mod web;
pub mod webhook;
pub mod whatif;

use anyhow::Result;

use crate::{
    cli::{Cli, Noun},
    context::Context,
};

pub async fn run(cli: Cli) -> Result<()> {
    let Cli { connection, noun } = cli;
    let completed = || connection.clone().with_context();
    let connect = || Context::connect(&completed()?);
    match noun {
        // These commands need no existing cluster.
        Noun::Completions(completions) => completions.run(),
        Noun::Manual(manual) => manual.run(),
        Noun::Pki(verb) => verb.run(&connection).await,
        Noun::Host(verb) => verb.run(&connection, connect).await,
        Noun::Context(verb) => verb.run(connection),
        Noun::Cluster(cluster::Verb::Init(init)) => init.run(connection).await,

        Noun::Cluster(cluster::Verb::AcceptDataLoss(accept)) => accept.run(&mut connect()?).await,
        Noun::Settings(settings) => settings.run(&mut connect()?).await,
        Noun::Top(top) => top.run(&completed()?).await,
        Noun::Status(status) => status.run(&mut connect()?).await,
        Noun::Web(web) => web.run(&completed()?).await,
        Noun::Health(health) => health.run(&mut connect()?).await,
        Noun::Check(check) => check.run(&mut connect()?).await,
        Noun::Doctor(doctor) => doctor.run(&mut connect()?).await,
        Noun::SupportBundle(bundle) => bundle.run(&completed()?).await,
        Noun::Proxy(proxy) => proxy.run(&completed()?).await,
        Noun::Controller(verb) => verb.run(&mut connect()?).await,
        Noun::Leader(verb) => verb.run(&mut connect()?).await,
        Noun::Upgrade(verb) => verb.run(&mut connect()?).await,
        Noun::Secrets(verb) => verb.run(&mut connect()?).await,
        Noun::Backup(verb) => verb.run(&completed()?).await,
        Noun::Pool(verb) => verb.run(&mut connect()?).await,
        Noun::Vm(verb) => verb.run(&mut connect()?).await,
        Noun::Interface(verb) => verb.run(&mut connect()?).await,
        Noun::Address(verb) => verb.run(&mut connect()?).await,
        Noun::Network(verb) => verb.run(&mut connect()?).await,
        Noun::Firewall(verb) => verb.run(&mut connect()?).await,
        Noun::Export(export) => export.run(&mut connect()?).await,
        Noun::Apply(apply) => apply.run(&mut connect()?).await,
        Noun::Adopt(adopt) => adopt.run(&mut connect()?).await,
        Noun::Release(release) => release.run(&mut connect()?).await,
        Noun::Topology(topology) => topology.run(&mut connect()?).await,
        Noun::Plan(plan) => plan.run(&mut connect()?).await,
        Noun::Explain(explain) => explain.run(&mut connect()?).await,
        Noun::Verify(verify) => verify.run(&mut connect()?).await,
        Noun::Trace(trace) => trace.run(&mut connect()?).await,
        Noun::Whatif(whatif) => whatif.run(&mut connect()?).await,
        Noun::Alarm(verb) => verb.run(&mut connect()?).await,
        Noun::Webhook(verb) => verb.run(&mut connect()?).await,
        Noun::Audit(audit) => audit.run(&mut connect()?).await,
        Noun::Events(events) => events.run(&mut connect()?).await,
    }
}
