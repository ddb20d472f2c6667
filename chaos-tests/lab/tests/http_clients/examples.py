"""Runs the examples of docs/reference/HTTP-API.md."""

import re
from pathlib import Path

from support import DOCS, ENV, Case, expect, run


def examples(language):
    return "".join(re.findall(f"```{language}\n(.*?)```", (DOCS / "reference/HTTP-API.md").read_text(), re.DOTALL))


def operations(api, subject):
    return [it["operation"] for it in expect(200, api.get("/v1/audit"))["items"] if it["subject"] == subject]


class Scripts(Case):
    def test_curl(self):
        api = self.proxy()
        self.assertIn('"stage":"verified"', run("bash", "-euo", "pipefail", "-c", examples("sh")))
        self.assertEqual(operations(api, "blue"), ["create_network", "update_network", "delete_network"])

    def test_ansible_changes_nothing_the_second_time(self):
        Path("play.yaml").write_text(examples("yaml"))
        ENV["ANSIBLE_REMOTE_TMP"] = str(Path("ansible").resolve())
        self.assertIn("changed=1", run("ansible-playbook", "play.yaml"))
        self.assertIn("changed=0", run("ansible-playbook", "play.yaml"))
        self.assertEqual(operations(self.replica(), "green"), ["create_network"])


class OpenTofu(Case):
    def test_create_update_repair_and_destroy(self):
        api, red = self.proxy(), "/v1/networks/red"
        ENV.update(TF_VAR_url=ENV["ASTERISM_URL"], TF_VAR_token=ENV["ASTERISM_TOKEN"], TF_CLI_ARGS="-no-color")

        def apply(mtu):
            run("tofu", "apply", "-auto-approve")
            self.assertEqual(expect(200, api.get(red))["mtu"], mtu)
            run("tofu", "plan", "-detailed-exitcode")

        Path("main.tf").write_text(examples("hcl"))
        run("tofu", "init", f"-plugin-dir={ENV['TOOLS']}/http-opentofu/mirror")
        apply(1400)
        Path("main.tf").write_text(examples("hcl").replace("1400", "1350"))
        apply(1350)
        expect(200, api.patch(red, json={"mtu": 1300}))
        apply(1350)
        expect(200, api.delete(red))
        apply(1350)
        run("tofu", "destroy", "-auto-approve")
        expect(404, api.get(red))
