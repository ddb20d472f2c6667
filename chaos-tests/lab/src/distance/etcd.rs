//! Three etcd on the controllers' machines, with mutual TLS and otherwise their defaults.

use std::{collections::BTreeMap, path::PathBuf, process::Command};

use anyhow::{Context, Result, ensure};
use asterism_lab::{Daemon, Identity, Lab, Tool, controller_address};
use serde_json::Value;

use super::{SITES, controllers::Contender};

const CLIENT_PORT: u16 = 2379;
const PEER_PORT: u16 = 2380;

pub(super) struct Etcd {
    /// Of all members and the client.
    identity: Identity,
    daemons: BTreeMap<u8, Daemon>,
}

impl Etcd {
    pub fn new(lab: &mut Lab) -> Result<Self> {
        for (program, argument) in [("etcd", "--version"), ("etcdctl", "version")] {
            Tool::new(program).arg(argument).run("looking for the packages etcd-server and etcd-client")?;
        }
        let identity = lab.authority().issue("etcd", &[], &SITES.map(controller_address))?;
        let mut etcd = Self { identity, daemons: BTreeMap::new() };
        SITES.into_iter().try_for_each(|member| etcd.start(lab, member))?;
        Ok(etcd)
    }

    fn etcdctl(&self, lab: &Lab, members: [u8; 3], line: &str) -> Result<String> {
        let Identity { ca, cert, key } = &self.identity;
        let tool = Tool::new("etcdctl").args(line.split(' ')).inside(lab.operator().netns());
        let tool = tool.env("ETCDCTL_CACERT", ca).env("ETCDCTL_CERT", cert).env("ETCDCTL_KEY", key);
        let endpoints = members.map(|member| url(member, CLIENT_PORT)).join(",");
        Ok(tool.env("ETCDCTL_ENDPOINTS", endpoints).run("asking etcd")?)
    }
}

impl Contender for Etcd {
    fn name(&self) -> &'static str {
        "etcd"
    }

    fn leader(&self, lab: &Lab) -> Result<(u8, u64)> {
        let all: [Value; 3] = serde_json::from_str(&self.etcdctl(lab, SITES, "endpoint status -w json")?)?;
        let all = all.map(|mut member| member["Status"].take());
        ensure!(all.iter().all(|it| it["leader"] == all[0]["leader"]), "the members disagree: {all:?}");
        let leader = all.iter().position(|it| it["header"]["member_id"] == it["leader"]);
        let leader = leader.context("no member leads")?;
        Ok((SITES[leader], all[leader]["raftTerm"].as_u64().context("the status has no term")?))
    }

    fn write(&mut self, lab: &Lab, members: [u8; 3]) -> Result<()> {
        self.etcdctl(lab, members, "put pool spare").map(drop)
    }

    fn kill(&mut self, _: &mut Lab, member: u8) -> Result<()> {
        self.daemons.remove(&member).map(drop).context("this etcd does not run")
    }

    fn start(&mut self, lab: &mut Lab, member: u8) -> Result<()> {
        let (client, peer) = (url(member, CLIENT_PORT), url(member, PEER_PORT));
        let members = SITES.map(|member| format!("{member}={}", url(member, PEER_PORT))).join(",");
        let line = format!(
            "--name={member} --initial-cluster={members} --logger=zap --listen-client-urls={client} \
             --advertise-client-urls={client} --listen-peer-urls={peer} --initial-advertise-peer-urls={peer}"
        );
        let mut command = Command::new("etcd");
        command.args(line.split(' ')).current_dir(lab.dir());
        let Identity { ca, cert, key } = &self.identity;
        for prefix in ["--", "--peer-"] {
            command.arg(format!("{prefix}client-cert-auth"));
            for (name, file) in [("trusted-ca", ca), ("cert", cert), ("key", key)] {
                command.arg(format!("{prefix}{name}-file")).arg(file);
            }
        }
        let (log, _) = self.log(lab, member)?;
        let netns = lab.controller_mut(member)?.netns();
        self.daemons.insert(member, Daemon::start(format!("etcd {member}"), command, netns, &log)?);
        Ok(())
    }

    fn log(&self, lab: &mut Lab, member: u8) -> Result<(PathBuf, &'static str)> {
        Ok((lab.controller_mut(member)?.dir().join("etcd.log"), "became leader at term"))
    }
}

fn url(member: u8, port: u16) -> String {
    format!("https://{}:{port}", controller_address(member))
}
