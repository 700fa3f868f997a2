// The page of workers, schedules and queues.

import { $, h, pause, when } from "./parts.js";
import { REFRESH_MS, count, link, load, redraw, state, stateOf } from "./items.js";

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

function draw({ workers, schedules, queues, count_max: max }) {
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

for (let isFirst = true; ; isFirst = false) {
  const data = (isFirst || !document.hidden) && await load("api/workers", "Workers");
  if (data) draw(data);
  await pause(REFRESH_MS);
}
