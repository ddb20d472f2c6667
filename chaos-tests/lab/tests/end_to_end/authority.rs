//! The CA with which XAPI hosts verify controllers is replaced under traffic: first by the operator, then by
//! another client.

use asterism_lab::{
    Authority, Keys, Lab, Result,
    files::{read, write},
    wait,
};
use asterism_xapi_sim::Value;

use super::{
    stage::{self, CALM, PATIENCE, end_to_end},
    xapi::{call, cluster},
};

const FILE: &str = "sdn-controller-ca.pem";
const POOLS: [u8; 2] = [1, 2];

/// Waits until every host of both pools trusts this authority, and no other.
fn wait_for_trust(lab: &Lab, what: &str, authority: &str) -> Result<()> {
    wait::until(what, PATIENCE, || {
        for host in lab.host_names().into_iter().filter(|host| POOLS.contains(&host.pool)) {
            let xapi = lab.xapi(host.pool)?.simulator().clone();
            let known = xapi.certificates(&format!("h{}", host.host));
            if known.get(FILE).is_none_or(|found| found.trim() != authority.trim()) {
                return Err(format!("{host} trusts another"));
            }
        }
        Ok(())
    })
}

#[test]
fn exclusive_xapi_hosts_stay_connected_while_the_controllers_ca_changes() {
    end_to_end!(|| {
        let mut lab = cluster(3)?;
        let probe = stage::probe(&lab)?;
        let pki = lab.dir().join("ovsdb-pki");
        let old = read(&pki.join("ca.pem"))?;
        wait_for_trust(&lab, "the first CA", &old)?;

        // A flush raises the revision of a fence.
        let fences = stage::Before::look(&lab)?.fences;
        let calm = probe.mark();
        let dir = lab.dir().join("new-pki");
        let next = Authority::create(&dir, "the next one", Keys::Rsa)?;
        let issued = next.issue("controller", &["controller.asterism".to_owned()], &[])?;
        let new = read(&issued.ca)?;
        write(&pki.join("ca.pem"), &format!("{old}{new}"))?;
        write(&pki.join("controller.key"), &read(&issued.key)?)?;
        write(&pki.join("controller.pem"), &read(&issued.cert)?)?;
        wait_for_trust(&lab, "the new CA", &new)?;
        assert_eq!(lab.fences()?, fences, "the same leader goes on");
        stage::wait_until_verified(&lab)?;
        stage::replace_leader(&mut lab)?;

        // Xen Orchestra's plugin starts with `override-certs`.
        let theirs = Authority::create(&lab.dir().join("their-pki"), "another", Keys::Rsa)?;
        let theirs = read(&theirs.issue("plugin", &[], &[])?.ca)?;
        for pool in POOLS {
            let xapi = lab.xapi(pool)?.simulator().clone();
            call(&xapi, "pool.certificate_uninstall", vec![Value::text(FILE)]);
            call(&xapi, "pool.certificate_install", vec![Value::text(FILE), Value::text(&theirs)]);
        }
        wait_for_trust(&lab, "ours again", &new)?;
        stage::replace_leader(&mut lab)?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        stage::assert_nothing_lost(&probe, calm)?;
        stage::wait_until_verified(&lab)?;
        Ok(())
    });
}
