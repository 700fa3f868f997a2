// Shows one webhook scenario at a time. demo/scenarios.py plays it, and reports its steps and its result.

import { $, button, get, h, pause, post } from "./parts.js";
import { details, drawSteps, showVerdict } from "./trip.js";

const SCENARIOS = [
  {
    name: "duplicates", tab: "Duplicates", recipient: "Warehouse",
    question: "The event arrives six times. How often do you ship?",
    situation: "Senders repeat their webhooks. This warehouse does not detect duplicates, so each request to it ships a parcel.",
    action: "Deliver one event five times at once, restart the application, and deliver it again",
  }, {
    name: "crash", tab: "A crash", recipient: "Warehouse",
    question: "You acknowledge, and then crash. Is the event lost?",
    situation: "After a 200, the sender never tries again. Here the application first runs without its worker, so that the kill comes before the handler.",
    action: "Kill the application between the receipt and the handler",
  }, {
    name: "bad-events", tab: "Bad events", recipient: "Billing",
    question: "What happens to an event that you cannot trust, or cannot read?",
    situation: "A stranger's event must leave no trace. An authentic one must not be lost, even if your handler expects other data.",
    action: "Send a forged event, and an authentic one that the handler cannot read",
  }, {
    name: "old-update", tab: "An old update", recipient: "Carrier",
    question: "The old address arrives last. Where does the parcel go?",
    situation: "A customer has changed the address twice, and the webhooks arrive in the wrong order. Only the recipient can stop a late request.",
    action: "Let an old update arrive after a newer one",
  }, {
    name: "other-amount", tab: "Another amount", recipient: "Billing",
    question: "Two events disagree about one charge. Which amount counts?",
    situation: "Their ids differ, so neither is a duplicate. But both ask you to charge for the same sale.",
    action: "Ask for the same charge with another amount",
  }, {
    name: "replay", tab: "A replay", recipient: "Billing",
    question: "You replay an old event. Is the customer charged again?",
    situation: "After a fix, an operator passes stored events to their handler again. Landed retains them for 14 days, and this billing system charges for every request.",
    action: "Replay an event now, and again after its retention",
  },
];

async function play(name, { trip, verdict, facts, more }) {
  for (const element of [trip, facts, more]) element.replaceChildren();
  showVerdict(verdict, "", "Running…");
  try {
    const { id, detail } = await post("demo/runs", { name });
    if (!id) throw new Error(detail);
    let run;
    do {
      await pause(150);
      run = await get(`demo/runs/${id}`);
      await drawSteps(trip, run.steps.slice(trip.childElementCount), 450);
      if (run.error) throw new Error(run.error);
    } while (!run.verdict);
    const { text, explanation, is_good: isGood, details: pairs, link } = run.verdict;
    showVerdict(verdict, text, explanation, isGood);
    facts.append(...details(pairs));
    if (link) more.append(h("a", { href: link[1] }, link[0]));
  } catch (error) {
    verdict.replaceChildren();
    throw error;
  }
}

function create({ name, tab, recipient, question, situation, action }) {
  const parts = { trip: h("ol", { class: "trip" }), verdict: h("p", { class: "verdict", role: "status" }), facts: h("dl", { class: "details" }), more: h("p") };
  const section = h("section", { "aria-label": tab },
    h("div", { class: "lead" }, h("h1", {}, question), h("p", {}, situation)),
    h("div", { class: "toolbar" }, button(action, () => play(name, parts), { kind: "main large", isLong: true })),
    h("div", { class: "side three" },
      h("div", {}, h("div", { class: "ends", "aria-hidden": "true" }, ["Sender", "Your application", recipient].map((end) => h("span", {}, end))), parts.trip),
      parts.verdict, parts.facts, parts.more));
  const link = h("a", { href: `#${name}` }, tab);
  $("scenarios").append(link);
  $("scenarios").parentElement.append(section);
  return { link, section };
}

const views = SCENARIOS.map(create);

function showChosen() {
  const chosen = views.find(({ link }) => link.hash === location.hash) ?? views[0];
  for (const view of views) {
    view.section.hidden = view !== chosen;
    view.link.ariaCurrent = view === chosen ? "true" : null;
  }
}

addEventListener("hashchange", showChosen);
showChosen();
