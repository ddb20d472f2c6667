//! Only the browser that got the URL can use `asterctl web`.

use std::{fs, os::unix::fs::PermissionsExt};

use asterism_lab::{Browser, Lab, Result, Tool, WebServer, wait};
use asterism_model::AccessRole;

use super::{browser_is_installed, inspect};
use crate::end_to_end::stage::{PATIENCE, end_to_end};

#[test]
fn external_other_origins_other_host_names_and_wrong_or_used_tokens_are_refused() {
    if !browser_is_installed() {
        return;
    }
    end_to_end!(|| {
        let lab = Lab::builder().pools(0).controllers(1).build()?;
        lab.init_cluster()?;
        let opener = lab.dir().join("opener");
        fs::write(&opener, "#!/bin/sh\nln -s \"$1\" \"$0.link\"\n").unwrap();
        fs::set_permissions(&opener, fs::Permissions::from_mode(0o755)).unwrap();
        let server = WebServer::start(&lab, "alice", AccessRole::Operator, Some(opener.clone()))?;
        let url = server.url()?;
        let (origin, token) = url.split_once("/#token=").unwrap();
        let (session, status) = (format!("{origin}/session"), format!("{origin}/v1/status"));

        let browser = Browser::start(&lab)?;
        browser.open(&format!("{origin}/#token=wrong"))?;
        browser.expect("h1", "Not signed in")?;
        let link = || fs::read_link(opener.with_extension("link")).map_err(|error| error.to_string());
        let file = wait::until("the file for the browser", PATIENCE, link)?;
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
        browser.open(&format!("file://{}", file.display()))?;
        browser.expect("header", "alice (operator)")?;
        assert_eq!(browser.run("return location.hash", &[])?, "#/");
        inspect(&browser, "empty")?;
        request(&lab, 401, &[&session, "-d", token])?;

        let next_url = server.url()?;
        let (_, token) = next_url.split_once("/#token=").unwrap();
        request(&lab, 401, &[&status])?;
        request(&lab, 401, &[&status, "--oauth2-bearer", token])?;
        request(&lab, 413, &[&session, "-d", &"a".repeat(2000)])?;
        let api_token = browser.run("return localStorage.getItem('asterism-token')", &[])?;
        let rebound = origin.replace("http://127.0.0.1", "Host: rebound.example");
        let requests: [&[&str]; 3] =
            [&[origin], &[&session, "-d", token], &[&status, "--oauth2-bearer", api_token.as_str().unwrap()]];
        for arguments in requests {
            for header in
                [&rebound, "Origin: http://other.example", "Origin: http://127.0.0.1:1", "Origin: null"]
            {
                request(&lab, 403, &[arguments, &["-H", header]].concat())?;
            }
            request(&lab, 200, arguments)?;
        }

        assert!(request(&lab, 200, &[origin])?.contains("content-security-policy: default-src 'none'"));
        let refusal = browser.run("document.body.innerHTML = '<b>x</b>'", &[]).unwrap_err();
        assert!(refusal.to_string().contains("TrustedHTML"), "{refusal}");
        drop(server);
        browser.expect("[role=alert]", "asterctl web does not answer")
    });
}

/// Asserts the status, and returns the response with its headers.
fn request(lab: &Lab, status: u16, arguments: &[&str]) -> Result<String> {
    let curl = Tool::new("curl").args(["-sSi", "--noproxy", "*"]).args(arguments);
    let response = curl.inside(lab.operator().netns()).run("requesting a page")?;
    assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{arguments:?}: {response}");
    Ok(response)
}
