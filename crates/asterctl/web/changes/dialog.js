// The dialog of every change: form, preview, progress, result. The URL opens it: `?change=drain&host=p1/a`.
//
// A change is an object with:
//   title, verb       the heading, and the label of the button that applies it
//   form(status)      its fields, if it has any
//   isFilledIn        whether to begin with the preview, although it has a form
//   request()         the HTTP request, which is first sent as a dry run
//   command()         the arguments of the equivalent asterctl command
//   plan(status)      optional steps in addition to those of the dry run
//   effect            the effect on VMs if the dry run reports none
//   progress(status)  what is left to do
//   next()            optional advice to show with the result
//   destination()     optional URL to show afterwards

import { request } from "../api.js";
import { h } from "../dom.js";
import { route, withParams } from "../route.js";
import { isOperator, readStatus, redraw, refresh } from "../store.js";
import { errorMessage, note, prose } from "../widgets.js";
import { silenceAlarm, unsilenceAlarm } from "./alarms.js";
import { firewallChanges } from "./firewall.js";
import { removeInterface, setInterface } from "./interfaces.js";
import { addHost, addPool } from "./inventory.js";
import { drainHost, moveCenter, undrainHost } from "./moves.js";
import { createNetwork, deleteNetwork, editNetwork, renameNetwork, restoreNetwork } from "./network.js";
import { preview } from "./preview.js";

const CHANGES = new Map([
  ["create", createNetwork],
  ["edit", editNetwork],
  ["delete", deleteNetwork],
  ["rename", renameNetwork],
  ["restore", restoreNetwork],
  ["interface", setInterface],
  ["interface-remove", removeInterface],
  ["add-pool", addPool],
  ["add-host", addHost],
  ["move", moveCenter],
  ["drain", drainHost],
  ["undrain", undrainHost],
  ["silence", silenceAlarm],
  ["unsilence", unsilenceAlarm],
  ...firewallChanges(),
]);
/** The parameters of the URL that belong to a change, and not to the page behind it. */
const PARAMS = ["change", "network", "host", "entry", "source", "target", "ports"];
const STAGES = {
  committed: "The controllers have stored the change",
  programmed: "All reachable hosts are configured",
  verified: "All reachable hosts are configured, and their tunnels are up",
};
const CONFLICT = "Someone else has changed it in the meantime. Close this dialog and start again.";

/** The open dialog. Its `step` is `loading`, `form`, `preview`, `applying` or `done`. */
let current = null;

/** Nothing for viewers. Disabled while the cluster can take no change. */
export function changeButton(label, change, params) {
  const { data, error } = readStatus();
  if (error || data?.stale) return isOperator() && h("button", { disabled: true }, label);
  const attributes = { href: withParams({ change, ...params }), "aria-haspopup": "dialog" };
  return isOperator() && h(change === "create" ? "a.button.primary" : "a.button", attributes, label);
}

export function drainButton(host, standing) {
  if (standing === "disabled") return changeButton("Undrain", "undrain", { host });
  return standing === "enabled" && changeButton("Drain", "drain", { host });
}

export function changeDialog(status) {
  const { params } = route();
  const prepare = isOperator() && CHANGES.get(params.change);
  if (!prepare) current = null;
  else if (current?.url !== location.hash) current = open(prepare, params);
  return current && draw(current, status);
}

/** Runs after each drawing: opens a new dialog, and moves the focus to the start of a new step. */
export function showDialog() {
  const element = document.querySelector("dialog");
  if (!element || current.shownStep === current.step) return;
  if (!current.shownStep) element.showModal();
  current.shownStep = current.step;
  (element.querySelector("input, select, textarea") ?? element.querySelector("h2")).focus();
}

function open(prepare, params) {
  const dialog = { url: location.hash, step: "loading" };
  attempt(dialog, async () => {
    dialog.change = await prepare(params);
    const { form, isFilledIn } = dialog.change;
    try {
      if (!form || isFilledIn) await dryRun(dialog);
    } finally {
      if (form && dialog.step === "loading") dialog.step = "form";
    }
  });
  return dialog;
}

/** Runs one request of the dialog, and shows its result or error. */
async function attempt(dialog, action) {
  if (dialog.isBusy) return;
  Object.assign(dialog, { isBusy: true, error: null });
  await action(dialog).catch((error) => {
    dialog.error = error.status === 412 ? { message: dialog.change.conflict ?? CONFLICT } : error;
  });
  dialog.isBusy = false;
  redraw();
  document.querySelector("dialog [role=alert]")?.scrollIntoView();
}

/** Keeps a copy of the request, so that exactly the previewed change is applied. */
async function dryRun(dialog) {
  dialog.request = structuredClone(dialog.change.request());
  dialog.command = dialog.change.command();
  const { data } = await request({ ...dialog.request, query: { dry_run: true } });
  if (!data.changed) throw new Error("There is nothing to change.");
  Object.assign(dialog, { step: "preview", dryRun: data });
}

async function apply(dialog) {
  dialog.step = "applying";
  try {
    await requireSameVlan(dialog);
    dialog.response = await request(dialog.request);
  } finally {
    dialog.step = dialog.response ? "done" : "preview";
    refresh();
  }
}

/** A gateway's bridge may have got another VLAN while the preview was open. */
async function requireSameVlan(dialog) {
  const vlan = ({ changes = [] }) =>
    JSON.stringify(changes.flatMap((it) => it.fields ?? []).filter((it) => it.field.startsWith("gateway.")));
  const shown = vlan(dialog.dryRun);
  if (shown === "[]") return;
  await dryRun(dialog);
  if (vlan(dialog.dryRun) !== shown) throw new Error("The gateway's VLAN has changed. Check this new preview.");
}

function draw(dialog, status) {
  const { change, step, error } = dialog;
  const onclose = () => {
    const destination = dialog.response && change.destination?.();
    location.replace(destination || withParams(Object.fromEntries(PARAMS.map((name) => [name, null]))));
  };
  const onsubmit = (event) => {
    event.preventDefault();
    attempt(dialog, step === "form" ? dryRun : apply);
    redraw();
  };
  return h(
    "dialog",
    { key: dialog.url, "aria-labelledby": "change-title", onclose },
    h(
      "form.stack",
      { onsubmit },
      h("h2", { id: "change-title", tabindex: -1 }, change?.title ?? "Change"),
      step === "form" && change.form(status),
      step === "preview" && preview(dialog, status),
      dialog.isBusy && h("progress", { "aria-label": "Working" }),
      h(
        "section",
        { role: "status" },
        step === "applying" && [
          h("p", "Applying the change and waiting for the hosts…"),
          change.progress?.(status),
          note("The change continues if you close this dialog."),
        ],
        step === "done" && [result(dialog.response), change.next?.()],
      ),
      error && errorMessage(error),
      buttons(dialog),
    ),
  );
}

/** The status 202 means that the change is committed, and hosts have not followed in time. */
function result({ status, data }) {
  const [severity, title] = status === 202 ? ["warning", "Not finished."] : ["ok", "Done."];
  return [
    h("p.banner", { class: severity }, h("strong", title), ` ${STAGES[data.stage]} (revision ${data.revision}).`),
    data.warnings.map((warning) => h("p.banner.warning", prose(warning))),
  ];
}

function buttons(dialog) {
  const { change, step } = dialog;
  const button = (label, onclick) => h("button", { type: "button", onclick }, label);
  const back = () => {
    Object.assign(dialog, { step: "form", error: null });
    redraw();
  };
  return h(
    "div.actions.buttons",
    button(step === "applying" || step === "done" ? "Close" : "Cancel", ({ target }) =>
      target.closest("dialog").close(),
    ),
    step === "form" && h("button.primary", "Preview"),
    step === "preview" && [
      change.form && button("Back", back),
      h("button.primary", { class: dialog.request.method === "DELETE" && "danger" }, change.verb),
    ],
  );
}
