//! The commands, one per file: arguments, request and output.

pub mod adopt;
pub mod apply;
pub mod audit;
pub mod check;
pub mod cluster;
pub mod completions;
pub mod doctor;
pub mod events;
pub mod explain;
pub mod export;
pub mod health;
pub mod host;
pub mod leader;
pub mod manual;
pub mod member;
pub mod network;
pub mod pki;
pub mod plan;
pub mod pool;
pub mod proxy;
pub mod release;
pub mod secrets;
pub mod snapshot;
pub mod status;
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
pub mod whatif;

use anyhow::Result;

use crate::{
    cli::{Cli, Noun},
    context::Context,
};

pub async fn run(cli: Cli) -> Result<()> {
    let Cli { connection, noun } = cli;
    match noun {
        // These commands need no existing cluster.
        Noun::Completions(completions) => completions.run(),
        Noun::Manual(manual) => manual.run(),
        Noun::Pki(verb) => verb.run(),
        Noun::Cluster(cluster::Verb::Init(init)) => init.run(connection).await,

        Noun::Cluster(cluster::Verb::Status(status)) => status.run(&mut Context::connect(&connection)?).await,
        Noun::Cluster(cluster::Verb::AcceptDataLoss(accept)) => {
            accept.run(&mut Context::connect(&connection)?).await
        }
        Noun::Cluster(cluster::Verb::Settings(settings)) => {
            settings.run(&mut Context::connect(&connection)?).await
        }
        Noun::Top(top) => top.run(&connection).await,
        Noun::Status(status) => status.run(&mut Context::connect(&connection)?).await,
        Noun::Web(web) => web.run(&connection).await,
        Noun::Health(health) => health.run(&mut Context::connect(&connection)?).await,
        Noun::Check(check) => check.run(&mut Context::connect(&connection)?).await,
        Noun::Doctor(doctor) => doctor.run(&mut Context::connect(&connection)?).await,
        Noun::SupportBundle(bundle) => bundle.run(&connection).await,
        Noun::Proxy(proxy) => proxy.run(&connection).await,
        Noun::Member(verb) => verb.run(&mut Context::connect(&connection)?).await,
        Noun::Leader(verb) => verb.run(&mut Context::connect(&connection)?).await,
        Noun::Upgrade(verb) => verb.run(&mut Context::connect(&connection)?).await,
        Noun::Secrets(verb) => verb.run(&mut Context::connect(&connection)?).await,
        Noun::Snapshot(verb) => verb.run(&connection).await,
        Noun::Pool(verb) => verb.run(&mut Context::connect(&connection)?).await,
        Noun::Host(verb) => verb.run(&mut Context::connect(&connection)?).await,
        Noun::Vm(verb) => verb.run(&mut Context::connect(&connection)?).await,
        Noun::Network(verb) => verb.run(&mut Context::connect(&connection)?).await,
        Noun::Export(export) => export.run(&mut Context::connect(&connection)?).await,
        Noun::Apply(apply) => apply.run(&mut Context::connect(&connection)?).await,
        Noun::Adopt(adopt) => adopt.run(&mut Context::connect(&connection)?).await,
        Noun::Release(release) => release.run(&mut Context::connect(&connection)?).await,
        Noun::Topology(topology) => topology.run(&mut Context::connect(&connection)?).await,
        Noun::Plan(plan) => plan.run(&mut Context::connect(&connection)?).await,
        Noun::Explain(explain) => explain.run(&mut Context::connect(&connection)?).await,
        Noun::Verify(verify) => verify.run(&mut Context::connect(&connection)?).await,
        Noun::Trace(trace) => trace.run(&mut Context::connect(&connection)?).await,
        Noun::Whatif(whatif) => whatif.run(&mut Context::connect(&connection)?).await,
        Noun::Audit(audit) => audit.run(&mut Context::connect(&connection)?).await,
        Noun::Events(events) => events.run(&mut Context::connect(&connection)?).await,
    }
}
