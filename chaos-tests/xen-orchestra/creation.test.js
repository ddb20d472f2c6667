"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const fs = require("node:fs");
const { PASSWORD } = require("./support/connection.js");
const { CREATE_ROUTE, OURS, loaded } = require("./support/fixture.js");
const { DIR, PKI, ctl, lab, networkNames, until } = require("./support/lab.js");

test("each form creates a network over two pools with each of its fields", async (t) => {
  const { xo, find, form, submit, post, stock, tasks } = await loaded(t);
  const preferredCenterId = find("p2", "host", "h2").id;
  const fields = { description: "für VMs", encapsulation: "vxlan", mtu: 1400, preferredCenterId };
  const ids = await submit("blue", ["p1", "p2"], fields);
  assert.deepEqual(ids, ["p1", "p2"].map((pool) => find(pool, "network", "blue").id));
  assert.equal(find("p2", "network", "blue").name_description, "für VMs");
  const { encapsulation, mtu, preferred_pool, pools } = await ctl("network show blue");
  assert.deepEqual([encapsulation, mtu, preferred_pool], ["vxlan", 1400, "p2"]);
  assert.deepEqual([pools.p1.transport, pools.p1.preferred_host, pools.p2.preferred_host], ["xenbr0", null, "h2"]);

  // XO 6 follows the task of its request.
  assert.equal((await xo.rest("POST", CREATE_ROUTE, form("six", ["p2", "p1"], fields))).status, 202);
  const { result } = await until(() => tasks(/^REST API: create private network/)[0]);
  assert.deepEqual(result, { networkIds: ["p2", "p1"].map((pool) => find(pool, "network", "six").id) });
  assert.deepEqual([stock.created, await networkNames()], [[], ["blue", "six"]]);

  await lab("vm add one --host p1/h1 --network blue --address 192.168.7.1/24");
  await lab("vm add two --host p2/h1 --network blue --address 192.168.7.2/24");
  await until(() => lab("exec one -- ping -c 1 -W 1 192.168.7.2").catch(() => false));
  await assert.rejects(submit("blue", ["p1"]), /name: network blue already exists/);
  assert.equal((await post("blue", ["p1"])).status, 409);
});

test("the own routes create, list and delete a network", async (t) => {
  const { xo, find, form } = await loaded(t);
  const path = "/plugins/asterism/networks";
  const { status, body } = await xo.rest("POST", path, form("red", ["p2", "p1"], { mtu: 0 }));
  assert.equal(status, 201, body.error);
  assert.deepEqual(body.ids, ["p2", "p1"].map((pool) => find(pool, "network", "red").id));
  const [red] = (await xo.rest("GET", path)).body;
  assert.deepEqual([red.encapsulation, red.mtu, red.ids], ["gre", 1454, body.ids.reverse()]);

  assert.equal((await xo.rest("POST", path, form("red", ["p1"]))).status, 409);
  assert.equal((await xo.rest("POST", path, form("pink", ["p1"], { encrypt: true }))).status, 400);
  assert.equal((await xo.rest("DELETE", `${path}/red?pool=p1`)).status, 400);
  assert.equal((await xo.rest("DELETE", `${path}/red?poolId=`)).status, 400);
  assert.equal((await xo.rest("DELETE", `${path}/red`, { poolId: find("p1", "pool").id })).status, 400);
  assert.equal((await xo.rest("DELETE", `${path}/red`)).status, 200);
  assert.equal((await xo.rest("DELETE", `${path}/red`)).status, 404);
});

test("networks share tunnels on request and by the cluster's default, with an MTU that fits", async (t) => {
  const { xo, form, submit } = await loaded(t);
  const create = (/** @type {object} */ fields) => xo.call("asterism.createNetwork", form("teal", ["p1"], fields));
  await assert.rejects(create({ tunnels: "both" }), /tunnels: .*shared/);
  await assert.rejects(create({ tunnels: "shared", mtu: 1458 }), /mtu: 1458 is too large.*1454/);
  await create({ tunnels: "shared", mtu: 0 });
  await submit("cyan", ["p1"]);
  const { mtu, sharing } = await ctl("network show cyan");
  assert.deepEqual([mtu, sharing.shared_with], [1454, ["teal"]]);

  await ctl("settings --default-tunnels own");
  t.after(() => ctl("settings --default-tunnels shared"));
  await submit("plum", ["p1"]);
  assert.equal((await ctl("network show plum")).mtu, 1458);
});

test("sdn-controller keeps the pools that Asterism does not know", async (t) => {
  const { find, stock, submit, post } = await loaded(t);
  assert.deepEqual(await submit("My network", ["p3"]), [find("p3", "network", "My network").id]);
  const answer = await post("By REST", ["p3"]);
  assert.deepEqual(answer, { status: 201, body: { networkIds: [find("p3", "network", "By REST").id] } });
  await assert.rejects(submit("mixed", ["p1", "p3"]), /poolIds: pool p3 is not one of Asterism's \(p1, p2\)/);
  assert.equal((await post("mixed", ["p3", "p1"])).status, 422);
  assert.deepEqual([stock.created, await networkNames()], [["My network", "By REST"], []]);
});

test("the test button names a network that sdn-controller has made in one of Asterism's pools", async (t) => {
  const { xo, configure, submit } = await loaded(t, { hookCreation: false });
  await submit("island", ["p1", "p3"]);
  await configure();
  const notes = (await xo.call("asterism.check")).notes.filter((/** @type {string} */ it) => it.includes("island"));
  assert.match(notes.join("\n"), /^network island in pool p1 is sdn-controller's.*$/);
});

test("a refusal names the field, and creates nothing", async (t) => {
  const { xo, find, form, submit } = await loaded(t);
  /** @type {[object, RegExp][]} */
  const cases = [
    [{ name: "Réseau privé" }, /name: .*such as `Reseau-prive`/],
    [{ mtu: 1500 }, /mtu: 1500 is too large.*1458/],
    [{ encapsulation: "stt" }, /encapsulation: .*vxlan/],
    [{ description: "x".repeat(256) }, /description: .*255/],
    [{ poolIds: form("", ["p1", "p1"]).poolIds }, /poolIds: it has .* twice/],
    [{ pifIds: [] }, /pifIds: it has 0 PIFs of pool p1/],
    [{ pifIds: ["eth0"] }, /pifIds: `eth0` is unknown/],
    [{ pifIds: form("", ["p1", "p2"]).pifIds }, /pifIds: .* is in another pool/],
    [{ preferredCenterId: find("p2", "host").id }, /preferredCenterId: .*a host in p1/],
  ];
  for (const [fields, message] of cases) await assert.rejects(submit("wrong", ["p1"], fields), message);
  await assert.rejects(xo.call("asterism.createNetwork", form("wrong", [])), /poolIds: it is empty/);
  xo.connections.p1.readOnly = true;
  await assert.rejects(submit("wrong", ["p1"]), /pool p1 is read-only/);
  assert.deepEqual(await networkNames(), []);
});

test("encryption without prepared hosts is no success, and the network can be deleted", async (t) => {
  const { xo, submit } = await loaded(t);
  await assert.rejects(submit("vault", ["p1"], { encrypted: true }), /vault exists, but is not verified: .*left out/);
  assert.equal((await ctl("network show vault")).is_encrypted, true);
  await xo.call("asterism.deleteNetwork", { name: "vault" });
  assert.deepEqual(await networkNames(), []);
});

test("a pool that trusts another CA fails the test button, and the form until that CA is removed", async (t) => {
  const { xo, configure, find, submit } = await loaded(t, { waitSeconds: 5 });
  const file = "sdn-controller-ca.pem";
  await xo.connections.p3.call("pool.certificate_uninstall", file).catch(() => "it had none");
  await xo.connections.p3.call("pool.certificate_install", file, fs.readFileSync(`${PKI}/ca.pem`, "utf8"));
  fs.writeFileSync(`${DIR}/password`, PASSWORD, { mode: 0o600 });
  await ctl("pool add p3 --xapi https://10.10.3.1 --trust-on-first-use --password-file", `${DIR}/password`);
  t.after(() => ctl("pool remove p3 --force --yes --wait committed"));
  await assert.rejects(xo.call("plugin.test", OURS), /pool p3: .*sdn-controller-ca\.pem/);
  await assert.rejects(submit("locked", ["p1", "p3"]), /network locked exists, but is not verified/);

  await configure();
  const creation = submit("freed", ["p1", "p3"]);
  await until(() => find("p1", "network", "freed"));
  await xo.connections.p3.call("pool.certificate_uninstall", file);
  await creation;
  // Pool p1 alone has one link. `hosts_programmed` would drop with each write for the network `locked`.
  const { status } = await ctl("network show freed");
  assert(status.links_up > 1, JSON.stringify(status));
});
