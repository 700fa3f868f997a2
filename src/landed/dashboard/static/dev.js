// The `landed dev` page: received events, their timelines, and controls to send test events.

import { $, begin, button, failure, follow, get, h, many, post, announce, timeline, waitForRelease, when } from "./parts.js";

const events = new Map(); // id -> event, newest first in `order`
let order = [];
let selected = null;
const card = {}; // the elements of the selected event

function list() {
  $("count").textContent = order.length ? many(order.length, "event") : "No events yet";
  const focused = document.activeElement?.dataset?.id;
  $("events").replaceChildren(...order.map((id) => {
    const event = events.get(id);
    return h("li", {}, h("button", { type: "button", "data-id": id, "aria-current": String(id === selected), click: () => select(id) },
      h("span", { class: `dot ${event.state}` }), h("b", {}, event.subject), when(event.at),
      h("small", {}, event.state === "ignored" ? `${event.type}, ignored` : event.type),
      event.state === "failed" ? h("small", { class: "bad" }, event.description) : null));
  }));
  if (focused) $("events").querySelector(`[data-id="${focused}"]`)?.focus();
}

/** Show one event. Updates leave the payload editor and the buttons in place. */
function select(id) {
  const event = events.get(id);
  if (id !== selected) {
    selected = id;
    card.retry = h("div", { class: "actions" }, button("Retry", async () => { show(await post(`api/events/${id}/again`, {})); }, { kind: "main" }));
    card.head = h("div", { class: "head" });
    card.timeline = h("div", {});
    card.description = h("p", { class: "outcome" });
    $("one").hidden = false;
    $("one").replaceChildren(card.head, card.retry, card.timeline, ...(event.payload === null ? [] : payload(event)), card.description);
  }
  card.head.replaceChildren(
    h("header", {}, h("h2", {}, h("b", {}, event.subject), ` ${event.type}`), event.subject === event.event_id ? null : h("span", { class: "soft small mono" }, event.event_id)),
    ...(event.error ? [failure(event.error)] : event.state === "ignored" ? [h("p", {}, event.description)] : []),
  );
  card.retry.hidden = !event.error;
  card.timeline.replaceChildren(timeline(event.timeline));
  list();
}

/** Return the payload editor and its send buttons. */
function payload(event) {
  const body = h("textarea", { spellcheck: "false", "aria-label": "Editable payload", keydown: (key) => { if (key.key === "Enter" && (key.ctrlKey || key.metaKey)) fresh.click(); } });
  body.value = JSON.stringify(event.payload, null, 2);
  body.rows = Math.min(24, body.value.split("\n").length);
  const send = async (isFresh) => {
    let changed;
    try { changed = JSON.parse(body.value); } catch (error) { throw new Error(`The payload is not valid JSON: ${error.message}`, { cause: error }); }
    show(await post("api/events", { id: event.id, payload: changed, fresh: isFresh }));
  };
  const fresh = button("Send as a new event", () => send(true));
  return [h("h3", {}, "Payload"), body, h("div", { class: "actions" }, fresh, button("Resend with the same id", () => send(false)))];
}

function addEvent(event) {
  if (!events.has(event.id)) order.unshift(event.id);
  events.set(event.id, event);
}

/** Show the event from a response, or throw its error. */
function show(response) {
  if (response.status !== 200) throw new Error(response.title);
  addEvent(response);
  select(response.id);
  card.description.replaceChildren(response.description);
  announce(`${response.subject}: ${response.description}`);
}

async function read() {
  const data = await get("api/events");
  document.title = `Events, ${data.app}`;
  $("app").textContent = data.app;
  $("incidents-link").textContent = data.total ? `Incidents (${data.total})` : "Incidents";
  order = data.events.map((event) => event.id);
  for (const event of data.events) events.set(event.id, event);
  await waitForRelease();
  if (order.length && !selected) select(order.find((id) => events.get(id).state === "failed") ?? order[0]);
  else list();
  return data;
}

const { sources, examples } = await begin(read);
$("where").replaceChildren(...(sources.length
  ? ["Webhooks are received at ", ...sources.flatMap((name, number) => [number ? ", " : "", h("code", {}, new URL(name, location).href)]), ". Calls to an API without a key are printed in the terminal, and succeed."]
  : ["Your application has no webhook source yet. Add one: ", h("code", {}, "stripe = landed.webhooks(Stripe())")]));
$("toolbar").append(...examples.map(({ source, type, payload: example }) => button(`Send ${type}`, async () => {
  show(await post("api/events", { source, type, payload: example, fresh: true }));
})));
follow("api/live", { event: async (event) => {
  addEvent(event);
  await waitForRelease();
  if (event.id === selected) select(selected);
  else list();
} }, read);
