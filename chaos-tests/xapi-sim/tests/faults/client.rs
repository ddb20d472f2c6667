//! A client that keeps its connection and its session.

use std::{
    io,
    net::TcpStream,
    thread::{self, JoinHandle},
    time::Duration,
};

use asterism_xapi_sim::Simulator;
use serde_json::{Value as Json, json};

use crate::support::exchange;

/// Longer than anything takes that is to end by itself.
const LIMIT: Duration = Duration::from_secs(30);

pub(super) struct Client {
    stream: TcpStream,
    session: String,
}

impl Client {
    /// A client that is logged in at a host.
    pub(super) fn of(simulator: &Simulator, host: &str) -> Client {
        let mut client = Client::at(simulator, host);
        let answer =
            client.call_plainly("session.login_with_password", json!(["root", "secret", "1.0", "test"]));
        answer.unwrap()["result"].as_str().unwrap().clone_into(&mut client.session);
        client
    }

    /// A client that is connected to a host.
    pub(super) fn at(simulator: &Simulator, host: &str) -> Client {
        let url = simulator.url(host);
        let stream = TcpStream::connect(url.trim_start_matches("http://")).unwrap();
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        Client { stream, session: String::new() }
    }

    /// The same session on another connection.
    pub(super) fn reconnect(&self) -> Client {
        let stream = TcpStream::connect(self.stream.peer_addr().unwrap()).unwrap();
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        Client { stream, session: self.session.clone() }
    }

    /// The text that a call answers.
    pub(super) fn text(&mut self, method: &str, arguments: Json) -> String {
        self.result(method, arguments).as_str().unwrap().to_owned()
    }

    /// What a call answers.
    pub(super) fn result(&mut self, method: &str, arguments: Json) -> Json {
        let answer = self.call(method, arguments).unwrap();
        assert!(answer.get("error").is_none(), "{method}: {answer}");
        answer["result"].clone()
    }

    /// The code and the parameters that a call fails with.
    pub(super) fn failure(&mut self, method: &str, arguments: Json) -> Vec<String> {
        let answer = self.call(method, arguments).unwrap();
        failure_of(&answer)
    }

    /// A call in the session.
    pub(super) fn call(&mut self, method: &str, arguments: Json) -> io::Result<Json> {
        let mut parameters = vec![json!(self.session)];
        parameters.extend(arguments.as_array().unwrap().clone());
        self.call_plainly(method, json!(parameters))
    }

    /// A call with these parameters and no others.
    pub(super) fn call_plainly(&mut self, method: &str, parameters: Json) -> io::Result<Json> {
        let body = json!({ "jsonrpc": "2.0", "method": method, "params": parameters, "id": 1 }).to_string();
        serde_json::from_str(&exchange(&mut self.stream, "/jsonrpc", &body)?.body).map_err(io::Error::other)
    }

    /// Makes a call on another connection, and answers at once; the answer comes with `join`.
    pub(super) fn start(&self, method: &'static str, arguments: Json) -> JoinHandle<io::Result<Json>> {
        let mut client = self.reconnect();
        thread::spawn(move || client.call(method, arguments))
    }
}

fn failure_of(answer: &Json) -> Vec<String> {
    let error = &answer["error"];
    let text = |json: &Json| json.as_str().unwrap_or_else(|| panic!("{answer} is no failure")).to_owned();
    std::iter::once(text(&error["message"]))
        .chain(error["data"].as_array().unwrap().iter().map(text))
        .collect()
}
