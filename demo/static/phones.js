// Two simulated phones that share a list, each with its own queue. Going offline makes a phone's
// requests fail and breaks its stream, as a real outage would.

import { $, h } from "./parts.js";

const { openQueue } = await import("../lists/offline/queue.js"); // the page renders before the application has started
const LIST = "home";

/** Opens a queue whose network can be switched off. */
async function connect(user) {
  let cut = new AbortController();
  const queue = await openQueue({
    user,
    fetch: (url, init) => fetch(url, {
      ...init,
      headers: { ...init.headers, "X-Phone": user },
      signal: AbortSignal.any([init.signal, cut.signal]),
    }),
  });
  const setNetwork = (isOn) => {
    if (!isOn) return cut.abort();
    cut = new AbortController();
    queue.retry();
  };
  return { queue, setNetwork };
}

async function phone(user, first) {
  const { queue, setNetwork } = await connect(user.toLowerCase());
  const what = h("input", { "aria-label": `What ${user} adds`, placeholder: first, required: true });
  const list = h("ul", { class: "rows" });
  const state = h("p", { class: "small soft", role: "status" });
  const network = h("button", { type: "button", "aria-pressed": "false", click: () => {
    const isOff = network.getAttribute("aria-pressed") !== "true";
    network.setAttribute("aria-pressed", String(isOff));
    network.textContent = isOff ? "Go online" : "Go offline";
    setNetwork(!isOff);
  } }, "Go offline");
  const add = async (event) => {
    event.preventDefault();
    await queue.save(LIST, "added", { what: what.value, by: user });
    event.target.reset();
  };
  $("log").before(h("section", { class: "side", "aria-label": `${user}'s phone` },
    h("header", {}, h("h2", {}, h("b", {}, `${user}'s phone`)), network),
    h("form", { class: "ask", submit: add }, what, h("button", { class: "main" }, "Add")),
    list, state));

  queue.follow(LIST, (events) => {
    const items = new Map();
    for (const event of events) {
      if (event.type === "added") items.set(event.id, event);
      if (event.type === "bought") items.delete(event.data.item);
    }
    list.replaceChildren(...[...items.values()].map(({ id, data, isWaiting }) => h("li", {},
      h("span", { class: isWaiting ? "soft" : "" }, data.what, isWaiting && h("small", { class: "soft" }, " · saved here")),
      h("button", { class: "quiet", click: () => queue.save(LIST, "bought", { item: id, what: data.what, by: user }) }, "Bought"))));
  });
  queue.watch(({ waiting, isLive }) => {
    state.textContent = waiting ? `${waiting} saved here, not sent yet` : isLive ? "Everybody sees this" : "No network";
  });
}

async function log() {
  const { queue } = await connect("log");
  const [list, state] = [$("log").querySelector("ol"), $("log").querySelector("[role=status]")];
  queue.follow(LIST, (events) => {
    state.textContent = `${events.length} events`;
    const newest = events.map((event, index) => ({ ...event, number: index + 1 })).slice(-12).reverse();
    list.replaceChildren(...newest.map(({ number, type, data }) => h("li", {}, h("span", { class: "mono" }, String(number)), h("span", {}, `${data.by} ${type} ${data.what}`))));
  });
}

await Promise.all([phone("Ann", "milk").then(() => phone("Ben", "bread")), log()]);
