"""Clients of the laboratory's cluster. Each JSON response is checked against the OpenAPI document."""

import json
import os
import re
import shlex
import ssl
import subprocess
import time
import unittest
from pathlib import Path

import httpx
from jsonschema import Draft202012Validator

ENV = os.environ
ENV["PATH"] = f"{ENV['TOOLS']}/http-python/bin:{ENV['TOOLS']}/http-opentofu/bin:{ENV['PATH']}"
ENV.update(HOME=os.getcwd(), LC_ALL="C.UTF-8", no_proxy="*", NO_PROXY="*")

DOCS = Path(__file__).resolve().parents[4] / "docs"
OPENAPI = json.loads((DOCS / "openapi.json").read_text())
ENDPOINTS = ENV["ASTERISM_ENDPOINTS"].split(",")
NETWORK = {"pools": {"p1": {"transport": "storage"}}}
TIMEOUT = 90


def run(*command, code=0):
    done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT)
    assert done.returncode == code, f"{command} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout


def until(condition):
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, "the condition did not become true"
        time.sleep(0.05)


def expect(status, response):
    assert response.status_code == status, f"{response.request}: {response.status_code} {response.text}"
    return response.json()


def validate(response):
    media_type = response.headers["content-type"]
    if response.is_error:
        described = OPENAPI["components"]["responses"]["Problem"]
    else:
        (path,) = (it for it in OPENAPI["paths"] if re.fullmatch(re.sub("{.*?}", "[^/]+", it), response.url.path))
        described = OPENAPI["paths"][path][response.request.method.lower()]["responses"][str(response.status_code)]
    schema = described["content"][media_type]["schema"]
    if media_type.endswith("json"):
        Draft202012Validator({**schema, "components": OPENAPI["components"]}).validate(json.loads(response.read()))


class Case(unittest.TestCase):
    def client(self, url, **options):
        hooks = {"response": [validate]}
        return self.enterContext(httpx.Client(base_url=url, timeout=TIMEOUT, event_hooks=hooks, **options))

    def replica(self, index=0, user="ASTERISM"):
        """A client of one replica. `user` is the prefix of the variables that name the certificate."""
        tls = ssl.create_default_context(cafile=ENV["ASTERISM_CA"])
        if user:
            tls.load_cert_chain(ENV[f"{user}_CERT"], ENV[f"{user}_KEY"])
        return self.client(f"https://{ENDPOINTS[index]}", verify=tls)

    def proxy(self, user="ASTERISM"):
        """Starts a proxy, exports the variables that it prints, and returns a client of it."""
        options = ["--listen", "127.0.0.1:0", "--cert", ENV[f"{user}_CERT"], "--key", ENV[f"{user}_KEY"]]
        process = subprocess.Popen([ENV["ASTERCTL"], "proxy", *options], stdout=subprocess.PIPE, text=True)
        self.addCleanup(self.enterContext(process).kill)
        ENV.update(shlex.split(process.stdout.readline())[1].split("=") for _ in range(2))
        return self.client(ENV["ASTERISM_URL"], headers={"Authorization": f"Bearer {ENV['ASTERISM_TOKEN']}"})

    def events(self, client, after):
        """Opens the event stream, and returns an iterator of its documents."""
        headers = {"Accept": "text/event-stream", "Last-Event-ID": str(after)}
        lines = self.enterContext(client.stream("GET", "/v1/events", headers=headers)).iter_lines()
        return (json.loads(line.removeprefix("data:")) for line in lines if line.startswith("data:"))
