// The steps share one network, since each new one takes seconds.
"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { OURS, loaded } = require("./support/fixture.js");
const { ctl, lab, until } = require("./support/lab.js");

const ALLOW = { allow: true, protocol: "ICMP", ipRange: "192.168.9.1", direction: "from/to", priority: 32758 };
const DROP = { allow: false, protocol: "IP", ipRange: "192.168.9.0/24", direction: "to", priority: 32748 };

/** @param {string} bridge @param {string} command */
function onHost(bridge, command) {
  return lab("exec p1/h1 -- sh -ec", command, bridge);
}

/** The ports of p1/h1 by OpenFlow number, and whether each has both rules. @param {string} bridge */
async function readHost(bridge) {
  const text = await onHost(bridge, "ovs-ofctl show $0; ovs-ofctl --no-names dump-flows $0");
  const ports = [...(text.match(/(?<=^ )\d+(?=\()/gm) ?? [])];
  const flows = ports.flatMap((port) => [
    `priority=32758,icmp,in_port=${port},nw_src=192.168.9.1 actions=NORMAL`,
    `priority=32758,icmp,in_port=${port},nw_dst=192.168.9.1 actions=NORMAL`,
    `priority=32748,ip,in_port=${port},nw_dst=192.168.9.0/24 actions=drop`,
  ]);
  return { ports, isCovered: flows.every((flow) => text.includes(flow)) };
}

/** The port keeps its number if the leader restores it before the switch has looked. @param {string} bridge */
async function deleteSharedPort(bridge) {
  const before = await readHost(bridge);
  await until(async () => {
    await onHost(bridge, "for port in $(ovs-vsctl list-ports $0 | grep ^a); do ovs-vsctl del-port $port; done");
    const { ports } = await readHost(bridge);
    return before.ports.some((port) => !ports.includes(port));
  });
}

test("ordered traffic rules", async (t) => {
  const { xo, stock, configure, find } = await loaded(t, { alarmSeconds: 3600 });
  const tunnels = "--tunnels own --resilience single --mtu 1400";
  await ctl(`network create ruled --pool p1:xenbr0 --pool p2:xenbr0 --prefer-pool p2 ${tunnels} --wait programmed`);
  const { id, bridge } = await until(() => find("p1", "network", "ruled"));
  await lab("vm add guarded --host p1/h1 --network ruled --address 192.168.9.1/24");
  await lab("vm add far --host p2/h1 --network ruled --address 192.168.9.2/24");
  for (const rule of [DROP, ALLOW]) await xo.call("sdnController.addNetworkRule", { networkId: id, ...rule });
  const ordered = stock.rules(id);

  /** The change must make a new port. @param {() => Promise<unknown>} change */
  const assertHoldAfter = async (change) => {
    const [before, stored] = [await readHost(bridge), stock.rules(id)];
    await change();
    await until(async () => {
      assert.deepEqual(stock.rules(id), stored);
      const { ports, isCovered } = await readHost(bridge);
      return isCovered && ports.some((port) => !before.ports.includes(port));
    });
  };

  await t.test("hold after a move of the center", async () => {
    const { centers } = await ctl("status");
    const other = centers.ruled.p1 === "p1/h1" ? "p1/h2" : "p1/h1";
    await assertHoldAfter(() => ctl(`network move-center ruled --to ${other} --wait programmed --wait-timeout 2m`));
  });

  await t.test("hold after a conversion", async () => {
    await assertHoldAfter(() => ctl("network update ruled --tunnels shared --wait verified --wait-timeout 2m"));
    await until(() => lab("exec far -- ping -c 1 -W 1 192.168.9.1").catch(() => false));
  });

  await t.test("hold after a repair, even beside a rule that the hosts refuse", async () => {
    await stock.store(id, [...ordered, { ...DROP, ipRange: "", priority: 40000, cookie: "0x1" }]);
    await configure({ alarmSeconds: 1 });
    const refusal = /rules of network ruled may miss ports on host h1: "drop IP to": '' is not a valid IP range/;
    await until(async () => refusal.test((await xo.call("asterism.check")).problems));
    await assertHoldAfter(() => deleteSharedPort(bridge));
  });

  await t.test("fail the test button with the direct channel", async () => {
    xo.useDirectChannel = true;
    await assert.rejects(xo.call("plugin.test", OURS), /rules of network ruled have no effect; set `useDirectChannel/);
  });

  await t.test("lose their copies through the printed commands", async () => {
    const orphan = { allow: true, protocol: "TCP", port: 22, ipRange: "10.0.0.0/8", direction: "to", cookie: "0x3" };
    await stock.store(id, [...ordered, { ...ALLOW, priority: undefined, cookie: "0x2" }, orphan]);
    const { problems, notes } = await xo.call("asterism.check");
    assert.match(problems.join(), /ruled: the traffic rule "allow ICMP [^"]*" has no priority, and is a copy/);
    assert.match(notes.join(), /ruled: the traffic rule "allow TCP 22 [^"]*" has no priority, and may be a copy/);
    for (const [, method, words] of [...problems, ...notes].join().matchAll(/`xo-cli (\S+) (.*?)`/g)) {
      const pairs = words.split(" ").map((word) => word.split("="));
      const valueOf = (/** @type {string} */ text) => (text.startsWith("json:") ? JSON.parse(text.slice(5)) : text);
      await xo.call(method, Object.fromEntries(pairs.map(([name, text]) => [name, valueOf(text)])));
    }
    assert.deepEqual(stock.rules(id), ordered);
  });
});
