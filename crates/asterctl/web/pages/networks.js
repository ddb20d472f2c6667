// The list of networks, and one network with its live topology.

import { networkPath } from "../api.js";
import { changeButton } from "../changes/dialog.js";
import { pairs } from "../changes/subnet.js";
import { h } from "../dom.js";
import { attachCard, nextStep } from "../guide.js";
import { alarmsAbout, explanation, readForecast, recentEvents, vmCard } from "../panels.js";
import { href, route } from "../route.js";
import { read, runningVms } from "../store.js";
import { networkState, networkTable } from "../tables.js";
import { compareNames, isMesh } from "../text.js";
import { picture } from "../topology/picture.js";
import { hasCenters, selectionCard } from "../topology/selection.js";
import {
  card,
  choiceFilter,
  facts,
  heading,
  hostLink,
  listed,
  loaded,
  networkLink,
  note,
  poolLink,
  prose,
  table,
  textFilter,
} from "../widgets.js";

export function networksPage({ networks, hosts, pools }) {
  const buttons = [changeButton("Restore", "restore"), changeButton("Create network", "create")];
  return [
    heading("Networks", null, textFilter("Filter networks"), hosts.length > 0 && buttons),
    nextStep({ networks, hosts, pools }),
    card(null, networkTable(networks, route().params.q)),
  ];
}

export function networkPage(status, name) {
  const network = status.networks.find((it) => it.name === name);
  const vms = runningVms().filter((vm) => vm.network === name);
  const button = (label, change) => network && changeButton(label, change, { network: name });
  return [
    heading(
      name,
      network && networkState(network),
      network && hasCenters(network) && button("Move center", "move"),
      network && h("a.button", { href: href("firewall", name) }, "Firewall"),
      button("Edit", "edit"),
      button("Rename", "rename"),
      button("Delete", "delete"),
    ),
    network?.description ? note(h("bdi", network.description)) : null,
    loaded(read(`${networkPath(name)}/topology`, { intervalMs: 1000 }), (topology) =>
      h(
        "div.columns.ordered",
        h(
          "div.stack",
          topologyCard(topology, vms),
          vmCard((vm) => vm.network === name),
          network && interfacesCard(network),
          card("Explanation", explanation(networkPath(name))),
        ),
        h(
          "div.stack",
          selectionCard(topology, vms),
          alarmsAbout("network", name),
          recentEvents(name),
          network && [attachCard(network, status.pools), settingsCard(network, topology)],
        ),
      ),
    ),
  ];
}

function topologyCard(topology, vms) {
  const { select } = route().params;
  const forecast = select && readForecast(select).data?.networks.find((it) => it.network === topology.network);
  const pools = topology.stars.map((star) => star.pool).sort(compareNames);
  return h(
    "section.card.sky",
    h(
      "div.heading",
      h("h2", "Topology"),
      note("Select a host, pool or link to see the effect of losing it."),
      h("div.actions", choiceFilter("pool", "All pools", pools)),
    ),
    topology.gateway?.hosts.filter((it) => it.problem).map(gatewayBanner),
    topology.still_open?.map((what) => h("p.banner.critical", what)),
    picture(topology, vms, forecast || null),
    topology.conversion && h("p.banner.note", topology.conversion.text),
    topology.waiting.map((step) => h("p.banner.note", prose(step))),
  );
}

function gatewayBanner({ host, problem }) {
  return h("p.banner.warning", h("strong", "Gateway"), " at ", hostLink(host), ": ", prose(problem));
}

/** @param {{ name: string, interfaces?: Record<string, object> }} network */
function interfacesCard({ name: network, interfaces = {} }) {
  const rows = Object.entries(interfaces).map(([name, it]) => ({ name, ...it }));
  const button = (label, change, entry) => changeButton(label, change, { network, entry });
  const columns = {
    Interface: (it) => it.name,
    MAC: (it) => it.mac,
    Address: (it) => it.assigned_address,
    Tags: (it) => listed(it.tags, (tag) => h("bdi", tag), 5),
    "": ({ name }) => h("div.actions", button("Edit", "interface", name), button("Remove", "interface-remove", name)),
  };
  return card(
    null,
    h("div.heading", h("h2", "Declared interfaces"), h("div.actions", button("Declare", "interface"))),
    rows.length > 0
      ? table("interfaces", rows, columns, (it) => it.name)
      : note("A declared interface gives a VM its name, tags and address, also when the VM is built again."),
  );
}

function sharingText({ shared_with }) {
  const others = shared_with.length > 0 ? listed(shared_with, networkLink) : "no other network yet";
  return ["shared with ", others];
}

/** @param {import("../changes/subnet.js").Subnet & { size: number, used: number }} subnet */
function subnetFacts(subnet) {
  const some = (/** @type {string[]} */ items = []) => items.length > 0 && listed(items, String, 10);
  return {
    Subnet: subnet.prefix,
    Range: `${subnet.range ?? "all"}, ${subnet.used} of ${subnet.size} addresses taken`,
    Reserved: some(subnet.reserved),
    Router: subnet.router,
    Unrouted: some(subnet.unrouted),
    Routes: some(pairs(subnet.routes)),
    "DNS servers": some(subnet.dns),
    Domain: subnet.domain,
    "Boot file": subnet.boot_file && [subnet.boot_file, subnet.boot_server && ` from ${subnet.boot_server}`],
    Pins: some(pairs(subnet.pins)),
  };
}

/** Only the topology names all networks that share the tunnels. */
function settingsCard(network, { sharing }) {
  const forStars = (value) => value && [value, isMesh(network) && " (not used in a mesh)"];
  const attachment = ([pool, { transport, bridge, preferred_host }]) =>
    h(
      "p",
      poolLink(pool),
      ` over ${transport}`,
      bridge && `, bridge ${bridge}`,
      preferred_host && forStars(`, prefers ${preferred_host}`),
    );
  return card(
    "Settings",
    facts({
      Encapsulation: network.encapsulation,
      VNI: network.vni,
      Tunnels: sharing ? sharingText(sharing) : "own",
      MTU: network.mtu,
      Shape: network.conversion?.text ?? network.shape,
      Resilience: forStars(network.resilience),
      Encryption: network.is_encrypted ? `IPsec with ${network.authentication}` : "none",
      Firewall: network.firewall?.text,
      Gateway: network.gateway?.text,
      ...(network.subnet && subnetFacts(network.subnet)),
      Pools: Object.entries(network.pools).map(attachment),
      "Preferred pool": forStars(poolLink(network.preferred_pool)),
      "Left out": network.left_out?.map(({ host, why }) => h("p", hostLink(host), ": ", prose(why))),
    }),
  );
}
