//! `asterctl support-bundle`

use std::{
    fs::File,
    io::{Read as _, Seek as _, SeekFrom},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result};
use asterism_api::{Client, client::Unary, v1};
use asterism_file::{Existing, Readers};
use clap::Args;

use crate::{
    connection::ConnectionArgs,
    context::{Context, interruptible},
    health::{Check, Report},
    output::{self, Format, document::Document, table::counted},
    view::{
        View, cluster::ClusterView, event::EventView, explanation::outline, host::HostView, index_of,
        network::NetworkView, overview::OverviewView, plan::PlanView, pool::PoolView, topology::TopologyView,
        verification::VerificationView,
    },
};

/// How many bytes of the end of each log are included.
const LOG_TAIL: u64 = 4 << 20;

/// Collect diagnostics in a tar archive, without secrets.
///
/// Contains status, state, plan, verification, explanations of all networks, events, metrics of the
/// controllers, and versions. errors.txt lists what could not be collected, for example without a quorum.
/// Passwords and keys are left out; names and addresses are included.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl support-bundle asterism.tar
  asterctl support-bundle asterism.tar --log /var/log/asterismd.log
  journalctl -u asterismd > node1.log; asterctl support-bundle asterism.tar --log node1.log")]
pub struct SupportBundle {
    /// Archive to create; must not exist; `-` for stdout
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// Include the end of this controller log. Repeat for more logs
    #[arg(long = "log", value_name = "FILE")]
    logs: Vec<PathBuf>,
}

impl SupportBundle {
    pub async fn run(self, connection: &ConnectionArgs) -> Result<()> {
        let shown = self.file.display();
        let mut context = Context::connect(connection)?;
        asterism_file::check(&self.file, Existing::Refuse)
            .with_context(|| format!("creating {shown}, which must not exist yet"))?;
        let writing = self.write(Bundle::new(), &mut context.client);
        let Written { files, unanswered } =
            interruptible(writing, || format!("{shown} was not written")).await?;
        output::about_file(&self.file, &format!("{shown}: {}\n", counted(files, "file")))?;
        match unanswered {
            None => Ok(()),
            Some(error) => Err(error
                .context(format!("{shown} contains no data of the cluster, since no controller answers"))),
        }
    }

    async fn write(&self, mut bundle: Bundle, client: &mut Client) -> Result<Written> {
        bundle.add("version.txt", &format!("asterctl {}\n", asterism_client::version::long()))?;
        let unanswered = match Report::ask(client, Check::ALL, None).await {
            Ok(report) => {
                bundle.add_cluster(client, report).await?;
                None
            }
            Err(error) => {
                bundle.record_error("the cluster", &error);
                Some(error)
            }
        };
        for (number, log) in self.logs.iter().enumerate() {
            bundle.add_tail(&format!("logs/{}-{}", number + 1, file_name(log)), log)?;
        }
        let (files, archive) = bundle.finish()?;
        output::file(&self.file, &archive, Readers::Owner, Existing::Refuse)?;
        Ok(Written { files, unanswered: unanswered.map(Into::into) })
    }
}

/// A summary of the written archive.
struct Written {
    files: usize,
    /// The reason why the archive has no cluster data, if so.
    unanswered: Option<anyhow::Error>,
}

fn file_name(path: &Path) -> String {
    path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
}

/// The archive being written.
struct Bundle {
    archive: tar::Builder<Vec<u8>>,
    files: usize,
    errors: String,
}

impl Bundle {
    fn new() -> Self {
        Self { archive: tar::Builder::new(Vec::new()), files: 0, errors: String::new() }
    }

    fn add(&mut self, name: &str, text: &str) -> Result<()> {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        self.archive
            .append_data(&mut header, name, text.as_bytes())
            .with_context(|| format!("adding {name}"))?;
        self.files += 1;
        Ok(())
    }

    /// Records in errors.txt that an item could not be collected.
    fn record_error(&mut self, what: &str, why: &dyn std::fmt::Display) {
        self.errors.push_str(&format!("{what}: {why:#}\n"));
    }

    fn add_item<V: View>(&mut self, name: &str, index: Option<u64>, view: &V) -> Result<()> {
        let text = output::item(Format::Json, index, view)?;
        self.add(name, &text)
    }

    fn add_list<V: View>(&mut self, name: &str, index: u64, items: &[impl Clone + Into<V>]) -> Result<()> {
        let views: Vec<V> = items.iter().cloned().map(Into::into).collect();
        self.add(name, &output::series(Format::Json, index, &views)?)
    }

    /// `None` if the call has failed, which errors.txt then says.
    async fn ask<R: Unary>(&mut self, client: &mut Client, what: &str, request: R) -> Option<R::Answer> {
        client.call(request).await.inspect_err(|failure| self.record_error(what, failure)).ok()
    }

    async fn add_cluster(&mut self, client: &mut Client, report: Report) -> Result<()> {
        self.add("doctor.txt", &report.diagnosis.text_with_remedies())?;
        let verification = match &report.stale {
            None => self.ask(client, "the verification", v1::VerifyRequest::default()).await,
            Some(why) => {
                self.record_error("the leader's view", why);
                None
            }
        };
        let index = index_of(verification.as_ref().and_then(|it| it.mark));
        let networks = report.read_networks(client).await;
        let networks =
            networks.inspect_err(|failure| self.record_error("the networks", failure)).unwrap_or_default();
        self.add_item("cluster.json", None, &ClusterView::from(report.cluster.clone()))?;
        self.add_list::<PoolView>("pools.json", index, &report.pools)?;
        self.add_list::<HostView>("hosts.json", index, &report.hosts)?;
        self.add_list::<NetworkView>("networks.json", index, &networks.networks)?;
        self.add_list::<TopologyView>("topologies.json", index, &networks.topologies)?;
        if let Some(verification) = verification {
            self.add_item("verify.json", Some(index), &VerificationView::from(verification))?;
        }
        let consistency = report.consistency();
        if let Some(plan) = self.ask(client, "the plan", v1::GetPlanRequest { consistency }).await {
            self.add_item("plan.json", Some(index_of(plan.mark)), &PlanView::from(plan))?;
        }
        for v1::Network { name, .. } in &networks.networks {
            let subject = Some(v1::explain_request::Subject::Network(name.clone()));
            let what = format!("the explanation of network {name}");
            if let Some(answer) = self.ask(client, &what, v1::ExplainRequest { consistency, subject }).await {
                let findings = Vec::from_iter(answer.findings.into_iter().map(Into::into));
                self.add(&format!("explain/{name}.txt"), &outline(&findings))?;
            }
        }
        self.add_events(client, consistency).await?;
        for node in report.cluster.controllers.iter().filter(|it| it.reachable().is_some()).map(|it| it.node)
        {
            let what = format!("metrics of controller {node}");
            if let Some(answer) = self.ask(client, &what, v1::GetMetricsRequest { node }).await {
                self.add(&format!("metrics/controller{node}.txt"), &answer.openmetrics)?;
            }
        }
        self.add("status.txt", &OverviewView::of(report, networks).text())
    }

    async fn add_events(&mut self, client: &mut Client, consistency: i32) -> Result<()> {
        let request = v1::WatchEventsRequest { consistency, ..Default::default() };
        let mut text = String::new();
        let reading = async {
            let mut events = client.follow(request).await?;
            while let Some(event) = events.next().await? {
                text.push_str(&Document::one(EventView::KIND, None, &EventView::from(event)).to_json_line()?);
            }
            anyhow::Ok(())
        };
        if let Err(failure) = reading.await {
            self.record_error("events", &failure);
        }
        self.add("events.jsonl", &text)
    }

    fn add_tail(&mut self, name: &str, path: &Path) -> Result<()> {
        let read = || -> std::io::Result<String> {
            let mut file = File::open(path)?;
            let size = file.metadata()?.len();
            file.seek(SeekFrom::Start(size.saturating_sub(LOG_TAIL)))?;
            let mut bytes = Vec::new();
            file.take(LOG_TAIL).read_to_end(&mut bytes)?;
            Ok(String::from_utf8_lossy(&bytes).into_owned())
        };
        match read() {
            Ok(text) => self.add(name, &text),
            Err(error) => {
                self.record_error(&path.display().to_string(), &error);
                Ok(())
            }
        }
    }

    /// Completes the archive, and returns the number of files with it.
    fn finish(mut self) -> Result<(usize, Vec<u8>)> {
        if !self.errors.is_empty() {
            let errors = std::mem::take(&mut self.errors);
            self.add("errors.txt", &errors)?;
        }
        Ok((self.files, self.archive.into_inner()?))
    }
}
