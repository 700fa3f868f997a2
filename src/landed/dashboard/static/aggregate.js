// An aggregate's history. Its state and the fields of its events are payloads, which need a reason.

import { announce, button, h, isViewOnly, many, post } from "./parts.js";

export function aggregateCard(history) {
  const { subject, version, events, state, problem } = history;
  const isRevealed = events.some((event) => event.payload !== null);
  const hidden = version - events.length;
  const card = h("section", { class: "card aggregate", tabindex: -1, "aria-label": `History of ${subject}` },
    h("h2", {}, h("b", {}, subject), version ? ` is at version ${version.toLocaleString("en")}` : " has no history to show"),
    problem ? h("p", { class: "bad" }, problem) : null,
    state === null ? null : [h("h3", {}, "State"), h("pre", { class: "payload", tabindex: 0 }, state)],
    version && !isRevealed && !isViewOnly ? revealForm(subject, (revealed) => {
      const replacement = aggregateCard(revealed);
      card.replaceWith(replacement);
      replacement.focus();
      announce(`The state and the fields of ${subject} are shown.`);
    }) : null,
    version ? [h("h3", {}, "History"), h("div", { class: "events", tabindex: 0, role: "group", "aria-label": "Events" }, table(events, isRevealed))] : null,
    hidden ? h("p", { class: "small soft" }, `And ${many(hidden, "earlier event")}. The command `, h("code", {}, "landed explain"), " shows all of them.") : null);
  return card;
}

/** List the events, newest first. */
function table(events, isRevealed) {
  const titles = ["Version", "Time", "Event", "Caller", ...(isRevealed ? ["Stored fields"] : [])];
  return h("table", { class: "history" },
    h("thead", {}, h("tr", {}, titles.map((title) => h("th", { scope: "col" }, title)))),
    h("tbody", {}, [...events].reverse().map((event) => h("tr", {},
      h("th", { scope: "row" }, event.version),
      h("td", {}, h("time", { datetime: event.at }, new Date(event.at).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "medium" }))),
      h("td", {}, event.name),
      h("td", {}, event.caller ?? h("span", { class: "soft" }, "none")),
      isRevealed ? h("td", {}, h("code", {}, event.payload)) : null))));
}

function revealForm(subject, onRevealed) {
  const reason = h("input", { name: "reason", maxlength: 500, autocomplete: "off" });
  const show = button("Show state and fields", async () => {
    const response = await post("api/aggregates/payload", { subject, reason: reason.value }, 60_000);
    if (response.status === 200) return onRevealed(response);
    reason.focus();
    throw new Error(response.title);
  });
  return h("form", { class: "prompt", submit: (event) => { event.preventDefault(); show.click(); } }, h("label", {}, "Reason for viewing the state and fields, for the audit log", reason), show);
}
