//! Connections of a VM that migrates.

use asterism_lab::{HostName, Lab, Result};

use super::{Guarded, REFUSED, SQL, SSH, arrives, carries};
use crate::end_to_end::stage::{self, PATIENCE, end_to_end};

#[test]
fn a_migration_to_another_pool_keeps_tcp_connections_and_costs_a_udp_reply() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::cluster(3, 1)?, "", "closed")?;
        let target = HostName::new(3, 1);
        keep_connections(&mut guarded, target, Lab::move_vm)?;

        let (client, server) = (guarded.socket("web", 6000)?, guarded.socket("db", SQL)?);
        let (web, db) = (guarded.address("web", 6000)?, guarded.address("db", SQL)?);
        assert!(arrives(&client, db, &server, PATIENCE));
        guarded.lab.move_vm("db", target)?;
        guarded.announce("db")?;
        guarded.check()?;
        // The new host has not seen the request.
        assert!(!arrives(&server, web, &client, REFUSED));
        while server.recv(&mut [0]).is_ok() {}
        assert!(arrives(&client, db, &server, PATIENCE) && arrives(&server, web, &client, PATIENCE));
        Ok(())
    });
}

/// Migrates `db` there and back. On one idle connection the client speaks first, on another the server.
pub(super) fn keep_connections(
    guarded: &mut Guarded,
    target: HostName,
    migrate: fn(&mut Lab, &str, HostName) -> Result<()>,
) -> Result<()> {
    let (first, mut second) = (guarded.connect("web", "db", SQL)?, guarded.connect("web", "db", SQL)?);
    second.reverse();
    for host in [target, guarded.away] {
        migrate(&mut guarded.lab, "db", host)?;
        guarded.announce("db")?;
        for [one, other] in [&first, &second] {
            assert!(carries(one, other, PATIENCE) && carries(other, one, PATIENCE), "{one:?} on {host}");
        }
        assert!(guarded.refuses("web", "db", SSH)?);
        guarded.check()?;
    }
    Ok(())
}
