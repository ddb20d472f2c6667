//! A change as a collector of traces gets it.

use std::sync::{Arc, Mutex};

use asterism_api::v1::{self, write_request::Operation};
use asterism_testkit::ovsdb_server::Server as Ovsdb;
use opentelemetry_proto::tonic::{
    collector::trace::v1::{
        ExportTraceServiceRequest, ExportTraceServiceResponse,
        trace_service_server::{TraceService, TraceServiceServer},
    },
    trace::v1::Span,
};
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status, transport::Server};

use super::{
    cluster::{Cluster, eventually},
    get,
};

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

    let mut cluster = Cluster::new(1);
    cluster.configure(1, &format!("[traces]\nendpoint = \"http://{address}\"\n"));
    cluster.start(1, &[]);
    cluster.initialise().await;
    let databases = [Ovsdb::start(), Ovsdb::start()];
    cluster.write(Operation::AddPool(v1::AddPool { name: "p1".into() })).await;
    for (name, database) in ["a", "b"].into_iter().zip(&databases) {
        let address = format!("10.20.1.{}", name.as_bytes()[0]);
        let transport = v1::Transport { address, mtu: None, label: None };
        cluster
            .write(Operation::AddHost(v1::AddHost {
                pool: "p1".into(),
                name: name.into(),
                ovsdb: database.endpoint().to_string(),
                transports: [("storage".to_owned(), transport)].into(),
                ..Default::default()
            }))
            .await;
    }
    let attachment = v1::PoolAttachment { transport: "storage".into(), preferred_host: None };
    let pools = [("p1".to_owned(), attachment)].into();
    let network = v1::CreateNetwork { name: "blue".into(), pools, ..Default::default() };
    cluster.write(Operation::CreateNetwork(network)).await;
    let measured = "asterism_receipt_seconds_count{stage=\"programmed\"} 4";
    eventually("all four changes on the hosts", async || {
        let metrics = get(&cluster.metrics(1), "/metrics");
        if metrics.contains(measured) { Ok(()) } else { Err(metrics) }
    })
    .await;
    // Without switches the tunnels never come up: the trace ends with the replica, which sends all that is
    // left.
    cluster.terminate(1);
    assert!(cluster.ended(1).await.success(), "{}", cluster.log(1));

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
