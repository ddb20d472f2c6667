//! Bonds: a master PIF that takes the address of one of its members.

use std::time::Duration;

use super::{
    Call,
    host::follow_management,
    pif::{bridge, is_null, plug, unplug},
    tunnel::{create_rows, free_device},
    vlan, void,
};
use crate::{
    failure::{Answer, Failure},
    pool::Pool,
    value::{NULL, Value},
};

/// How long each step in the move of a VLAN lasts.
const STEP: Duration = Duration::from_millis(500);

/// The settings that go from the primary member to the master, and back.
const SETTINGS: &[&str] = &[
    "ip_configuration_mode",
    "IP",
    "netmask",
    "gateway",
    "DNS",
    "ipv6_configuration_mode",
    "IPv6",
    "ipv6_gateway",
    "management",
];

pub(super) fn perform(call: &Call<'_>, name: &str) -> Option<Answer> {
    Some(match name {
        "create" => create(call),
        "destroy" => call.object("Bond", 0).and_then(|bond| destroy(call.pool, &bond)),
        _ => return None,
    })
}

fn create(call: &Call<'_>) -> Answer {
    let network = call.object("network", 0)?;
    let members = call.argument(1).as_texts();
    let pool = call.pool;
    for member in &members {
        if !pool.read(|database| database.has("PIF", member)) {
            return Err(Failure::handle_invalid("PIF", member));
        }
        if pool.read(|database| !is_null(database.text("PIF", member, "bond_slave_of"))) {
            return Err(Failure::new("PIF_ALREADY_BONDED", [member]));
        }
    }
    let Some(first) = members.first() else {
        return Err(Failure::new("PIF_BOND_NEEDS_MORE_MEMBERS", [""; 0]));
    };
    let host = pool.read(|database| database.text("PIF", first, "host").to_owned());
    pool.host(&host)?;
    if members.iter().any(|pif| pool.read(|database| database.text("PIF", pif, "host") != host)) {
        return Err(Failure::bare("PIF_BOND_CROSSES_HOST"));
    }
    let mode = Some(call.text(3)).filter(|mode| !mode.is_empty()).unwrap_or("balance-slb");
    let (bond, master) = pool.write(|database| {
        let has_address = |pif: &&String| database.text("PIF", pif, "ip_configuration_mode") != "None";
        let is_management = |pif: &&String| database.is_true("PIF", pif, "management");
        let primary =
            members.iter().find(is_management).or_else(|| members.iter().find(has_address)).unwrap_or(first);
        let given = call.text(2);
        let mac = if given.is_empty() { database.text("PIF", primary, "MAC") } else { given }.to_owned();
        let settings: Vec<_> =
            SETTINGS.iter().map(|field| (*field, database.get("PIF", primary, field).clone())).collect();
        let device = free_device(database, &host, "bond");
        let metrics = database.create("PIF_metrics", []);
        let own = [
            ("device", Value::text(device)),
            ("network", Value::text(&network)),
            ("host", Value::text(&host)),
            ("MAC", Value::text(mac)),
            ("MTU", Value::Int(-1)),
            ("VLAN", Value::Int(-1)),
            ("metrics", Value::text(metrics)),
            ("currently_attached", Value::Bool(false)),
            ("properties", Value::map([("gro", "on")])),
        ];
        let master = database.create("PIF", own.into_iter().chain(settings));
        if database.texts("PIF", &master, "IPv6").is_empty() {
            database.set("PIF", &master, "IPv6", Value::texts([""]));
        }
        let fields = [
            ("master", Value::text(&master)),
            ("primary_slave", Value::text(primary)),
            ("mode", Value::text(mode)),
            (
                "properties",
                if call.argument(4) == &Value::Null { Value::Map(vec![]) } else { call.argument(4).clone() },
            ),
        ];
        let bond = database.create("Bond", fields);
        for member in &members {
            database.set("PIF", member, "bond_slave_of", Value::text(&bond));
            for field in SETTINGS {
                let kind = &crate::datamodel::class("PIF").and_then(|class| class.field(field));
                let default = kind.map_or(Value::Null, |field| field.default.clone());
                database.set("PIF", member, field, default);
            }
            database.set("PIF", member, "currently_attached", Value::Bool(false));
        }
        (bond, master)
    });
    follow_management(pool, &master);
    members.iter().try_for_each(|member| move_vlans(pool, member, &master))?;
    let moved: Vec<String> = members.iter().flat_map(|member| move_tunnels(pool, member, &master)).collect();
    plug(pool, &master)?;
    plug_all(pool, &moved)?;
    Ok(Value::text(bond))
}

/// Another client may destroy a tunnel meanwhile.
fn plug_all(pool: &Pool, pifs: &[String]) -> Result<(), Failure> {
    pifs.iter().try_for_each(|pif| match plug(pool, pif) {
        Err(failure) if pool.read(|database| database.has("PIF", pif)) => Err(failure),
        Ok(()) | Err(_) => Ok(()),
    })
}

/// Recreates a PIF's tunnels on another PIF, with new references. Their bridges and ports stay. Returns the
/// access PIFs that were plugged.
fn move_tunnels(pool: &Pool, from: &str, to: &str) -> Vec<String> {
    pool.write(|database| {
        let mut plugged = Vec::new();
        for tunnel in database.texts("PIF", from, "tunnel_transport_PIF_of") {
            let access = database.text("tunnel", &tunnel, "access_PIF").to_owned();
            let network = database.text("PIF", &access, "network").to_owned();
            let protocol = database.text("tunnel", &tunnel, "protocol").to_owned();
            let (_, moved) = create_rows(database, to, &network, &protocol);
            plugged.extend(database.is_true("PIF", &access, "currently_attached").then_some(moved));
            database.destroy("tunnel", &tunnel);
            database.destroy("PIF", &access);
        }
        plugged
    })
}

/// Unplugs, replaces and plugs one VLAN after the other. Tunnels over them keep the reference of the old PIF.
fn move_vlans(pool: &Pool, from: &str, to: &str) -> Result<(), Failure> {
    let before = pool.read(Clone::clone);
    for vlan in before.texts("PIF", from, "VLAN_slave_of") {
        let old = before.text("VLAN", &vlan, "untagged_PIF");
        let host = pool.host(before.text("PIF", old, "host"))?;
        pool.agent
            .bridge_down(&host, &bridge(&before, old).name)
            .map_err(|error| Failure::internal(error.0))?;
        pool.write(|database| database.set("PIF", old, "currently_attached", Value::Bool(false)));
        pool.sleep(pool.clock.scaled(STEP));
        let new = pool.write(|database| {
            let tag = database.row("VLAN", &vlan)?.get("tag").as_int();
            let (_, new) = vlan::create_rows(database, to, tag, before.text("PIF", old, "network"));
            for field in SETTINGS {
                database.set("PIF", &new, field, database.get("PIF", old, field).clone());
            }
            database.destroy("VLAN", &vlan);
            database.destroy("PIF", old);
            Some(new)
        });
        pool.sleep(pool.clock.scaled(STEP));
        plug_all(pool, new.filter(|_| before.is_true("PIF", old, "currently_attached")).as_slice())?;
    }
    Ok(())
}

/// VLANs and tunnels over the bond go back to its primary member.
fn destroy(pool: &Pool, bond: &str) -> Answer {
    let (master, primary, members) = pool.read(|database| {
        let text = |field: &str| database.text("Bond", bond, field).to_owned();
        (text("master"), text("primary_slave"), database.texts("Bond", bond, "slaves"))
    });
    move_vlans(pool, &master, &primary)?;
    let moved = move_tunnels(pool, &master, &primary);
    if !pool.read(|database| database.is_true("PIF", &master, "management")) {
        unplug(pool, &master)?;
    }
    pool.write(|database| {
        for field in SETTINGS {
            let value = database.get("PIF", &master, field).clone();
            database.set("PIF", &primary, field, value);
        }
        if database.text("PIF", &primary, "ipv6_configuration_mode") == "None" {
            database.set("PIF", &primary, "IPv6", Value::Set(Vec::new()));
        }
        for member in &members {
            database.set("PIF", member, "bond_slave_of", Value::text(NULL));
        }
        database.destroy("Bond", bond);
        database.destroy("PIF", &master);
    });
    follow_management(pool, &primary);
    plug_all(pool, &[members, moved].concat())?;
    void()
}
