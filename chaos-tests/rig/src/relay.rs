//! A gRPC proxy in front of a real controller. It fails calls on request, and can edit messages to show
//! states that need real switches or an older version.

use std::{
    collections::{BTreeMap, VecDeque},
    convert::Infallible,
    sync::{Arc, Mutex},
    time::Duration,
};

use asterism_api::{ApiError, ClientConfig, Security};
use bytes::{Buf as _, Bytes, BytesMut};
use futures::{Stream, StreamExt as _, stream};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::{Request, Response, body::Frame};
use prost::Message;
use tokio::task::JoinHandle;
use tonic::{
    Status,
    body::Body,
    transport::{Certificate, Channel, Identity, Server, ServerTlsConfig, server::TcpIncoming},
};
use tower::ServiceExt as _;

use crate::Cluster;

/// The bytes before each gRPC message: a flag and the length.
const PREFIX: usize = 5;

/// What happens to a call.
#[derive(Debug, Clone)]
pub enum Fault {
    None,
    /// The call gets this answer, and does not reach the controller.
    Refuse(Status),
    /// The call gets no answer, and does not reach the controller.
    Hang,
    /// The call reaches the controller after this time.
    Delay(Duration),
    /// The controller carries out the call, and its answer is lost.
    LoseAnswer,
    /// A stream breaks off after this many messages.
    BreakAfter(usize),
}

impl Fault {
    pub fn no_quorum() -> Self {
        Self::Refuse(ApiError::NoQuorum("1 of 3 controllers answers".into()).into())
    }
}

/// To its client, a relay is one controller. It calls node 1 as the admin.
pub struct Relay {
    pub address: String,
    script: Arc<Mutex<Script>>,
    server: JoinHandle<()>,
}

type Edit = Arc<dyn Fn(&[u8]) -> Vec<u8> + Send + Sync>;

#[derive(Default)]
struct Script {
    faults: VecDeque<Fault>,
    calls: Vec<String>,
    /// By method.
    request_edits: BTreeMap<String, Edit>,
    answer_edits: BTreeMap<String, Edit>,
}

impl Relay {
    /// A relay that has node 1's certificate.
    pub fn with_tls(cluster: &Cluster) -> Self {
        let node = cluster.pair("node1");
        let tls = ServerTlsConfig::new()
            .identity(Identity::from_pem(node.certificate_pem, node.key_pem))
            .client_ca_root(Certificate::from_pem(cluster.ca()));
        Self::start(cluster, Server::builder().tls_config(tls).unwrap())
    }

    pub fn plain(cluster: &Cluster) -> Self {
        Self::start(cluster, Server::builder())
    }

    fn start(cluster: &Cluster, server: Server) -> Self {
        let controller = cluster.security("admin").endpoint(&cluster.addresses[&1].to_string()).unwrap();
        let (controller, script) = (controller.connect_lazy(), Arc::<Mutex<Script>>::default());
        let incoming = TcpIncoming::bind(([127, 0, 0, 1], 0).into()).unwrap().with_nodelay(Some(true));
        let (address, shared) = (incoming.local_addr().unwrap().to_string(), Arc::clone(&script));
        let service = tower::service_fn(move |request| {
            let answer = pass(Arc::clone(&shared), controller.clone(), request);
            async { Ok::<_, Infallible>(answer.await.unwrap_or_else(Status::into_http)) }
        });
        let server = tokio::spawn(async { server.serve_with_incoming(service, incoming).await.unwrap() });
        Self { address, script, server }
    }

    /// The configuration of a client of plain relays.
    pub fn config(relays: &[Self]) -> ClientConfig {
        let endpoints = relays.iter().map(|relay| relay.address.clone()).collect();
        let (timeout, attempt_timeout) = (Duration::from_secs(20), Duration::from_secs(5));
        ClientConfig { endpoints, security: Security::Plaintext, timeout, attempt_timeout }
    }

    /// Applies one fault to each of the next calls, in place of the faults that are left.
    pub fn fail(&self, faults: impl IntoIterator<Item = Fault>) {
        self.script.lock().unwrap().faults = faults.into_iter().collect();
    }

    pub fn edit_requests<M: Message + Default>(
        &self,
        method: &str,
        edit: impl Fn(&mut M) + Send + Sync + 'static,
    ) {
        self.script.lock().unwrap().request_edits.insert(method.into(), typed(edit));
    }

    pub fn edit_answers<M: Message + Default>(
        &self,
        method: &str,
        edit: impl Fn(&mut M) + Send + Sync + 'static,
    ) {
        self.script.lock().unwrap().answer_edits.insert(method.into(), typed(edit));
    }

    /// The methods that were called.
    pub fn calls(&self) -> Vec<String> {
        self.script.lock().unwrap().calls.clone()
    }

    /// Closes the port.
    pub fn stop(&self) {
        self.server.abort();
    }
}

async fn pass(
    script: Arc<Mutex<Script>>,
    controller: Channel,
    request: Request<Body>,
) -> Result<Response<Body>, Status> {
    let method = request.uri().path().rsplit('/').next().unwrap();
    let (fault, request_edit, answer_edit) = {
        let mut script = script.lock().unwrap();
        script.calls.push(method.to_owned());
        let fault = script.faults.pop_front().unwrap_or(Fault::None);
        (fault, script.request_edits.get(method).cloned(), script.answer_edits.get(method).cloned())
    };
    let request = request.map(|body| Body::new(StreamBody::new(messages(body, request_edit))));
    let answer =
        async { controller.oneshot(request).await.map_err(|error| Status::from_error(error.into())) };
    if let Fault::Delay(delay) = fault {
        tokio::time::sleep(delay).await;
    }
    let reset = Status::unknown("connection reset by the test");
    match fault {
        Fault::None | Fault::Delay(_) => {
            Ok(answer.await?.map(|body| Body::new(StreamBody::new(messages(body, answer_edit)))))
        }
        Fault::Refuse(status) => Err(status),
        Fault::Hang => std::future::pending().await,
        Fault::LoseAnswer => answer.await.and(Err(reset)),
        Fault::BreakAfter(count) => {
            let mut trailers = hyper::HeaderMap::new();
            reset.add_header(&mut trailers)?;
            let end = stream::iter([Ok(Frame::trailers(trailers))]);
            Ok(answer
                .await?
                .map(|body| Body::new(StreamBody::new(messages(body, None).take(count).chain(end)))))
        }
    }
}

/// The body with one frame for each message, and then its trailers.
fn messages(body: Body, edit: Option<Edit>) -> impl Stream<Item = Result<Frame<Bytes>, Status>> {
    stream::unfold((body, BytesMut::new(), edit), |(mut body, mut buffer, edit)| async {
        let frame = loop {
            let length = buffer.get(1..PREFIX).map(|mut length| PREFIX + length.get_u32() as usize);
            if let Some(length) = length.filter(|length| *length <= buffer.len()) {
                let message = &buffer.split_to(length)[PREFIX..];
                let message = edit.as_ref().map_or_else(|| message.to_vec(), |edit| edit(message));
                let length = u32::try_from(message.len()).unwrap().to_be_bytes();
                break Ok(Frame::data([&[0], &length[..], &message].concat().into()));
            }
            match body.frame().await?.map(Frame::into_data) {
                Ok(Ok(data)) => buffer.extend_from_slice(&data),
                Ok(Err(trailers)) => break Ok(trailers),
                Err(status) => break Err(status),
            }
        };
        Some((frame, (body, buffer, edit)))
    })
}

fn typed<M: Message + Default>(edit: impl Fn(&mut M) + Send + Sync + 'static) -> Edit {
    Arc::new(move |bytes| {
        let mut message = M::decode(bytes).unwrap();
        edit(&mut message);
        message.encode_to_vec()
    })
}
