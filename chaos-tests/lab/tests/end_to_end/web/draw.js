// Draws a generated network with one dead host in place of the page. Returns how many pairs of hosts or pools
// overlap, plus how many links between pools of two hosts run through a third host.

const [poolCount, hostCount] = arguments;
const { h, render } = await import("/dom.js");
const { picture } = await import("/topology/picture.js");

const range = (length) => Array.from({ length }, (_, index) => index + 1);
const name = (pool, host) => `pool${pool}/host${host}`;
const dead = name(poolCount, 4);
const ranks = (pool) => (pool === 1 ? ["root", "root_standby"] : ["star_center", "standby"]);
const stars = range(poolCount).map((pool) => ({
  pool: `pool${pool}`,
  center: { holder: name(pool, 1) },
  standby: name(pool, 2),
  members: range(hostCount).map((host) => ({
    host: name(pool, host),
    rank: ranks(pool)[host - 1] ?? "leaf",
    health: name(pool, host) === dead ? "dead" : "alive",
    standing: "enabled",
    uplinks: [
      ...range(Math.min(host - 1, 2)).map((upper) => name(pool, upper)),
      ...(pool > 1 && host <= 2 ? [name(1, 1), name(1, 2)] : []),
    ],
  })),
}));
const members = stars.flatMap((star) => star.members);
const links = members.flatMap(({ host, uplinks }) =>
  uplinks.map((to, index) => ({ from: host, to, is_backup: index > 0, state: host === dead ? "down" : "up" })));
const vms = members.flatMap(({ host }, index) => range(index % 7).map((vm) => ({ host, port: `vif${vm}.0` })));

document.getElementById("app").hidden = true;
document.getElementById("generated")?.remove();
const main = document.body.appendChild(Object.assign(document.createElement("main"), { id: "generated" }));
const gateway = { pool: "pool1", vlan: 4094, text: "VLAN 4094", hosts: [{ host: name(1, 1), state: "active" }] };
const topology = { stars, links, gateway, pool_center: { holder: "pool1" } };
render(main, [h("div.columns", h("div.card.sky", picture(topology, vms)))]);

function overlaps(selector) {
  const circles = [...main.querySelectorAll(selector)]
    .map((element) => element.getBoundingClientRect())
    .map(({ x, y, width, height }) => ({ x: x + width / 2, y: y + height / 2, radius: width / 2 }));
  const touch = (a, b) => Math.hypot(a.x - b.x, a.y - b.y) < a.radius + b.radius;
  return circles.flatMap((a, index) => circles.slice(0, index).filter((b) => touch(a, b))).length;
}

function crossings() {
  const places = [...main.querySelectorAll(".position")].map((it) => it.transform.baseVal[0].matrix);
  const isOn = (line, { e, f }) => line.isPointInStroke(new DOMPoint(e, f));
  const lines = [...main.querySelectorAll(".link.trunk .target")];
  const isEnd = (line, { e, f }) =>
    [0, line.getTotalLength()].map((at) => line.getPointAtLength(at)).some(({ x, y }) => Math.hypot(x - e, y - f) < 1);
  return lines.filter((line) => places.some((place) => isOn(line, place) && !isEnd(line, place))).length;
}
return overlaps(".pool circle") + overlaps(".host circle.mark") + (hostCount === 2 ? crossings() : 0);
