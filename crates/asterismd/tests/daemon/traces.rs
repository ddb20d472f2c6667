//! A change as a collector of traces gets it.

use std::sync::{Arc, Mutex};

use asterism_api::v1::{self, write_request::Operation};
use asterism_rig::{Cluster, until};
use asterism_testkit::ovsdb_server::Server as Ovsdb;
use opentelemetry_proto::tonic::{
    collector::trace::v1::{
        ExportTraceServiceRequest, ExportTraceServiceResponse,
        trace_service_server::{TraceService, TraceServiceServer},
    },
    trace::v1::Span,
};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status, transport::Server};

use super::{get, with_metrics};

#[derive(Clone, Default)]
struct Collector {
    spans: Arc<Mutex<Vec<Span>>>,
}

#[tonic::async_trait]
impl TraceService for Collector {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        let resources = request.into_inner().resource_spans.into_iter();
        let spans = resources.flat_map(|resource| resource.scope_spans).flat_map(|scope| scope.spans);
        self.spans.lock().unwrap().extend(spans);
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_is_one_trace_from_the_request_to_the_rows_of_each_host() {
    let collector = Collector::default();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let service = TraceServiceServer::new(collector.clone());
    tokio::spawn(
        Server::builder().add_service(service).serve_with_incoming(TcpListenerStream::new(listener)),
    );

    let (metrics, settings) = with_metrics();
    let mut cluster = Cluster::start(1, &format!("{settings}traces.endpoint = \"http://{address}\"")).await;
    let databases = [Ovsdb::start(), Ovsdb::start()];
    write(&mut cluster, json!({"add_pool": {"name": "p1"}})).await;
    for (name, database) in ["a", "b"].into_iter().zip(&databases) {
        let transports =
            json!({"storage": {"address": format!("10.20.1.{}", name.as_bytes()[0]), "mtu": 1500}});
        let ovsdb = database.endpoint().to_string();
        let host = json!({"name": name, "ovsdb": ovsdb, "datapath": "system", "transports": transports});
        write(&mut cluster, json!({"add_host": {"pool": "p1", "host": host}})).await;
    }
    let pools = json!({"p1": {"transport": "storage"}});
    let network = json!({"name": "blue", "encapsulation": "vxlan", "resilience": "dual", "pools": pools});
    write(&mut cluster, json!({"create_network": network})).await;
    let measured = "asterism_receipt_seconds_count{stage=\"programmed\"} 4";
    until("all four changes on the hosts", async || {
        let metrics = get(&metrics, "/metrics");
        if metrics.contains(measured) { Ok(()) } else { Err(metrics) }
    })
    .await;
    // Without switches the tunnels never come up: the trace ends with the controller, which sends all that is
    // left.
    assert!(cluster.terminate(1).await.success());

    let spans = collector.spans.lock().unwrap();
    let root = spans.iter().find(|span| span.name == "CreateNetwork").unwrap();
    assert!(root.parent_span_id.is_empty());
    assert!(root.events.iter().any(|event| event.name == "programmed"), "{root:?}");
    let of_it: Vec<&Span> =
        spans.iter().filter(|span| span.trace_id == root.trace_id && span.span_id != root.span_id).collect();
    assert!(of_it.iter().all(|span| span.parent_span_id == root.span_id), "{of_it:?}");
    assert!(of_it.iter().all(|span| span.start_time_unix_nano >= root.start_time_unix_nano), "{of_it:?}");
    for name in ["propose", "plan", "transaction p1/a", "transaction p1/b"] {
        assert!(of_it.iter().any(|span| span.name == name), "no `{name}` in {of_it:?}");
    }
    assert!(spans.iter().any(|span| span.name == "AddPool" && span.trace_id != root.trace_id));
}

/// Makes a change, and waits until all hosts have it.
async fn write(cluster: &mut Cluster, operation: Value) {
    let request =
        v1::WriteRequest { operation: Some(Operation::Json(operation.to_string())), ..Default::default() };
    let revision = cluster.call(request).await.unwrap().revision;
    let request = v1::AwaitRequest {
        revision,
        stage: v1::Stage::Programmed.into(),
        include_unreachable: true,
        goals: Vec::new(),
    };
    let mut progress = cluster.client.follow(request).await.unwrap();
    while !progress.next().await.unwrap().expect("it ends when it is reached").is_reached {}
}
