//! Calls that an administrator or another tool makes in the pool.

use std::sync::Arc;

use super::{InterfaceSpec, Simulator};
use crate::{
    calls::{Refusal, serve},
    failure::{Answer, Failure},
    value::Value,
};

impl Simulator {
    /// Executes a call with these arguments on the master, in a session of its own.
    ///
    /// # Errors
    /// The error of the call.
    pub fn call(&self, method: &str, arguments: Vec<Value>) -> Answer {
        let pool = Arc::clone(&self.0.pool);
        let (master, user, password) = {
            let state = pool.lock();
            (state.database.master(), state.user.clone(), state.password.clone())
        };
        let login = vec![Value::text(user), Value::text(password)];
        let session = answered(serve(&pool, &master, "session.login_with_password", login))?;
        let parameters = std::iter::once(session.clone()).chain(arguments).collect();
        let answer = answered(serve(&pool, &master, method, parameters));
        answered(serve(&pool, &master, "session.logout", vec![session]))?;
        answer
    }

    /// Bonds an interface of a host with a second one, which the host gets if it has none of that device. The
    /// bonds of all hosts are on one network, of this label.
    ///
    /// # Errors
    /// The error of `Bond.create`.
    ///
    /// # Panics
    /// If the host has no interface of the first device.
    pub fn bond(&self, host: &str, [first, second]: [&str; 2], network: &str) -> Result<(), Failure> {
        let find = |device: &str| {
            let (database, host) = (self.database(), self.host(host));
            let mut pifs = database.texts("host", &host, "PIFs").into_iter();
            pifs.find(|pif| {
                database.text("PIF", pif, "device") == device && database.is_true("PIF", pif, "physical")
            })
        };
        if find(second).is_none() {
            let network = format!("Pool-wide network associated with {second}");
            let interface = InterfaceSpec { device: second.to_owned(), network, address: None, mtu: 1500 };
            self.add_interface(host, &interface);
        }
        let members = [first, second]
            .map(|device| find(device).unwrap_or_else(|| panic!("host {host} has no interface {device}")));
        let network = self.find_or_create_network(network)?;
        let (mac, mode, properties) = (Value::text(""), Value::text("active-backup"), Value::Map(Vec::new()));
        self.call("Bond.create", vec![network, Value::texts(members), mac, mode, properties]).map(drop)
    }

    /// Creates a VLAN on a host's PIF of the network `below`. Those of all hosts are on the network `label`.
    ///
    /// # Errors
    /// The error of `VLAN.create`.
    pub fn add_vlan(&self, host: &str, below: &str, tag: i64, label: &str) -> Result<(), Failure> {
        let network = self.find_or_create_network(label)?;
        self.call("VLAN.create", vec![Value::text(self.pif(host, below)), Value::Int(tag), network]).map(drop)
    }

    /// Destroys a network's VLAN on a host. The network stays.
    ///
    /// # Errors
    /// The error of `VLAN.destroy`.
    pub fn remove_vlan(&self, host: &str, label: &str) -> Result<(), Failure> {
        let vlan = self.database().text("PIF", &self.pif(host, label), "VLAN_master_of").to_owned();
        self.call("VLAN.destroy", vec![Value::text(vlan)]).map(drop)
    }

    fn find_or_create_network(&self, label: &str) -> Answer {
        if let Some(network) = self.database().find_by_name("network", label) {
            return Ok(Value::text(network));
        }
        let label = ("name_label".to_owned(), Value::text(label));
        let other_config = ("other_config".to_owned(), Value::Map(Vec::new()));
        self.call("network.create", vec![Value::Map(vec![label, other_config])])
    }

    /// Undoes the bonds of a host.
    ///
    /// # Errors
    /// The error of `Bond.destroy`.
    pub fn unbond(&self, host: &str) -> Result<(), Failure> {
        let (database, host) = (self.database(), self.host(host));
        let is_its =
            |bond: &String| database.text("PIF", database.text("Bond", bond, "master"), "host") == host;
        let bonds = database.refs("Bond").into_iter().filter(is_its);
        bonds.into_iter().try_for_each(|bond| self.call("Bond.destroy", vec![Value::text(bond)]).map(drop))
    }

    /// Switches high availability on or off: only its flag, which keeps PIFs plugged.
    pub fn set_high_availability(&self, is_enabled: bool) {
        self.edit(|database| {
            let pool = database.pool();
            database.set("pool", &pool, "ha_enabled", Value::Bool(is_enabled));
        });
    }
}

fn answered(answer: Result<Value, Refusal>) -> Answer {
    answer.map_err(|refusal| match refusal {
        Refusal::Failure(failure) | Refusal::BadCharacter(failure) => failure,
        Refusal::HangUp => Failure::new("CONNECTION_LOST", [""]),
    })
}
