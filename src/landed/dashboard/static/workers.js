// The page of workers, schedules, queues and pauses.

import { $, announce, button, get, h, isViewOnly, many, pause, post, postInPages, reasonField, required, when } from "./parts.js";
import { REFRESH_MS, count, link, load, modal, redraw, state, stateOf } from "./items.js";

/** Fill a table. On a narrow screen, each cell shows its column's heading. */
function fill(id, rows) {
  const headings = [...$(id).parentElement.tHead.rows[0].cells];
  redraw($(id), rows.map(([first, ...cells]) => h("tr", {}, h("th", { scope: "row" }, first),
    cells.map((cell, index) => h("td", { class: headings[index + 1].className, "data-label": headings[index + 1].textContent }, h("span", {}, cell))))));
  $(id).parentElement.hidden = rows.length === 0;
  $(`no-${id}`).hidden = rows.length > 0;
}

const functionLink = (name, table) => h("a", { href: link({ function: name }), "data-focus": `${table}/${name}` }, name);
const duration = (seconds) => (seconds < 90 ? `${Math.round(seconds)} s` : seconds < 5400 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3600)} h`);

const KINDS = { function: "Function", api: "API", source: "Source", outbox: "Outbox", projection: "Projection" };
const NOTES = {
  pause: "All workers stop starting its work within two seconds. Running attempts finish, and new work stays queued. An effect is still cancelled at its deadline.",
  resume: "Workers start its queued work, oldest first.",
  cancel: "This cannot be undone. It includes delayed and failed calls of all tenants, but none that is running or is enqueued from now on. An effect's done functions are called.",
};

const confirmation = modal($("confirm"), () => $("pausable").querySelector("button"));

/** Ask for confirmation and a reason, then pause or resume a target. */
function confirmChange({ kind, name }, action, label) {
  const dialog = $("confirm");
  const reason = h("input", { name: "reason", maxlength: 500, autocomplete: "off" });
  const send = button(label, async () => {
    const response = await post("api/pauses", { action, kind, name, reason: reason.value });
    if (response.status !== 200) throw new Error(response.title);
    confirmation.close();
    announce(`${name} is ${action}d.`);
    await refresh();
  }, { kind: "main" });
  dialog.replaceChildren(h("form", { submit: (event) => { event.preventDefault(); send.focus(); } },
    h("h2", { id: "confirm-title" }, h("b", {}, `${label} ${name}?`)), h("p", {}, NOTES[action]),
    h("label", {}, action === "pause" ? "Reason" : "Reason (optional)", reason),
    h("div", { class: "actions" }, send, button("Back", confirmation.close, { kind: "quiet" }))));
  confirmation.open();
  reason.focus();
}

/** Show how much work of a function waits, ask for a reason, then cancel that work. */
async function confirmCancel(name) {
  const { waiting, sent, newer, as_of: asOf, is_paused: isPaused } = await get(`api/cancellations?function=${encodeURIComponent(name)}`);
  const dialog = $("confirm");
  const title = (text) => h("h2", { id: "confirm-title" }, h("b", {}, text));
  const close = (label) => button(label, confirmation.close, { kind: "quiet" });
  const reason = reasonField();
  const send = button(`Cancel ${many(waiting, "call")}`, async () => {
    const response = await postInPages("api/cancellations", { function: name, as_of: asOf, waiting, sent, reason: required(reason) }, form);
    if (response.status !== 200) throw new Error(response.title);
    const skipped = response.skipped ? [h("p", {}, `Skipped ${many(response.skipped, "call")} that had started, had ended or may have been executed.`)] : [];
    form.replaceChildren(title(`Cancelled ${many(response.applied, "call")} of ${name}`), ...skipped, h("div", { class: "actions" }, close("Close")));
    form.querySelector("button").focus();
    announce(form.firstChild.textContent);
    await refresh();
  }, { kind: "main" });
  const form = h("form", { submit: (event) => { event.preventDefault(); send.focus(); } },
    title(waiting ? `Cancel ${many(waiting, "waiting call")} of ${name}?` : `${name} has no waiting calls${newer ? " that can be cancelled yet" : ""}`),
    waiting > 0 && h("p", {}, NOTES.cancel),
    sent > 0 && h("p", {}, `${many(sent, "call")} may have been executed, and will not be cancelled.`),
    newer > 0 && h("p", {}, `This leaves out ${many(newer, "recent call")}, because an older transaction that has enqueued work is still open. Repeat it later to cancel more.`),
    waiting > 0 && !isPaused && h("p", { class: "bad" }, "It is not paused, so workers keep starting its work."),
    waiting > 0 && h("label", {}, "Reason", reason),
    h("div", { class: "actions" }, waiting > 0 && send, close("Back")));
  dialog.replaceChildren(form);
  confirmation.open();
}

function pausableRow(target) {
  const { kind, name, pause: own, paused_with: parent } = target;
  const [action, label] = own ? ["resume", "Resume"] : ["pause", "Pause"];
  const attributes = { "aria-label": `${label} ${kind} ${name}`, "data-focus": `${kind}/${name}` };
  return [
    name, KINDS[kind],
    own ? [state("retrying", "Paused"), " ", when(own.at), h("small", {}, `${own.by}: ${own.reason}`)] : parent ? state("retrying", `Paused with ${parent}`) : h("span", { class: "soft" }, "Not paused"),
    isViewOnly ? "–" : [
      kind === "function" && [button("Cancel waiting work…", () => confirmCancel(name), { kind: "quiet", "aria-label": `Cancel waiting work of ${name}`, "data-focus": `cancel/${name}` }), " "],
      button(label, () => confirmChange(target, action, label), attributes),
    ],
  ];
}

function draw({ workers, schedules, queues, pausable, count_max: max }) {
  fill("pausable", pausable.map(pausableRow));
  fill("workers", workers.map((one) => [one.name, one.is_alive ? state("succeeded", "Alive") : state("failed", "No heartbeat"), one.version, when(one.started_at), when(one.seen_at)]));
  fill("schedules", schedules.map((one) => [
    functionLink(one.function, "schedule"), [h("code", {}, one.cron), h("span", { class: "soft" }, ` ${one.timezone}`)],
    one.last ? [stateOf(one.last), " ", when(one.last.at)] : h("span", { class: "soft" }, "None stored"), one.next_at ? when(one.next_at) : "Never",
  ]));
  fill("queues", queues.map((one) => [
    [one.function === "alerts" ? "Alerts" : functionLink(one.function, `queue/${one.is_lookup}`), one.is_lookup ? h("span", { class: "soft" }, " status checks") : null],
    count(one.due, max), count(one.scheduled, max), one.oldest_due_s ? duration(one.oldest_due_s) : "–",
  ]));
}

async function refresh() {
  const data = await load("api/workers", "Workers");
  if (data) draw(data);
}

for (let isFirst = true; ; isFirst = false) {
  if (isFirst || !document.hidden) await refresh();
  if (isFirst && location.hash === "#pause") $("pause").scrollIntoView(); // the tables above it were empty
  await pause(REFRESH_MS);
}
