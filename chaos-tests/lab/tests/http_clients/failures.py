"""Limits, and the failure of a replica."""

from pathlib import Path

import httpx
from support import ENV, Case, expect, until


class Limits(Case):
    def test_changes_are_limited_and_reads_continue(self):
        for api in self.replica(), self.proxy():
            response = next(it for it in (api.post("/v1/sessions") for _ in range(1000)) if it.is_error)
            self.assertEqual(expect(429, response)["reason"], "rate_limited")
            self.assertEqual(response.headers["retry-after"], "1")
            expect(200, api.get("/v1/pools"))

    def test_large_bodies_are_refused(self):
        for api, limit in (self.replica(), 65536), (self.proxy(), 4 << 20):
            body = b" " * (limit + 1)
            for content in body, iter([body]):  # with and without Content-Length
                self.assertIn(f"at most {limit} bytes", expect(413, api.post("/v1/pools", content=content))["detail"])


class Failover(Case):
    def test_no_event_is_lost_or_repeated(self):
        leader = int(ENV["LEADER"]) - 1
        proxy, follower = self.proxy(), self.replica(leader - 1)
        streams = [self.events(api, after=1) for api in (proxy, follower)]
        from_leader = self.events(self.replica(leader), after=1)
        Path("streams-open").touch()
        self.assertRaises(httpx.TransportError, list, from_leader)

        until(lambda: proxy.get("/v1/health").is_success)
        self.assertTrue(proxy.put("/v1/pools/later?wait=committed", json={}).json()["changed"])
        events = expect(200, follower.get("/v1/events?after=1"))["items"]
        self.assertIn("later", str(events))
        for stream in streams:
            for event in events:
                self.assertEqual(next(stream), {"api": "asterism/v1", "kind": "Event", **event})
