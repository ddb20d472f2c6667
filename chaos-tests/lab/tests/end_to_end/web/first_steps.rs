//! The tasks of a new operator in the browser.

use asterism_lab::{Browser, HostName, Lab, Result, XAPI_PASSWORD};
use asterism_model::AccessRole;

use super::{ENTER, activate, browser_is_installed, go, inspect, operation::apply, sign_in};
use crate::end_to_end::stage::{self, end_to_end};

#[test]
fn external_an_operator_traces_restores_and_adds_a_pool_and_a_host() {
    if !browser_is_installed() {
        return;
    }
    end_to_end!(|| {
        let mut lab = stage::replicated_cluster(1, 2)?;
        lab.ctl("settings --default-tunnels shared")?;
        let (_server, browser) = sign_in(&lab, "alice", AccessRole::Operator)?;
        activate(&browser, ".card a", "Create network")?;
        browser.click("dialog label", "p1")?;
        assert_eq!(
            browser.text("dialog .field > span:not(details *)")?,
            "Name\nSubnet (DHCP)\nWay out (gateway)"
        );
        submit(&browser, "name", "blue")?;
        browser.expect("dialog pre", "network create blue --pool p1:storage --wait verified")?;
        activate(&browser, "dialog button", "Create")?;
        activate(&browser, "dialog a", "Open blue")?;
        browser.expect("main pre", "-o ovs-vsctl | ssh")?;
        let hosts = lab.host_names();
        stage::add_vms(&mut lab, "blue", &hosts)?;
        trace(&browser)?;

        add_subnet(&browser)?;
        go(&browser, "#/networks/blue")?;
        activate(&browser, "a.button", "Rename")?;
        submit(&browser, "to", "red")?;
        apply(&browser, "Rename")?;
        browser.expect("h1", "red")?;
        go(&browser, "#/networks")?;
        browser.expect("[aria-label=networks] td a", "blue-p1h2")?;
        assert!(!browser.text("[aria-label=networks]")?.contains("VLAN"), "the tag is no VLAN of the site");
        lab.asterctl_ok(&["network", "delete", "red", "--yes"])?;
        activate(&browser, "a.button", "Restore")?;
        submit(&browser, "name", "red")?;
        apply(&browser, "Restore")?;
        lab.network("red")?;

        add_silent_host(&browser)?;
        browser.run("window.fetch = () => new Promise(() => {})", &[])?;
        browser.expect("main.outdated [role=alert]", "not live")?;
        browser.expect("header .badge", "no answer")
    });
}

#[test]
fn external_an_empty_cluster_leads_to_an_xapi_pool() {
    if !browser_is_installed() {
        return;
    }
    end_to_end!(|| {
        let lab = Lab::builder().pools(1).xapi_pools(1).hosts(2).controllers(3).build()?;
        lab.init_cluster()?;
        let (_server, browser) = sign_in(&lab, "alice", AccessRole::Operator)?;
        activate(&browser, ".card a", "Add pool")?;
        browser.click("dialog option", "XCP-ng")?;
        browser.click("dialog option", "Trust on first use")?;
        let master = HostName { pool: 1, host: 1 }.management();
        browser.press("[name=address]", "", &format!("https://{master}"))?;
        browser.press("[name=password]", "", XAPI_PASSWORD)?;
        submit(&browser, "name", "p1")?;
        browser.expect("dialog pre", "--trust-on-first-use")?;
        assert!(!browser.text("dialog")?.contains(XAPI_PASSWORD));
        apply(&browser, "Add")?;
        browser.expect("td a", "p1/h2")?;
        browser.expect(".card a", "Create network")
    });
}

fn submit(browser: &Browser, field: &str, value: &str) -> Result<()> {
    browser.press(&format!("[name={field}]"), "", &format!("{value}{ENTER}"))
}

fn trace(browser: &Browser) -> Result<()> {
    activate(browser, "main a", "Trace two VMs")?;
    browser.click("[name=from] option", "blue-p1h1")?;
    browser.click("[name=to] option", "blue-p1h2")?;
    activate(browser, "main button", "Trace")?;
    browser.expect(".banner.ok", "No problem found")?;
    browser.expect(".outcome.ok .topology .link.traced", "p1/h2")?;
    browser.expect(".topology .vms", "blue-p1h2")?;
    inspect(browser, "trace")
}

fn add_subnet(browser: &Browser) -> Result<()> {
    go(browser, "#/networks/blue")?;
    activate(browser, "a.button", "Edit")?;
    browser.press("[name=subnet]", "", "10.7.0.0/24")?;
    browser.press("[name=dns]", "", "9.9.9.9, 1.1.1.1")?;
    inspect(browser, "subnet-form")?;
    submit(browser, "pins", "vm:vm-blue-p1h1=10.7.0.2")?;
    browser.expect(
        "dialog pre",
        "--subnet 10.7.0.0/24 --dns 9.9.9.9 --dns 1.1.1.1 --pin vm:vm-blue-p1h1=10.7.0.2",
    )?;
    browser.expect("dialog", "other DHCP servers")?;
    apply(browser, "Apply")?;
    browser.expect("[aria-label=VMs]", "10.7.0.2")?;
    browser.expect("main", "1 of 252 addresses taken")?;
    inspect(browser, "subnet")?;

    // A new prefix keeps the other fields.
    activate(browser, "a.button", "Edit")?;
    browser.press("[name=subnet]", "", &"\u{e003}".repeat("10.7.0.0/24".len()))?;
    submit(browser, "subnet", "10.7.0.0/23 ")?;
    browser.expect("dialog pre", "network update blue --subnet 10.7.0.0/23 --wait")?;
    apply(browser, "Apply")?;

    activate(browser, "a.button", "Declare")?;
    browser.press("[name=name]", "", "db")?;
    submit(browser, "tags", "sql, prod")?;
    browser.expect("dialog pre", "interface set blue db --tag sql --tag prod")?;
    apply(browser, "Apply")?;
    browser.expect("[aria-label=interfaces]", "prod")?;
    inspect(browser, "interfaces")
}

fn add_silent_host(browser: &Browser) -> Result<()> {
    go(browser, "#/pools")?;
    activate(browser, "a.button", "Add pool")?;
    submit(browser, "name", "site")?;
    apply(browser, "Add")?;
    activate(browser, "a.button", "Add host to site")?;
    // Nothing listens there in the namespaces of the laboratory's controllers.
    for (field, value) in [("name", "a"), ("management", "127.0.0.1"), ("transport", "storage")] {
        browser.press(&format!("[name={field}]"), "", value)?;
    }
    browser.expect("dialog pre", "host prepare site/a --address 127.0.0.1")?;
    inspect(browser, "add-host")?;
    submit(browser, "address", "10.20.9.1")?;
    apply(browser, "Add")?;
    go(browser, "#/")?;
    activate(browser, ".runbook summary", "A host does not answer")?;
    browser.expect(".runbook[open] td", "session lost")?;
    inspect(browser, "runbook")
}
