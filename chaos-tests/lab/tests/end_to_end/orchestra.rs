//! A client that follows a pool as Xen Orchestra does: it reads all records once, then waits for events, and
//! begins again whenever its session ends. It records deleted private networks.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use asterism_lab::{Ending, HostName, Lab, Netns, Result, Tool, Worker, XAPI_PASSWORD, XAPI_USER, wait};
use serde_json::{Value, json};

/// Xen Orchestra waits for a minute; a test wants to end sooner.
const EVENTS_S: f64 = 2.0;
/// Between two tries to log in.
const AGAIN: Duration = Duration::from_millis(300);
const CLASSES: [&str; 7] = ["pool", "host", "network", "PIF", "VIF", "VM", "tunnel"];

/// Follows a pool until it is dropped.
pub(crate) struct Client {
    seen: Arc<Mutex<Seen>>,
    _worker: Worker,
}

#[derive(Default)]
struct Seen {
    /// Labels of private networks by uuid.
    networks: BTreeMap<String, String>,
    /// Their uuids by reference.
    references: BTreeMap<String, String>,
    gone: Vec<String>,
    sessions: usize,
    events: usize,
}

impl Client {
    pub(crate) fn follow(lab: &Lab, pool: u8) -> Result<Self> {
        let seen = Arc::new(Mutex::new(Seen::default()));
        let master = HostName::new(pool, 1).management().to_string();
        let (netns, shared) = (lab.netns("operator")?, Arc::clone(&seen));
        let worker = Worker::start("client", |ending| Follower { netns, seen: shared, ending }.work(master))?;
        wait::until("a client has read the pool", Duration::from_secs(20), || {
            let sessions = seen.lock().unwrap_or_else(PoisonError::into_inner).sessions;
            if sessions > 0 { Ok(()) } else { Err("no session".into()) }
        })?;
        Ok(Self { seen, _worker: worker })
    }

    /// Labels of the private networks deleted since the last call, in order.
    pub(crate) fn take_gone(&self) -> Vec<String> {
        std::mem::take(&mut self.seen.lock().unwrap_or_else(PoisonError::into_inner).gone)
    }

    /// The numbers of logins and of received events.
    pub(crate) fn counts(&self) -> (usize, usize) {
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        (seen.sessions, seen.events)
    }
}

struct Follower {
    netns: Netns,
    seen: Arc<Mutex<Seen>>,
    ending: Ending,
}

impl Follower {
    fn work(&self, mut master: String) {
        while !self.ending.is_requested() {
            // A slave names the master, and everything else passes.
            match self.session(&master) {
                Err(Some(error)) if error["message"] == "HOST_IS_SLAVE" => {
                    error["data"][0].as_str().unwrap_or_default().clone_into(&mut master);
                }
                Ok(()) | Err(_) => wait::pause(AGAIN),
            }
        }
    }

    /// One session from its beginning to its end.
    fn session(&self, master: &str) -> Result<(), Option<Value>> {
        let call = |method: &str, params: Value| self.call(master, method, &params);
        let login = json!([XAPI_USER, XAPI_PASSWORD, "2.0", "xen-orchestra"]);
        let session = call("session.login_with_password", login)?;
        let pools = call("pool.get_all_records", json!([session]))?;
        let pool = pools.as_object().and_then(|pools| pools.keys().next().cloned()).ok_or(None)?;
        // Xen Orchestra registers itself in each pool.
        let key = "xo:clientInfo:laboratory";
        call("pool.remove_from_other_config", json!([session, pool, key]))?;
        call("pool.add_to_other_config", json!([session, pool, key, "{}"]))?;
        let mut token = call("event.inject", json!([session, "pool", pool]))?;
        for class in CLASSES {
            let records = call(&format!("{class}.get_all_records"), json!([session]))?;
            if class == "network" {
                self.seen().begin(&records);
            }
        }
        while !self.ending.is_requested() {
            let batch = call("event.from", json!([session, CLASSES, token, EVENTS_S]))?;
            self.seen().follow(batch["events"].as_array().map_or(&[], Vec::as_slice));
            token = batch["token"].clone();
        }
        call("session.logout", json!([session])).map(drop)
    }

    /// XAPI's error, if it answered.
    fn call(&self, host: &str, method: &str, params: &Value) -> Result<Value, Option<Value>> {
        let body = json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": params }).to_string();
        let url = format!("https://{host}/jsonrpc");
        let curl =
            Tool::new("curl").args(["--silent", "--insecure", "--max-time", "10", "--data-binary", "@-"]);
        let answer = curl.arg(url).input(body).inside(&self.netns).run(method).map_err(|_| None)?;
        let mut answer: Value = serde_json::from_str(&answer).map_err(|_| None)?;
        match answer.get_mut("error").map(Value::take) {
            Some(error) => Err(Some(error)),
            None => Ok(answer["result"].take()),
        }
    }

    fn seen(&self) -> std::sync::MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Seen {
    /// A known network that is missing now counts as deleted.
    fn begin(&mut self, records: &Value) {
        let before = std::mem::take(&mut self.networks);
        self.references.clear();
        records
            .as_object()
            .into_iter()
            .flatten()
            .for_each(|(reference, record)| self.learn(reference, record));
        let gone = before.into_iter().filter(|(uuid, _)| !self.networks.contains_key(uuid));
        let gone: Vec<String> = gone.map(|(_, label)| label).collect();
        self.gone.extend(gone);
        self.sessions += 1;
    }

    fn follow(&mut self, events: &[Value]) {
        self.events += events.len();
        for event in events.iter().filter(|event| event["class"] == "network") {
            let reference = event["ref"].as_str().unwrap_or_default();
            if event["operation"] != "del" {
                self.learn(reference, &event["snapshot"]);
            } else if let Some(uuid) = self.references.remove(reference) {
                self.gone.extend(self.networks.remove(&uuid));
            }
        }
    }

    fn learn(&mut self, reference: &str, record: &Value) {
        if record["other_config"].get("asterism-network").is_some() {
            let text = |field: &str| record[field].as_str().unwrap_or_default().to_owned();
            self.networks.insert(text("uuid"), text("name_label"));
            self.references.insert(reference.to_owned(), text("uuid"));
        }
    }
}
