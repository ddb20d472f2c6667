"""Preconditions, retries, errors, roles and the proxy's checks."""

import json
from concurrent.futures import ThreadPoolExecutor

import httpx
from support import ENV, NETWORK, OPENAPI, Case, expect, run, until

BLUE = "/v1/networks/blue"
NO_WAIT = {"wait": "committed"}


class Protocol(Case):
    def setUp(self):
        self.api = self.replica()
        expect(201, self.api.put(BLUE, json=NETWORK, params=NO_WAIT))
        self.addCleanup(self.api.delete, BLUE, params=NO_WAIT)

    def config(self):
        return expect(200, self.api.get(f"{BLUE}/config"))

    def audit(self, **query):
        return expect(200, self.api.get("/v1/audit", params=query))["items"]

    def race(self, patches, headers):
        """Sends the patches at the same time, each to another replica."""
        clients = [self.replica(index) for index in range(len(patches))]

        def send(api, patch):
            return api.patch(BLUE, json=patch, headers=headers, params=NO_WAIT).status_code

        with ThreadPoolExecutor() as threads:
            return list(threads.map(send, clients, patches))

    def test_one_of_two_conditional_updates_fails_completely(self):
        for mtu in range(1300, 1320, 2):
            expect(200, self.api.put(BLUE, json=NETWORK, params=NO_WAIT))
            before = self.api.get(f"{BLUE}/config")
            patches = [{"mtu": mtu, "resilience": "single"}, {"mtu": mtu + 1, "preferred_pool": "p1"}]
            statuses = self.race(patches, {"If-Match": before.headers["etag"]})
            self.assertCountEqual(statuses, [200, 412])
            self.assertEqual(self.config(), before.json() | patches[statuses.index(200)])

    def test_concurrent_patches_of_different_fields_all_apply(self):
        before, patches = self.config(), [{"mtu": 1300}, {"resilience": "single"}, {"preferred_pool": "p1"}]
        self.assertEqual(self.race(patches, {}), [200] * 3)
        self.assertEqual(self.config(), before | patches[0] | patches[1] | patches[2])
        expect(200, self.api.patch(BLUE, json={"preferred_pool": None}, params=NO_WAIT))
        self.assertNotIn("preferred_pool", self.config())

    def test_documents_can_be_sent_back(self):
        for path in BLUE, "/v1/pools/p1", "/v1/hosts/p1/h1", "/v1/settings":
            got = self.api.get(path)
            headers = {"If-Match": f'"other", {got.headers["etag"]}'}
            self.assertFalse(expect(200, self.api.put(path, json=got.json(), headers=headers))["changed"])
        expect(200, self.api.put(BLUE, json=self.api.get(BLUE).json() | {"mtu": 1300}))
        self.assertEqual(self.config()["mtu"], 1300)

    def test_documents_equal_those_of_asterctl(self):
        for path, command in [(BLUE, "network show blue"), ("/v1/pools", "pool list")]:
            command = [ENV["ASTERCTL"], *command.split(), "-o", "json"]
            until(lambda: self.api.get(path).json() == json.loads(run(*command)))

    def test_a_repeated_request_id_takes_effect_once(self):
        request_id = expect(200, self.api.post("/v1/sessions"))["request_id"]
        headers = {"Request-Id": request_id, "If-Match": self.api.get(BLUE).headers["etag"]}
        first = expect(200, self.api.patch(BLUE, json={"mtu": 1300}, headers=headers))
        expect(200, self.api.patch(BLUE, json={"mtu": 1310}))
        again = expect(200, self.replica(1).patch(BLUE, json={"mtu": 1300}, headers=headers))
        self.assertEqual((again["revision"], self.config()["mtu"]), (first["revision"], 1310))

    def test_a_wait_that_times_out_gives_202(self):
        host = {"ovsdb": "unix:/run/absent.sock", "transports": {"storage": {"address": "10.20.1.99"}}}
        change = expect(202, self.api.put("/v1/hosts/p1/x?wait_unreachable=true&wait_timeout=300ms", json=host))
        self.assertEqual(change["stage"], "committed")
        self.assertIn("not programmed within 300ms", change["warnings"][-1])
        expect(200, self.api.delete("/v1/hosts/p1/x?force=true"))

    def test_bad_requests_are_explained_and_change_nothing(self):
        before, as_json = self.config(), {"Content-Type": "application/json"}
        for status, text, method, path, options in [
            (400, "mtu: ", "PATCH", BLUE, {"json": {"mtu": "large"}}),
            (400, "at least", "PATCH", BLUE, {"json": {"mtu": 1, "resilience": "single"}}),
            (400, "`single` or `dual`", "PATCH", BLUE, {"json": {"resilience": "triple"}}),
            (400, "pools.p1.transprot", "PATCH", BLUE, {"json": {"pools": {"p1": {"transprot": "x"}}}}),
            (400, "encapsulation", "PATCH", BLUE, {"json": {"encapsulation": "gre"}}),
            (400, "expected `blue`", "PUT", BLUE, {"json": NETWORK | {"name": "red"}}),
            (400, "`name`", "POST", "/v1/networks", {"json": NETWORK}),
            (400, "body: ", "PUT", BLUE, {"json": []}),
            (400, "line 1", "PUT", BLUE, {"content": '{"a":' + "[" * 9999, "headers": as_json}),
            (400, "dry_run", "DELETE", f"{BLUE}?dryrun=true", {}),
            (400, "true, false", "DELETE", f"{BLUE}?dry_run", {}),
            (400, "no body", "DELETE", BLUE, {"json": {"dry_run": True}}),
            (400, "at most", "DELETE", f"{BLUE}?wait_timeout=1y", {}),
            (400, "quotes", "DELETE", BLUE, {"headers": {"If-Match": "abc"}}),
            (400, "no precondition", "POST", f"{BLUE}/release", {"headers": {"If-Match": "*"}}),
            (400, "network: ", "GET", "/v1/networks/a%2Fb", {}),
            (400, "UTF-8", "GET", "/v1/networks/%ff", {}),
            (403, "Origin", "DELETE", BLUE, {"headers": {"Origin": "https://site.example"}}),
            (404, "red", "PATCH", "/v1/networks/red", {"json": {}}),
            (404, "red", "DELETE", "/v1/networks/red", {}),
            (404, "openapi.json", "GET", "/", {}),
            (405, "Allow", "DELETE", "/v1/networks", {}),
            (409, "already exists", "POST", "/v1/networks", {"json": NETWORK | {"name": "blue"}}),
            (409, "p9", "PATCH", BLUE, {"json": {"pools": {"p9": {"transport": "storage"}}}}),
            (409, "p1", "DELETE", "/v1/pools/p1", {}),
            (410, "session", "DELETE", BLUE, {"headers": {"Request-Id": "999999:1"}}),
            (412, "already exists", "PUT", BLUE, {"json": NETWORK, "headers": {"If-None-Match": "*"}}),
            (412, "does not exist", "PUT", "/v1/networks/red", {"json": NETWORK, "headers": {"If-Match": "*"}}),
            (412, "has changed", "DELETE", BLUE, {"headers": {"If-Match": '"*"'}}),
            (415, "application/json", "PUT", BLUE, {"data": {"mtu": 1300}}),
        ]:
            with self.subTest(f"{method} {path} {text}"):
                self.assertIn(text, expect(status, self.api.request(method, path, **options))["detail"])
        self.assertEqual(self.config(), before)

    def test_a_viewer_changes_nothing_on_any_route(self):
        bodies = {
            "create_network": NETWORK | {"name": "red"},
            "create_pool": {"name": "p9"},
            "create_host": {"name": "p1/h9"},
            "put_network": NETWORK,
            "put_member": {"address": "127.0.0.1:7409"},
            "move_center": {"to": "p1/h1"},
            "move_pool_center": {"to": "p1"},
        }
        # With another caller's session, the change itself is the first call that needs a role.
        session = {"Request-Id": expect(200, self.api.post("/v1/sessions"))["request_id"]}
        for viewer in *(self.replica(index, "VIEWER") for index in range(3)), self.proxy("VIEWER"):
            self.assertEqual(expect(200, viewer.get("/v1/whoami"))["role"], "viewer")
            expect(200, viewer.get(BLUE))
            expect(403, viewer.get("/v1/audit"))
            expect(403, viewer.get("/v1/snapshot"))
            for path, methods in OPENAPI["paths"].items():
                path = path.format(network="blue", pool="p1", host="h1", node=2, revision=1)
                for method in methods.keys() - {"get"}:
                    for headers in {}, session:
                        body = bodies.get(methods[method]["operationId"], {})
                        problem = expect(403, viewer.request(method, path, json=body, headers=headers))
                        self.assertIn("victor has the role viewer", problem["detail"])
        until(lambda: self.audit(user="victor"))
        self.assertEqual({entry["result"] for entry in self.audit(user="victor")}, {"not_permitted"})

    def test_the_audit_trail_names_the_caller_on_every_path(self):
        over_grpc = self.audit()[0]
        for mtu, api in enumerate([*map(self.replica, range(3)), self.proxy()], 1300):
            change = expect(200, api.patch(BLUE, json={"mtu": mtu}, params=NO_WAIT))
            (entry,) = self.audit(user="operator", limit=1)
            found = [entry[field] for field in ("operation", "revision", "role", "from")]
            self.assertEqual(found, ["update_network", change["revision"], "admin", over_grpc["from"]])

    def test_callers_without_credentials_are_refused(self):
        self.assertRaises((httpx.TransportError, OSError), self.replica(user=None).get, BLUE)
        proxy = self.proxy()
        expect(401, self.client(proxy.base_url).delete(BLUE))
        expect(401, proxy.delete(BLUE, headers={"Authorization": "Bearer wrong"}))
        expect(403, proxy.delete(BLUE, headers={"Host": "site.example"}))
        expect(403, proxy.delete(BLUE, headers={"Origin": "http://site.example"}))
        expect(200, proxy.get(BLUE, headers={"Origin": ENV["ASTERISM_URL"]}))
        run(ENV["ASTERCTL"], "proxy", "--listen", "0.0.0.0:0", code=2)
