// `landed dev`: events as they arrive, what your program made of each, and a way to send them again.

import { $, begin, button, failure, follow, get, h, many, post, say, story, when } from "./parts.js";

const events = new Map(); // id -> event, newest first in `order`
let order = [];
let chosen = null;
const card = {}; // the parts of the event that is shown

function list() {
  $("count").textContent = order.length ? many(order.length, "event") : "No event yet";
  const focused = document.activeElement?.dataset?.id;
  $("events").replaceChildren(...order.map((id) => {
    const event = events.get(id);
    return h("li", {}, h("button", { type: "button", "data-id": id, "aria-current": String(id === chosen), click: () => choose(id) },
      h("span", { class: `dot ${event.state}` }), h("b", {}, event.subject), when(event.at),
      h("small", {}, event.state === "ignored" ? `${event.type}, ignored` : event.type),
      event.state === "failed" ? h("small", { class: "bad" }, event.description) : null));
  }));
  if (focused) $("events").querySelector(`[data-id="${focused}"]`)?.focus();
}

/** Show one event. What is being written or pressed stays as it is while the event goes on. */
function choose(id) {
  const event = events.get(id);
  if (id !== chosen) {
    chosen = id;
    card.again = h("div", { class: "ways" }, button("Run it again", async () => { show(await post(`api/events/${id}/again`, {})); }, { kind: "main" }));
    card.head = h("div", { class: "head" });
    card.past = h("div", {});
    card.description = h("p", { class: "outcome" });
    $("one").hidden = false;
    $("one").replaceChildren(card.head, card.again, card.past, ...(event.payload === null ? [] : payload(event)), card.description);
  }
  card.head.replaceChildren(
    h("header", {}, h("h2", {}, h("b", {}, event.subject), ` ${event.type}`), event.subject === event.event_id ? null : h("span", { class: "soft small mono" }, event.event_id)),
    ...(event.error ? [failure(event.error)] : event.state === "ignored" ? [h("p", {}, event.description)] : []),
  );
  card.again.hidden = !event.error;
  card.past.replaceChildren(story(event.timeline));
  list();
}

/** What arrived, to be changed and sent. */
function payload(event) {
  const body = h("textarea", { spellcheck: "false", "aria-label": "Payload, to be changed and sent", keydown: (key) => { if (key.key === "Enter" && (key.ctrlKey || key.metaKey)) fresh.click(); } });
  body.value = JSON.stringify(event.payload, null, 2);
  body.rows = Math.min(24, body.value.split("\n").length);
  const send = async (isFresh) => {
    let changed;
    try { changed = JSON.parse(body.value); } catch (error) { throw new Error(`This is not JSON: ${error.message}`, { cause: error }); }
    show(await post("api/events", { id: event.id, payload: changed, fresh: isFresh }));
  };
  const fresh = button("Send as a new event", () => send(true));
  return [h("h3", {}, "Payload"), body, h("div", { class: "ways" }, fresh, button("Send the same again", () => send(false)))];
}

function take(event) {
  if (!events.has(event.id)) order.unshift(event.id);
  events.set(event.id, event);
}

/** What came of a press. */
function show(answer) {
  if (answer.status !== 200) throw new Error(answer.title);
  take(answer);
  choose(answer.id);
  card.description.replaceChildren(answer.description);
  say(`${answer.subject}: ${answer.description}`);
}

async function read() {
  const facts = await get("api/events");
  document.title = `Events, ${facts.app}`;
  $("program").textContent = facts.app;
  $("needs").textContent = facts.total ? `Needs you (${facts.total})` : "Needs you";
  order = facts.events.map((event) => event.id);
  for (const event of facts.events) events.set(event.id, event);
  if (order.length && !chosen) choose(order.find((id) => events.get(id).state === "failed") ?? order[0]);
  else list();
  return facts;
}

const { providers, examples } = await begin(read);
$("where").replaceChildren(...(providers.length
  ? [`${providers.length === 1 ? "It is" : "They are"} delivered to `, ...providers.flatMap((name, number) => [number ? ", " : "", h("code", {}, new URL(name, location).href)]), ". Calls to an API without a key are printed in the terminal, and succeed."]
  : ["Your program takes no webhooks yet: ", h("code", {}, "stripe = landed.webhooks(Stripe())")]));
$("act").append(...examples.map(({ provider, type, payload: example }) => button(`Send ${type}`, async () => {
  show(await post("api/events", { provider, type, payload: example, fresh: true }));
})));
follow("api/live", { event: (event) => {
  take(event);
  if (event.id === chosen) choose(chosen);
  else list();
} }, read);
