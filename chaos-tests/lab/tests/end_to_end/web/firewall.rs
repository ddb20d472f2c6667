//! From audit to enforcement in the browser, with real connections.

use std::time::Duration;

use asterism_lab::{Browser, Result, wait};
use asterism_model::AccessRole;

use super::{
    activate, browser_is_installed, go, inspect,
    operation::{apply, close},
    sign_in,
};
use crate::end_to_end::stage::{self, PATIENCE, end_to_end};

const UNDECIDED: &str = "the firewall may refuse all traffic";

#[test]
fn external_an_operator_audits_and_enforces_a_firewall() {
    if !browser_is_installed() {
        return;
    }
    end_to_end!(|| {
        let mut lab = stage::replicated_cluster(1, 2)?;
        lab.create_network("blue", &[1], &[])?;
        let hosts = lab.host_names();
        stage::add_vms(&mut lab, "blue", &hosts)?;
        let vms = Vec::from_iter(lab.vms());
        let (web, db) = (vms[0], vms[1]);
        let connects = |port: u16, within| -> Result<bool> {
            let (client, server) = (lab.netns(web.name())?, lab.netns(db.name())?);
            Ok(client.connect(&server, (db.address(), port).into(), within)?.is_some())
        };
        let (_server, browser) = sign_in(&lab, "alice", AccessRole::Operator)?;
        browser.expect("h1", "")?;
        go(&browser, "#/networks/blue")?;
        activate(&browser, "a.button", "Firewall")?;
        preview(&browser, "Start an audit", &[], "traffic pauses")?;
        apply(&browser, "Apply")?;
        assert!(connects(22, PATIENCE)? && connects(5432, PATIENCE)?);
        browser.expect("td", "tcp/5432")?;

        go(&browser, "#/networks")?;
        activate(&browser, "td a", "audit")?;
        add_group(&browser, &lab.selector(db))?;
        add_rule(&browser)?;
        browser.expect("td", "allowed by rule sql")?;

        let lost = format!("will be refused ({} -> {} tcp/22)", web.port(), db.port());
        preview(&browser, "Settings", &[("[name=mode]", "enforce")], &lost)?;
        inspect(&browser, "firewall-preview")?;
        apply(&browser, "Apply")?;
        lab.wait_for_revalidation()?;
        assert!(connects(5432, PATIENCE)? && !connects(22, Duration::from_millis(300))?);
        browser.expect(".heading .badge", "enforce")?;
        wait::until("the rule has a hit", PATIENCE, || {
            let hits = browser.text("[aria-label=rules] tr:first-child td:nth-child(6)")?;
            if hits.trim().parse::<u64>().is_ok_and(|hits| hits > 0) { Ok(()) } else { Err(hits) }
        })?;
        inspect(&browser, "firewall")?;

        go(&browser, &format!("#/trace?from={}&to={}&service=tcp/22", web.mac(), db.mac()))?;
        browser.expect(".banner.critical", "tcp/22 is refused by default")?;
        browser.expect(".outcome.critical", "")?;
        browser.expect("a.button", "Allow")?;
        go(&browser, &format!("#/trace?from={}&to={}", db.mac(), web.mac()))?;
        browser.expect(".banner.warning", UNDECIDED)?;
        assert_eq!(browser.text(".banner.ok, .outcome.ok")?, "");
        stage::wait_for_output(&lab, &format!("trace {} {}", db.mac(), web.mac()), 0, UNDECIDED)?;

        go(&browser, "#/firewall/blue")?;
        activate(&browser, "td a.button", "Remove")?;
        browser.expect("dialog .banner.critical", "now allowed by rule sql")?;
        apply(&browser, "Remove")?;

        activate(&browser, "td a[href$='ports=tcp/22']", "Allow")?;
        let rule = format!("--from {} --to {} tcp/22", lab.selector(web), lab.selector(db));
        browser.expect("dialog pre", &rule)?;
        apply(&browser, "Apply")?;
        lab.wait_for_revalidation()?;
        assert!(connects(22, PATIENCE)?);

        activate(&browser, "a.button", "Delete")?;
        apply(&browser, "Remove")?;
        browser.expect("main", "has no firewall")
    });
}

/// Picks a VM and types a tag. A second group of that name is refused.
fn add_group(browser: &Browser, selector: &str) -> Result<()> {
    activate(browser, "a.button", "Add group")?;
    browser.press("[name=name]", "", "db")?;
    browser.press("textarea", "", "tag:<b>db</b>")?;
    browser.press(&format!(".picks [value='{selector}']"), "", " ")?;
    inspect(browser, "firewall-group")?;
    activate(browser, "dialog button", "Preview")?;
    browser.expect("dialog", "matches tag:<b>db</b>")?;
    browser.expect("dialog pre", selector)?;
    apply(browser, "Apply")?;
    let again = [("[name=name]", "db"), ("textarea", "tag:other")];
    preview(browser, "Add group", &again, "db is already among the groups")?;
    close(browser)
}

fn add_rule(browser: &Browser) -> Result<()> {
    activate(browser, "a.button", "Add rule")?;
    browser.click("[name=from] [value=any]", "")?;
    browser.click("[name=to] [value=db]", "")?;
    browser.press("[name=ports]", "", "tcp/5432")?;
    browser.press("[name=name]", "", "sql")?;
    activate(browser, "dialog button", "Preview")?;
    browser.expect("dialog pre", "asterctl firewall allow blue sql --from any --to db tcp/5432")?;
    apply(browser, "Apply")
}

/// Opens a form, fills it in, and expects a text in its preview.
fn preview(browser: &Browser, button: &str, fields: &[(&str, &str)], expected: &str) -> Result<()> {
    activate(browser, "a.button", button)?;
    fields.iter().try_for_each(|(field, keys)| browser.press(field, "", keys))?;
    activate(browser, "dialog button", "Preview")?;
    browser.expect("dialog", expected)
}
