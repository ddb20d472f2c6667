//! Hosts: maintenance, removal, plugins.

use std::time::Duration;

use super::{Call, pif, sdn_controller, void};
use crate::{
    failure::{Answer, Failure},
    pool::Pool,
    value::Value,
};

/// How long `host.address` is empty while the management interface moves.
const WITHOUT_ADDRESS: Duration = Duration::from_millis(200);

pub(super) fn perform(call: &Call<'_>, name: &str) -> Option<Answer> {
    let host = || call.object("host", 0);
    Some(match name {
        "disable" => host().and_then(|host| enable(call.pool, &host, false)),
        "enable" => host().and_then(|host| enable(call.pool, &host, true)),
        "destroy" => host().and_then(|host| destroy(call.pool, &host)),
        "get_servertime" => host().map(|_| Value::Date(call.pool.clock.date())),
        "get_server_localtime" => host().map(|_| Value::Date(call.pool.clock.date())),
        "get_management_interface" => host().and_then(|host| management_interface(call.pool, &host)),
        "management_reconfigure" => call.object("PIF", 0).and_then(|pif| move_management(call.pool, &[pif])),
        "call_plugin" => call_plugin(call),
        "migrate_receive" => host().map(|host| migrate_receive(call, &host)),
        "set_hostname_live" => host().and_then(|host| {
            call.pool.write(|database| database.set("host", &host, "hostname", call.argument(1).clone()));
            void()
        }),
        _ => return None,
    })
}

fn enable(pool: &Pool, host: &str, is_enabled: bool) -> Answer {
    pool.host(host)?;
    pool.write(|database| database.set("host", host, "enabled", Value::Bool(is_enabled)));
    void()
}

/// Only the host's row goes at once; PIFs, tunnels and metrics dangle until the garbage is collected.
pub(crate) fn destroy(pool: &Pool, host: &str) -> Answer {
    pool.write(|database| {
        if database.is_live(host) {
            return Err(Failure::new("HOST_IS_LIVE", [host]));
        }
        for vm in database.texts("host", host, "resident_VMs") {
            database.set("VM", &vm, "resident_on", Value::null_ref());
            database.set("VM", &vm, "power_state", Value::text("Halted"));
        }
        database.destroy("host", host);
        let pool = database.pool();
        database.touch("pool", &pool);
        void()
    })
}

fn management_interface(pool: &Pool, host: &str) -> Answer {
    let found = pool.read(|database| {
        let pifs = database.texts("host", host, "PIFs");
        pifs.into_iter().find(|pif| database.is_true("PIF", pif, "management"))
    });
    found.map(Value::text).ok_or_else(|| Failure::bare("HOST_HAS_NO_MANAGEMENT_IP"))
}

/// Makes each PIF the management interface of its host. Tunnels and addresses stay where they are.
pub(super) fn move_management(pool: &Pool, pifs: &[String]) -> Answer {
    if let Some(bare) = pifs.iter().find(|it| !pool.read(|database| pif::has_address(database, it))) {
        return Err(Failure::new("PIF_HAS_NO_NETWORK_CONFIGURATION", [bare]));
    }
    for new in pifs {
        pif::plug(pool, new)?;
        pool.write(|database| {
            for other in database.texts("host", database.text("PIF", new, "host"), "PIFs") {
                database.set("PIF", &other, "management", Value::Bool(other == *new));
            }
        });
        follow_management(pool, new);
    }
    void()
}

/// If the PIF is the management interface now, its host shows no address for a moment, and then the PIF's.
pub(super) fn follow_management(pool: &Pool, pif: &str) {
    if pool.read(|database| database.is_true("PIF", pif, "management")) {
        let [host, address] =
            ["host", "IP"].map(|field| pool.read(|database| database.get("PIF", pif, field).clone()));
        pool.write(|database| database.set("host", host.as_text(), "address", Value::text("")));
        pool.sleep(pool.clock.scaled(WITHOUT_ADDRESS));
        pool.write(|database| database.set("host", host.as_text(), "address", address));
    }
}

/// Returns the destination for an incoming VM.
fn migrate_receive(call: &Call<'_>, host: &str) -> Value {
    call.pool.read(|database| {
        let address = |host: &str| database.text("host", host, "address").to_owned();
        let service =
            |name: &str| format!("http://{}/services/{name}?session_id={}", address(host), call.session);
        Value::map([
            ("SM", service("SM")),
            ("host", host.to_owned()),
            ("master", format!("http://{}", address(&database.master()))),
            ("session_id", call.session.clone()),
            ("xenops", service("xenops")),
        ])
    })
}

/// Simulated hosts have only the plugin that configures their switch.
fn call_plugin(call: &Call<'_>) -> Answer {
    call.pool.host(call.text(0))?;
    if (call.text(1), call.text(2)) != ("openvswitch-config-update", "update") {
        return Err(Failure::new("XENAPI_MISSING_PLUGIN", [call.text(1)]));
    }
    sdn_controller::notify_host(call.pool, call.text(0));
    Ok(Value::text(""))
}
