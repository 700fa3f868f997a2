// The activity page. The URL's query holds the filters, and its fragment the open item.

import { $, announce, button, clock, get, h, isViewOnly, many, pause, payloadForm, post, reasonField, required, timeline, when } from "./parts.js";
import { KINDS, REFRESH_MS, count, link, load, modal, redraw, state, stateOf } from "./items.js";
import { drawChart } from "./chart.js";

const FIELDS = ["kind", "function", "state", "period", "key", "tenant"];
const ACTIONS = { retry: "Retry", cancel: "Cancel" };
const form = $("filters");
const selected = new Map(); // id -> item
let items = [];
let isFrozen = false;
let requests = 0;
let shownQuery;

const filters = () => Object.fromEntries(new URLSearchParams(location.search));

// --- Filters

/** Show the list for other filters, and add them to the browser's history. */
function go(changed) {
  const query = new URLSearchParams(Object.entries(changed).filter(([, value]) => value));
  history.pushState(null, "", query.size ? `?${query}` : location.pathname);
  return restart();
}

function restart() {
  shownQuery = location.search;
  chooseAll(false);
  $("pages").replaceChildren(); // these links have the previous filters
  for (const name of FIELDS) form.elements[name].value = filters()[name] ?? "";
  if (!filters().kind) form.elements.kind[0].checked = true;
  return refresh(true);
}

function filterLink(changed, attributes, ...children) {
  const click = (event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    go(changed);
  };
  return h("a", { href: link(Object.entries(changed).filter(([, value]) => value)), click, ...attributes }, ...children);
}

form.addEventListener("submit", (event) => event.preventDefault());
form.addEventListener("change", ({ target }) => {
  const replaced = { kind: { function: "" }, period: { since: "", until: "" } }[target.name];
  go({ ...filters(), ...replaced, before: "", [target.name]: target.value.trim() });
});

function drawFilters({ functions }) {
  const { kind, function: chosen = "", tenant, since, until } = filters();
  const select = form.elements.function;
  const groups = Object.keys(KINDS).filter((one) => !kind || one === kind)
    .map((one) => [one, functions.filter((found) => found.kind === one).map((found) => found.name)]).filter(([, names]) => names.length);
  const signature = JSON.stringify([groups, chosen]);
  if (select.dataset.signature !== signature) { // replacing the options would close an open menu
    select.dataset.signature = signature;
    const option = (name) => h("option", { value: name }, name);
    const missing = chosen && !groups.some(([, names]) => names.includes(chosen)) ? [option(chosen)] : [];
    select.replaceChildren(select.firstElementChild, ...missing, ...groups.map(([one, names]) => h("optgroup", { label: `${KINDS[one]}s` }, names.map(option))));
    select.value = chosen;
  }
  if (tenant || items.some((item) => item.tenant !== null)) form.elements.tenant.hidden = false;
  const range = [...(since ? ["From ", clock(since), " "] : []), ...(until ? [since ? "to " : "Until ", clock(until), " "] : [])];
  redraw($("applied"), location.search ? [...range, filterLink({}, { "data-focus": "clear" }, "Clear filters")] : []);
}

// --- The list

async function refresh(isNewFilter = false) {
  const request = (requests += 1);
  const data = await load(`api/activity${location.search}`, "Activity");
  if (request !== requests || (!isNewFilter && selected.size)) return;
  if (data === null && !isNewFilter) return;
  items = data?.items ?? []; // the rows of another filter must not stay on the page
  drawItems(data);
  if (data === null) {
    redraw($("applied"), location.search ? [filterLink({}, { "data-focus": "clear" }, "Clear filters")] : []);
    return;
  }
  drawFilters(data);
  redraw($("tiles"), Object.keys(data.counts).map((name) => h("li", {}, tile(name, data))));
  const { kind, function: name, tenant } = filters();
  const scope = name ?? (kind === "event" ? "Handlers and done callbacks" : kind ? `${KINDS[kind]}s` : "All functions");
  drawChart($("chart"), data.chart, tenant ? `${scope}, all tenants` : scope, (since, until) => go({ ...filters(), before: "", since: since.toISOString(), until: until.toISOString() }));
  if (isNewFilter) announce(`${many(items.length, "item")}${data.next ? " on this page" : ""}.`);
}

function tile(name, { counts, count_max: max }) {
  const attributes = { class: counts[name] ? name : null, "data-focus": name };
  const number = h("b", {}, count(counts[name], name === "waiting" && counts.retrying >= max ? 0 : max));
  if (name === "needs_operator") return h("a", { href: "./", ...attributes }, state("failed", "Need an operator"), number);
  return filterLink({ state: name }, attributes, state(name), number);
}

function drawItems(data) {
  redraw($("items"), items.map(row));
  $("nothing").hidden = items.length > 0 || data === null;
  $("nothing").textContent = location.search ? "Nothing matches these filters." : "Nothing has run yet. Events, jobs, effects and publications appear here.";
  const page = (label, before) => filterLink({ ...filters(), before }, { class: "button", "data-focus": label }, label);
  redraw($("pages"), [...(filters().before ? [page("Newest", "")] : []), ...(data?.next ? [page("Older", data.next)] : [])]);
  for (const one of $("pages").children) one.addEventListener("click", () => $("list").focus());
  drawSelection();
}

function row(item) {
  const pick = h("input", {
    type: "checkbox", "aria-label": `Select ${item.subject}`, "data-focus": `pick-${item.id}`, "data-id": item.id,
    change: () => { choose(item, pick.checked); drawSelection(); },
  });
  const click = ({ target }) => { if (!target.closest("a, time, .pick") && getSelection().isCollapsed) location.hash = item.id; };
  const isLater = item.due_at !== null && Date.parse(item.due_at) > Date.now();
  return h("tr", { click },
    h("td", { class: "pick" }, item.actions.length && !isViewOnly ? pick : null),
    h("th", { scope: "row", class: "subject" }, h("a", { href: `#${item.id}`, "data-focus": item.id }, item.subject), h("small", {}, describe(item))),
    h("td", { class: "function" }, item.function === null ? h("span", { class: "soft" }, "No handler") : h("code", {}, item.function)),
    h("td", { class: "status" }, stateOf(item), isLater ? h("small", {}, item.state === "retrying" ? "next attempt " : "runs ", when(item.due_at)) : null),
    h("td", { class: "number attempts" }, item.attempts || ""),
    h("td", { class: "number at" }, when(item.at)));
}

const describe = (item) => [KINDS[item.kind], item.detail].filter(Boolean).join(" · ");

// --- Selecting, retrying and cancelling

function choose(item, isChosen) {
  if (isChosen) selected.set(item.id, item);
  else selected.delete(item.id);
}

function chooseAll(isChosen) {
  for (const item of items) choose(item, isChosen && item.actions.length > 0);
  drawSelection();
}
$("all").addEventListener("change", () => chooseAll($("all").checked));

function drawSelection() {
  const boxes = $("items").querySelectorAll("input");
  for (const box of boxes) box.checked = selected.has(box.dataset.id);
  Object.assign($("all"), { disabled: boxes.length === 0, checked: selected.size > 0 && selected.size === boxes.length, indeterminate: selected.size > 0 && selected.size < boxes.length });
  $("bulk").hidden = selected.size === 0;
  $("refresh").hidden = selected.size > 0;
  $("bulk").replaceChildren(h("b", {}, `${selected.size} selected`), ...actionButtons([...selected.values()], true),
    button("Clear", () => { chooseAll(false); $("all").focus(); }, { kind: "quiet" }));
  $("refreshing").textContent = selected.size ? "Not refreshed while items are selected." : isFrozen ? "This page is not refreshed." : `Refreshes every ${REFRESH_MS / 1000} seconds.`;
}

function actionButtons(chosen, isBulk) {
  if (isViewOnly) return [];
  return Object.entries(ACTIONS).flatMap(([action, label]) => {
    const able = chosen.filter((item) => item.actions.includes(action));
    return able.length ? [button(`${label}${isBulk ? ` ${able.length}` : ""}…`, () => confirmAction(action, able), { kind: action === "retry" ? "main" : "" })] : [];
  });
}

const NOTES = {
  retry: "Each is attempted again now. A rejected effect is sent with a new idempotency key.",
  cancel: "This cannot be undone. A cancelled item never runs, and its key cannot be used again. An effect's done callbacks are called.",
};

const confirmation = modal($("confirm"), () => $("drawer").querySelector("button") ?? $("list"));

/** Ask for confirmation and a reason, then show the result for each item. */
function confirmAction(action, chosen) {
  const dialog = $("confirm");
  const title = (text) => h("h2", { id: "confirm-title", tabindex: -1 }, h("b", {}, text));
  const list = (children) => h("ul", { class: "rows scroll", tabindex: 0, "aria-label": "Items" }, children);
  const reason = reasonField();
  const send = button(`${ACTIONS[action]} ${many(chosen.length, "item")}`, async () => {
    const response = await post("api/activity", { action, ids: chosen.map((item) => item.id), reason: action === "cancel" ? required(reason) : reason.value }, 60_000);
    if (response.status !== 200) throw new Error(response.title);
    const rejected = response.results.filter((result) => !result.is_applied);
    const subjects = new Map(chosen.map((item) => [item.id, item.subject]));
    const applied = chosen.length - rejected.length;
    dialog.replaceChildren(h("div", {},
      title(`${applied} of ${many(chosen.length, "item")} ${action === "retry" ? "queued for a retry" : "cancelled"}`),
      rejected.length ? [h("p", {}, "These were not changed:"), list(rejected.map(({ id, error }) => h("li", {}, h("span", {}, h("b", {}, subjects.get(id)), `: ${error}`))))] : null,
      h("div", { class: "actions" }, button("Close", confirmation.close))));
    $("confirm-title").focus();
    selected.clear();
    drawSelection(); // otherwise the focus could return to a button that the refresh then removes
    await Promise.all([refresh(), openItem()]);
  }, { kind: action === "retry" ? "main" : "danger" });
  dialog.replaceChildren(h("form", { submit: (event) => { event.preventDefault(); send.focus(); } },
    title(`${ACTIONS[action]} ${many(chosen.length, "item")}?`), h("p", {}, NOTES[action]),
    list(chosen.map((item) => h("li", {}, h("span", {}, item.subject), h("code", { class: "soft" }, item.function)))),
    h("label", {}, action === "cancel" ? "Reason" : "Reason (optional)", reason),
    h("div", { class: "actions" }, send, button("Back", confirmation.close, { kind: "quiet" }))));
  confirmation.open();
  reason.focus();
}

// --- One item. Its timeline may quote a payload, so it is loaded only on request

const openId = () => /^#([0-9a-f-]{36})$/.exec(location.hash)?.[1];
const itemDialog = modal($("drawer"), () => $("list"), () => {
  $("drawer").replaceChildren();
  if (openId()) history.replaceState(null, "", location.pathname + location.search);
});

async function openItem() {
  const [drawer, id] = [$("drawer"), openId()];
  if (!id) {
    itemDialog.close();
    return;
  }
  const head = (text) => h("header", {}, h("h2", { id: "drawer-title" }, h("b", {}, text)), button("Close", itemDialog.close, { kind: "quiet" }));
  let content;
  try {
    const found = await get(`api/activity/${id}`);
    const { subject, function: name } = found.item; // beside the subject alone, the state would read as the order's own
    content = [head(name === null ? subject : `${name} (${subject})`), itemDetails(found)];
  } catch (error) { content = [head("Not available"), h("p", {}, error.message)]; }
  if (id !== openId()) return;
  drawer.replaceChildren(h("div", {}, content));
  if (!drawer.open) itemDialog.open(id);
  else if (!$("confirm").open) drawer.querySelector("button").focus();
}

function itemDetails({ item, timeline: lines, explanation, waits_for: next, related }) {
  const sentence = (text) => text[0].toUpperCase() + text.slice(1);
  const details = [
    ["Kind", describe(item)], ["Function", item.function], ["Status", item.kind === "effect" || item.function === null ? sentence(explanation) : ""],
    ["Next", next && sentence(next)], ["Id", item.id],
  ];
  const needsReview = ["unknown", "failed", "quarantined"].includes(item.state) || item.is_contradicted || next.startsWith("manual review");
  const actions = [...actionButtons([item], false), ...(needsReview ? [h("a", { class: "button", href: `./?find=${item.id}` }, "Review in Incidents")] : [])];
  return [
    h("p", {}, stateOf(item)),
    item.kind === "publication" ? null : h("p", {}, h("a", { href: `./?find=${encodeURIComponent(item.subject)}` }, `Show all steps of ${item.subject}`)),
    h("dl", { class: "details" }, details.filter(([, value]) => value).map(([name, value]) => [h("dt", {}, name), h("dd", {}, value)])),
    actions.length ? h("div", { class: "actions" }, actions) : null,
    h("h3", {}, "Timeline"), timeline(lines),
    related.length ? [h("h3", {}, "Related"), h("ul", { class: "rows" }, related.map((one) => h("li", {},
      h("a", { href: `#${one.id}` }, one.subject), h("span", { class: "soft" }, one.function === null ? KINDS[one.kind] : one.function), stateOf(one))))] : null,
    isViewOnly ? null : [h("h3", {}, "Payload"), payloadForm(`api/activity/${item.id}/payload`)],
  ];
}

$("drawer").addEventListener("click", ({ target }) => { if (target === $("drawer")) itemDialog.close(); }); // the backdrop

// --- Start

if (isViewOnly) $("pause-link").remove();
addEventListener("popstate", () => {
  if (shownQuery !== location.search) restart();
  openItem();
});
$("refresh").addEventListener("click", () => {
  isFrozen = !isFrozen;
  $("refresh").textContent = isFrozen ? "Start refreshing" : "Stop refreshing";
  drawSelection();
});

await Promise.all([restart(), openItem()]);
for (;;) {
  await pause(REFRESH_MS);
  if (!document.hidden && !isFrozen && !selected.size) await refresh();
}
