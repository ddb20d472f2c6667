// The events and the audit trail, newest first.

import { h } from "../dom.js";
import { eventsOf, eventText, seenFrom } from "../panels.js";
import { route } from "../route.js";
import { isOperator, read, readEvents } from "../store.js";
import { compareNames, matches, term } from "../text.js";
import { badge, card, choiceFilter, heading, loaded, note, prose, table, textFilter, time } from "../widgets.js";

const EVENT_COLUMNS = {
  Time: (it) => time(it.at),
  Event: eventText,
  Kind: (it) => term(it.event),
};

const AUDIT_COLUMNS = {
  Time: (it) => time(it.at),
  User: (it) => `${it.user} (${it.role})`,
  From: (it) => it.from,
  Change: (it) => h("details", h("summary", `${term(it.operation)} ${it.subject}`), h("pre", it.details)),
  Result: ({ result, reason, changes }) => [
    badge([result === "applied" ? "ok" : "warning", term(result)]),
    reason && note(prose(reason)),
    changes && note(changes),
  ],
};

const distinct = (items, value) => [...new Set(items?.map(value))].sort(compareNames);
const passes = (filter, value) => !filter || filter === value;
const sequence = (entry) => entry.sequence;

export function eventsPage({ networks }) {
  const { q, kind, network } = route().params;
  const events = readEvents();
  const isOfNetwork = eventsOf(network);
  const afterGap = events.data?.find((it, at, all) => it.sequence !== (all[at + 1]?.sequence ?? 0) + 1);
  const sharers = networks.filter((it) => it.sharing);
  const shown = (items) =>
    items
      .filter((it) => passes(kind, it.event) && isOfNetwork(it))
      .map((it) => seenFrom(network, it))
      .filter((it) => matches(q, [it.text]));
  return [
    heading(
      "Events",
      null,
      textFilter("Filter events"),
      choiceFilter(
        "kind",
        "All kinds",
        distinct(events.data, (it) => it.event),
        term,
      ),
      choiceFilter(
        "network",
        "All networks",
        distinct(events.data?.concat(sharers), (it) => it.name ?? it.fields.network),
      ),
    ),
    card(
      null,
      loaded(events, (items) => table("events", shown(items), EVENT_COLUMNS, sequence)),
      afterGap && note("The history is complete only since ", time(afterGap.at), "."),
    ),
  ];
}

export function auditPage() {
  // Polling as a viewer would fill the audit trail with refusals.
  if (!isOperator()) return [heading("Audit trail"), note("The audit trail requires the role operator.")];
  const { q, user, result } = route().params;
  const audit = read("audit", { intervalMs: 5000 });
  const isShown = (it) => passes(user, it.user) && passes(result, it.result) && matches(q, Object.values(it));
  return [
    heading(
      "Audit trail",
      null,
      textFilter("Filter changes"),
      choiceFilter(
        "user",
        "All users",
        distinct(audit.data?.items, (it) => it.user),
      ),
      choiceFilter("result", "All results", ["applied", "refused", "not_permitted"], term),
    ),
    card(
      null,
      loaded(audit, ({ items }) => table("changes", items.filter(isShown).reverse(), AUDIT_COLUMNS, sequence)),
    ),
  ];
}
