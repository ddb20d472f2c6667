//! Drives a headless Chromium through ChromeDriver's WebDriver protocol.
//!
//! Each method fails with the driver's message. Those that name an element wait for it.

use std::{path::Path, process::Command, time::Duration};

use serde_json::{Value, json};

use super::DEADLINE;
use crate::{Lab, LabError, Netns, Result, Tool, daemon::Daemon, wait};

const PORT: u16 = 9515;
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The key of an element reference in WebDriver.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";
const FLAGS: [&str; 8] = [
    "--headless",
    // Each user is root in the laboratory, and Chromium's own sandbox does not work for root.
    "--no-sandbox",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--disable-component-update",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    // Clicks and screenshots must not meet an animation.
    "--force-prefers-reduced-motion",
];

#[derive(Debug)]
pub struct Browser {
    _driver: Daemon,
    netns: Netns,
    url: String,
}

impl Browser {
    /// Fails if a program that [`Self::start`] needs is missing.
    pub fn check() -> Result<()> {
        let doing = "looking for the packages chromium, chromium-driver and curl";
        ["chromedriver", "curl"].iter().try_for_each(|it| Tool::new(it).arg("--version").run(doing).map(drop))
    }

    pub fn start(lab: &Lab) -> Result<Self> {
        let netns = lab.operator().netns().clone();
        // The browser must not delay the switches' BFD.
        let mut command = Command::new("nice");
        command.arg("chromedriver").arg(format!("--port={PORT}"));
        command.envs(["HOME", "TMPDIR", "XDG_CONFIG_HOME", "XDG_CACHE_HOME"].map(|name| (name, lab.dir())));
        let driver = Daemon::start("chromedriver", command, &netns, &lab.dir().join("chromedriver.log"))?;
        let mut browser = Self { _driver: driver, netns, url: format!("http://127.0.0.1:{PORT}") };
        retry("ChromeDriver", || browser.call("status", None))?;
        let options =
            json!({"goog:chromeOptions": {"args": FLAGS}, "goog:loggingPrefs": {"browser": "SEVERE"}});
        let session = browser.post("session", &json!({"capabilities": {"alwaysMatch": options}}))?;
        browser.url += &format!("/session/{}", text(&session["sessionId"]));
        browser.resize(1360, 820)?;
        Ok(browser)
    }

    pub fn open(&self, url: &str) -> Result<()> {
        self.post("url", &json!({"url": url})).map(drop)
    }

    /// Runs the body of a function in the page, and returns its result. It may use `await`.
    pub fn run(&self, script: &str, arguments: &[Value]) -> Result<Value> {
        self.post("execute/sync", &json!({"script": script, "args": arguments}))
    }

    /// The text of all elements that match a CSS selector now.
    pub fn text(&self, selector: &str) -> Result<String> {
        let script =
            "return [...document.querySelectorAll(arguments[0])].map((it) => it.textContent).join('\\n')";
        Ok(text(&self.run(script, &[selector.into()])?).to_owned())
    }

    /// Waits for an element that matches a CSS selector and contains `content`.
    pub fn expect(&self, selector: &str, content: &str) -> Result<()> {
        retry(&format!("`{content}` in `{selector}`"), || self.find(selector, content).map(drop))
    }

    pub fn click(&self, selector: &str, content: &str) -> Result<()> {
        self.act(selector, content, "click", &json!({}))
    }

    /// Focuses an element and presses these keys.
    pub fn press(&self, selector: &str, content: &str, keys: &str) -> Result<()> {
        self.act(selector, content, "value", &json!({"text": keys}))
    }

    pub fn resize(&self, width: u32, height: u32) -> Result<()> {
        let metrics = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.devtools("Emulation.setDeviceMetricsOverride", &metrics).map(drop)
    }

    /// `scheme` is `light` or `dark`.
    pub fn prefer_colors(&self, scheme: &str) -> Result<()> {
        let features = json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]});
        self.devtools("Emulation.setEmulatedMedia", &features).map(drop)
    }

    /// Writes a PNG file.
    pub fn screenshot(&self, file: &Path) -> Result<()> {
        let encoded = self.call("screenshot", None)?;
        let decode = Tool::new("openssl").args(["base64", "-d", "-A", "-out"]).arg(file);
        decode.input(text(&encoded)).run("decoding a screenshot").map(drop)
    }

    /// Exceptions and violations of the Content-Security-Policy since the last call.
    pub fn errors(&self) -> Result<Vec<String>> {
        let log = self.post("se/log", &json!({"type": "browser"}))?;
        let entries = log.as_array().into_iter().flatten().filter(|entry| entry["source"] != "network");
        Ok(entries.map(|entry| text(&entry["message"]).to_owned()).collect())
    }

    /// Calls a method of the Chrome DevTools Protocol.
    pub fn devtools(&self, method: &str, parameters: &Value) -> Result<Value> {
        self.post("goog/cdp/execute", &json!({"cmd": method, "params": parameters}))
    }

    fn act(&self, selector: &str, content: &str, action: &str, body: &Value) -> Result<()> {
        retry(&format!("{action} on `{content}` in `{selector}`"), || {
            self.post(&format!("element/{}/{action}", self.find(selector, content)?), body).map(drop)
        })
    }

    /// The error has the page's text.
    fn find(&self, selector: &str, content: &str) -> Result<String> {
        let script = "return [...document.querySelectorAll(arguments[0])]
            .find((it) => it.textContent.includes(arguments[1])) ?? document.body.innerText";
        let found = self.run(script, &[selector.into(), content.into()])?;
        found[ELEMENT]
            .as_str()
            .map(str::to_owned)
            .ok_or_else(|| LabError::Invalid { what: text(&found).into() })
    }

    fn post(&self, path: &str, body: &Value) -> Result<Value> {
        self.call(path, Some(body))
    }

    fn call(&self, path: &str, body: Option<&Value>) -> Result<Value> {
        let what = format!("WebDriver {path}");
        let mut curl = Tool::new("curl").args(["-sS", "--noproxy", "*", &format!("{}/{path}", self.url)]);
        if let Some(body) = body {
            curl = curl.args(["--json", "@-"]).input(body.to_string());
        }
        let response = curl.inside(&self.netns).deadline(DEADLINE).run(&what)?;
        let problem = match serde_json::from_str::<Value>(&response) {
            Ok(mut document) if document["value"]["error"].is_null() => return Ok(document["value"].take()),
            Ok(document) => text(&document["value"]["message"]).to_owned(),
            Err(error) => error.to_string(),
        };
        Err(LabError::Unreadable { what, problem })
    }
}

fn retry<T>(what: &str, attempt: impl Fn() -> Result<T>) -> Result<T> {
    wait::until_every(what, DEADLINE, POLL_INTERVAL, || attempt().map_err(|error| error.chain()))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
