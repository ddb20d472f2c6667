//! A pool's administrator changes the VLAN under a gateway.

use asterism_lab::{Lab, OFFICE, Result, wait};

use super::{
    super::stage::{PATIENCE, end_to_end, wait_for_output},
    FAR, isolated, vm_on,
};

const HOSTS: [&str; 3] = ["h1", "h2", "h3"];

#[test]
fn a_gateway_follows_neither_a_reused_name_nor_a_changed_tag() {
    end_to_end!(|| {
        let lab = isolated(1, "")?;
        let (xapi, far) = (lab.xapi(1)?.simulator(), vm_on(FAR));
        let remove =
            |label| HOSTS.iter().for_each(|host| xapi.remove_vlan(host, label).expect("it is unused"));
        let add = |label, tag| {
            HOSTS.iter().for_each(|host| xapi.add_vlan(host, "site", tag, label).expect("it is free"))
        };
        let confirm =
            |label| format!("network update blue --gateway p1:network={label} --yes --wait verified");
        let is_reached = || lab.netns(OFFICE)?.ping(lab.vm(&far)?.address().into());
        lab.ctl(&confirm(OFFICE))?;
        lab.ctl("network create red --pool p1:xenbr0 --gateway p1:xenbr2,vlan=200 --yes --wait verified")?;
        lab.wait_for_ping(&far, OFFICE, PATIENCE)?;
        wait_for_output(&lab, "network show blue", 0, "office (VLAN 120) in pool p1")?;
        let (file, export) =
            (lab.dir().join("export.yaml"), wait_for_output(&lab, "export", 0, "label: office")?);
        std::fs::write(&file, export).expect("the laboratory's directory is writable");
        let apply = format!("apply -f {} --yes --wait committed", file.display());

        // After a restart, XAPI gives the lowest free name to the next network.
        xapi.restart_toolstack("h1");
        remove(OFFICE);
        xapi.destroy_network(OFFICE).expect("it has no tunnels");
        add("dmz", 120);
        wait_for_output(&lab, "verify blue", 9, "is now another network, dmz (VLAN 120)")?;
        lab.ctl(&apply)?;
        wait_for_output(&lab, "verify blue", 9, "is now another network")?;
        wait_until_blue_has_no_port(&lab)?;
        assert!(!is_reached()?);
        wait_for_output(
            &lab,
            "network update blue --gateway p1:network=dmz",
            2,
            "machine on dmz (VLAN 120)",
        )?;
        lab.ctl(&confirm("dmz"))?;
        lab.wait_for_ping(&far, OFFICE, PATIENCE)?;
        assert!(lab.ctl(&apply).unwrap_err().chain().contains("confirmed: it is dmz"));

        remove("dmz");
        add("dmz", 200);
        wait_for_output(&lab, "verify blue", 9, "is now dmz (VLAN 200)")?;
        wait_until_blue_has_no_port(&lab)?;
        wait_for_output(&lab, "verify red", 0, "")?;
        assert!(lab.ctl(&confirm("dmz")).unwrap_err().chain().contains("`red` uses this VLAN"));
        remove("dmz");
        add("dmz", 120);
        lab.wait_for_ping(&far, OFFICE, PATIENCE)
    });
}

fn wait_until_blue_has_no_port(lab: &Lab) -> Result<()> {
    wait::until("no host has av1", PATIENCE, || {
        let find = lab.hosts().map(|host| host.vsctl().run("--bare --columns=tag find Port name=av1"));
        let tags = find.collect::<Result<String>>()?;
        if tags.trim().is_empty() { Ok(()) } else { Err(tags) }
    })
}
