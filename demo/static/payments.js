// Charges a paid order once although the bank's response is lost. Without idempotency keys, a lookup or an operator decides.

import { $, get, many, pause, post } from "./parts.js";
import { show } from "./incidents.js";
import { drawSteps, scenarioButton, showVerdict, step } from "./trip.js";

let current; // the order that the page shows

const EXPLANATIONS = {
  acme: "The bank's records confirm it. Landed retried with the same idempotency key, and the bank recognized the retry.",
  union: "The bank's records confirm it. Landed asked the bank instead of guessing. That lookup resolved the unknown outcome, without a person.",
};
const charges = (books) => books.filter((asked) => asked.isCharge).length;

/** Returns the arrows for a request in the bank's records, which follows those in `before`. */
function steps(asked, before) {
  const response = (text) => ({ ends: "bank", back: true, text, tone: "good" });
  if (asked.isLookup) return [{ ends: "bank", text: "Was it charged?", detail: "a lookup" }, response(charges(before) ? "Yes" : "No")];
  return [
    { ends: "bank", text: "Charge 49.00", detail: asked.key && before.some(({ key }) => key === asked.key) ? "the same key" : null },
    asked.isLost ? { ...response("Charged"), tone: "lost", detail: "the response is lost" } : response(asked.isCharge ? "Charged" : "Already charged"),
  ];
}

const counted = (count) => `The card was charged ${count === 1 ? "once" : count === 2 ? "twice" : `${count} times`}.`;

async function pay(bank) {
  $("trip").replaceChildren();
  $("verdict").textContent = "";
  $("asked").hidden = true;
  current = undefined;
  const { order } = await post("orders", { bank });
  current = order;
  await post(`orders/${order}/paid`, {});
  await drawSteps($("trip"), [{ ends: "shop", text: `Order ${order} is placed`, detail: "a webhook" }]);
  const { incident, drawn } = await follow(order);
  if (incident) {
    void ask(order, incident, drawn); // the visitor need not resolve it before the next scenario
    return;
  }
  const count = charges(await get(`bank/books?order=${order}`));
  showVerdict($("verdict"), counted(count), (count === 1 && EXPLANATIONS[bank]) || "", count === 1);
  $("next").hidden = false;
}

/** Draws the bank's requests until the charge has ended or an incident opens. Returns that incident, if any, and their number. */
async function follow(order) {
  for (let drawn = 0; ; await pause(300)) {
    const { state } = await get(`orders/${order}`, 30_000);
    const books = await get(`bank/books?order=${order}`);
    for (; drawn < books.length; drawn += 1) await drawSteps($("trip"), steps(books[drawn], books.slice(0, drawn)), 900);
    if (state !== "new" && state !== "paid") return { drawn };
    const { found } = await get(`landed/api/find?q=order/${order}`, 30_000);
    const incident = found.find((one) => one.incident)?.incident;
    if (incident) return { incident, drawn };
  }
}

/** Shows the incident next to the bank's records, and reports the number of charges once it is resolved. */
async function ask(order, incident, drawn) {
  showVerdict($("verdict"), "Was the card charged? The outcome is unknown.", "A retry could charge the card again, so Landed does not retry automatically.");
  $("asked").hidden = false;
  $("incidents").replaceChildren();
  show($("incidents"), [incident]);
  for (let state = "paid"; current === order && state === "paid"; await pause(500)) {
    state = await get(`orders/${order}`).then((found) => found.state, () => "paid"); // the shop may be restarting
    const books = await get(`bank/books?order=${order}`);
    if (current !== order) return;
    for (; drawn < books.length; drawn += 1) $("trip").append(...steps(books[drawn], books.slice(0, drawn)).map(step));
    const count = charges(books);
    $("books").textContent = `The bank's records show ${many(count, "charge")} for order/${order}.`;
    if (state === "paid") continue;
    const isRight = count === 1 && state === "charged";
    showVerdict($("verdict"), counted(count), isRight ? "An operator checked with the bank and resolved the incident." : "The operator's decision differs from the bank's records.", isRight);
  }
}

$("toolbar").append(scenarioButton("Pay for an order", () => pay("acme"), "main large"));
$("more").append(scenarioButton("Pay at a bank that can be asked", () => pay("union")), scenarioButton("Pay at a bank that cannot be asked", () => pay("old")));
