//! No frame reaches another network in the same tunnels.

use std::collections::BTreeSet;

use asterism_lab::frames::{BROADCAST, FrameSocket, frame, spare_mac};
use asterism_lab::{HostName, Lab, Result, wait};

use super::{NETWORKS, create_both, vm_on};
use crate::end_to_end::mesh::wait_for;
use crate::end_to_end::stage::{self, CALM, PATIENCE, end_to_end};

const DOT1Q: u16 = 0x8100;
const DOT1AD: u16 = 0x88a8;
/// Guests try the tags of both networks.
const ONE_TAG: [[u16; 2]; 5] = [[DOT1Q, 1], [DOT1Q, 2], [DOT1AD, 1], [DOT1AD, 2], [DOT1Q, 7]];
const PRIORITY_TAG: [u16; 2] = [DOT1Q, 0];

#[test]
fn neither_equal_addresses_nor_tags_of_guests_join_two_networks() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        create_both(&mut lab)?;
        let (center, leaf) = (lab.root("blue")?, lab.leaves("blue")?[0]);
        let standby = lab.host_names().into_iter().find(|host| ![center, leaf].contains(host)).unwrap();

        // The center has each of these addresses behind two tunnels at once.
        for (host, other) in [(leaf, standby), (standby, leaf)] {
            let line = format!("link set eth0 address {}\n", lab.vm(&vm_on("blue", other))?.mac());
            lab.vm(&vm_on("red", host))?.netns().ip("copying a MAC address", line)?;
        }
        drop(stage::probe(&lab)?);

        for limits in [[1, 1, 1], [1, 2, 2], [2, 1, 2], [2, 2, 1], [2, 2, 2]] {
            let hosts = [leaf, center, standby].into_iter().zip(limits);
            hosts.clone().try_for_each(|(host, limit)| stage::set_vlan_limit(&lab, host, limit))?;
            assert_apart(&lab, leaf, &Vec::from_iter(hosts.skip(1)))?;
        }
        Ok(())
    });
}

#[test]
fn edited_links_are_restored() {
    const READ: &str = "get Port aq1-z0001 tag vlan_mode trunks cvlans protected \
        -- get Port am1-z0001 tag protected -- get Interface am1-z0001 options -- port-to-br aq1-z0001";
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        create_both(&mut lab)?;
        let [edited, other] = [1, 2].map(|host| HostName::new(1, host));
        let vsctl = |lab: &Lab, line: &str| lab.host(edited)?.vsctl().run(line);
        let correct = vsctl(&lab, READ)?;
        let assert_restored = |lab: &Lab, edit: &str| {
            wait_for(&format!("`{edit}` is undone"), || Ok(vsctl(lab, READ)? == correct))?;
            stage::wait_until_verified(lab)?;
            assert_apart(lab, edited, &[(other, 1)])
        };

        // These edits open no other VLAN, even while nobody repairs them.
        lab.controller_mut(1)?.kill()?;
        for edit in ["clear Port aq1-z0001 vlan_mode", "clear Port aq1-z0001 tag"] {
            vsctl(&lab, edit)?;
            assert_apart(&lab, edited, &[])?;
            assert_apart(&lab, other, &[])?;
        }
        lab.controller_mut(1)?.start()?;
        assert_restored(&lab, "clear Port aq1-z0001 vlan_mode tag")?;

        for edit in [
            "set Port aq1-z0001 tag=2",
            "set Port aq1-z0001 cvlans=5 protected=true",
            "set Port am1-z0001 tag=2",
            "set Interface am1-z0001 options:peer=aq2-z0001",
            "del-port aq1-z0001",
        ] {
            vsctl(&lab, edit)?;
            assert_restored(&lab, edit)?;
        }
        Ok(())
    });
}

/// Both VMs of a host broadcast with up to two tags, and no VM of the other network may see that. The VMs on
/// `receivers` must get untagged frames unchanged, and those with one tag if the given `vlan-limit` is 2.
fn assert_apart(lab: &Lab, sender: HostName, receivers: &[(HostName, u8)]) -> Result<()> {
    // The source tells the networks apart. Each stack of tags has its own, and so its own cached flow.
    let outer = || ONE_TAG.into_iter().chain([PRIORITY_TAG]);
    let double = outer().flat_map(|outer| ONE_TAG.map(|inner| vec![outer, inner]));
    let stacks = Vec::from_iter([vec![]].into_iter().chain(outer().map(|tag| vec![tag])).chain(double));
    let frames = [0, 1000].map(|first| {
        Vec::from_iter(
            (first..).zip(&stacks).map(|(number, tags)| frame(BROADCAST, spare_mac(number), tags, &[])),
        )
    });

    let (mut senders, mut captures, mut missing) = (Vec::new(), Vec::new(), BTreeSet::new());
    for (index, network) in NETWORKS.into_iter().enumerate() {
        senders.push(FrameSocket::open(lab.vm(&vm_on(network, sender))?.netns(), "eth0")?);
        for host in lab.hosts() {
            // The host's end of the NIC shows the frames with all their tags.
            let vm = lab.vm(&vm_on(network, host.name()))?;
            captures.push((vm.name(), FrameSocket::open(host.netns(), &vm.port())?, &frames[1 - index]));
        }
        for (host, limit) in receivers {
            let passing = &frames[index][..=if *limit == 2 { ONE_TAG.len() } else { 0 }];
            missing.extend(passing.iter().map(|frame| (vm_on(network, *host), frame.clone())));
        }
    }
    wait::until(format!("frames from {sender} reach {receivers:?}"), PATIENCE, || {
        // The second copy takes the cached flow.
        for _ in 0..2 {
            for (socket, frames) in senders.iter().zip(&frames) {
                frames.iter().for_each(|frame| socket.send(frame));
            }
            wait::pause(CALM / 5);
        }
        for (vm, capture, foreign) in &captures {
            for got in capture.take() {
                let leaked = foreign.iter().find(|sent| sent[6..12] == got[6..12]);
                assert!(leaked.is_none(), "{vm} got {got:02x?}, sent as {leaked:02x?}; limits {receivers:?}");
                missing.remove(&((*vm).to_owned(), got));
            }
        }
        missing.first().map_or(Ok(()), |(vm, frame)| Err(format!("{vm} lacks {frame:02x?}")))
    })
}
