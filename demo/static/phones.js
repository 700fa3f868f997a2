// Two simulated phones that share a list, each with its own queue. Going offline makes a phone's
// requests fail, as a real outage would.

import { $, h, newKey } from "./parts.js";

const { openQueue } = await import("../lists/offline/queue.js"); // the page renders before the application has started
const LIST = "home";
const POLL_MS = 500;
sessionStorage.tab ??= newKey(); // tabs of one user share a queue, so another tab would send an offline phone's items

/** Calls `show` with the application's list, repeatedly. It gets null if the request fails. */
async function poll(send, show) {
  for (;;) {
    await show(await send(`list?name=${LIST}`).then((response) => (response.ok ? response.json() : null)).catch(() => null));
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

/** Opens a queue whose network can be switched off. */
async function connect(user) {
  let isOnline = true;
  const send = (url, init = {}) =>
    isOnline ? fetch(url, { ...init, headers: { ...init.headers, "X-Phone": user } }) : Promise.reject(new TypeError("offline"));
  const queue = await openQueue({ user, versions: { added: 0, bought: 0 }, fetch: send });
  const setNetwork = (isOn) => {
    isOnline = isOn;
    if (isOn) queue.retry();
  };
  return { queue, send, setNetwork };
}

async function phone(user, first) {
  const { queue, send, setNetwork } = await connect(`${user.toLowerCase()}-${sessionStorage.tab}`);
  const what = h("input", { "aria-label": `What ${user} adds`, placeholder: first, required: true, pattern: ".*\\S.*" });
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
    const item = { item: newKey(), what: what.value, by: user };
    event.target.reset(); // first, so that a double click finds the field empty
    await queue.save(LIST, "added", item);
  };
  $("log").before(h("section", { class: "side", "aria-label": `${user}'s phone` },
    h("header", {}, h("h2", {}, h("b", {}, `${user}'s phone`)), network),
    h("form", { class: "prompt", submit: add }, what, h("button", { class: "main" }, "Add")),
    list, state));

  let [items, isReachable, shown] = [{}, true, ""];
  const show = async () => {
    const pending = await queue.pending(LIST);
    for (const { type, data } of pending) {
      if (type === "added") items[data.item] = data.what;
      if (type === "bought") delete items[data.item];
    }
    state.textContent = pending.length ? `${pending.length} saved here, not sent yet` : isReachable ? "Everybody sees this" : "No network";
    const rows = Object.entries(items).map(([item, what]) => ({ item, what, isWaiting: pending.some(({ data }) => data.item === item) }));
    if (shown === JSON.stringify(rows)) return; // replacing the buttons would take the focus from them
    shown = JSON.stringify(rows);
    list.replaceChildren(...rows.map(({ item, what, isWaiting }) => h("li", {},
      h("span", { class: isWaiting ? "soft" : "" }, what, isWaiting && h("small", { class: "soft" }, " · saved here")),
      h("button", { class: "quiet", click: ({ detail: clicks }) => clicks < 2 && queue.save(LIST, "bought", { item, what, by: user }) }, "Bought"))));
  };
  queue.watch(show);
  void poll(send, (found) => {
    isReachable = found !== null;
    items = found?.items ?? items;
    return show();
  });
}

function log() {
  const [list, state] = [$("log").querySelector("ol"), $("log").querySelector("[role=status]")];
  void poll(fetch, (found) => {
    if (!found) return;
    const count = `${found.history.length} ${found.history.length === 1 ? "event" : "events"}`;
    if (state.textContent === count) return;
    state.textContent = count;
    const newest = found.history.map((text, index) => [index + 1, text]).slice(-12).reverse();
    list.replaceChildren(...newest.map(([number, text]) => h("li", {}, h("span", { class: "mono" }, String(number)), h("span", {}, text))));
  });
}

log();
await phone("Ann", "milk");
await phone("Ben", "bread");
