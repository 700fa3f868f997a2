// Charges a paid order once although the bank's response is lost. Without idempotency keys, an operator decides.

import { $, button, get, h, many, pause, post } from "./parts.js";
import { show } from "./incidents.js";
import { drawSteps } from "./trip.js";

let current; // the order that the page shows

const steps = (asked, number) => [
  { ends: "bank", text: "Charge 49.00", detail: number ? "the same key" : null },
  asked.isLost ? { ends: "bank", back: true, text: "Charged", tone: "lost", detail: "the response is lost" }
    : { ends: "bank", back: true, text: asked.isCharge ? "Charged" : "Already charged", tone: "good" },
];
const charges = (books) => books.filter((asked) => asked.isCharge).length;
const counted = (count) => `The card was charged ${count === 1 ? "once" : count === 2 ? "twice" : `${count} times`}.`;

async function pay(bank) {
  $("trip").replaceChildren();
  $("verdict").textContent = "";
  $("next").hidden = $("asked").hidden = true;
  const { order } = await post("orders", { bank });
  current = order;
  await post(`orders/${order}/paid`, {});
  await drawSteps($("trip"), [{ ends: "shop", text: `Order ${order} is paid`, detail: "a webhook" }]);
  const incident = await follow(order);
  const books = await get(`bank/books?order=${order}`);
  if (incident) return ask(order, incident);
  showVerdict(counted(charges(books)), "The bank's records confirm it. Landed retried with the same idempotency key, and the bank recognized the retry.", charges(books) === 1);
  $("next").hidden = false;
}

/** Draws the bank's requests until the charge gets a response or an incident opens. Returns the incident, or null. */
async function follow(order) {
  for (let drawn = 0; ;) {
    const books = await get(`bank/books?order=${order}`);
    for (const asked of books.slice(drawn)) await drawSteps($("trip"), steps(asked, drawn++), 900);
    if (drawn && !books.at(-1).isLost) return null;
    const { found } = await get(`landed/api/find?q=order/${order}`);
    const incident = found.find((one) => one.incident)?.incident;
    if (incident) return incident;
    await pause(300);
  }
}

/** Shows the incident next to the bank's records, and reports the number of charges once it is resolved. */
async function ask(order, incident) {
  showVerdict("Was the card charged? The outcome is unknown.", "A retry could charge the card again, so Landed does not retry automatically.");
  $("asked").hidden = false;
  $("incidents").replaceChildren();
  show($("incidents"), [incident]);
  for (let before = null; current === order; await pause(1_000)) {
    const count = charges(await get(`bank/books?order=${order}`));
    $("books").textContent = `The bank's records show ${many(count, "charge")} for order/${order}.`;
    const isDecided = $("incidents").querySelector(".ended") !== null;
    if (isDecided && before !== count) {
      showVerdict(counted(count), count === 1 ? "An operator checked with the bank and resolved the incident." : "The first charge had already succeeded.", count === 1);
      before = count;
    }
  }
}

function showVerdict(text, why, isGood) {
  $("verdict").replaceChildren(text, h("small", {}, why));
  $("verdict").className = `verdict ${isGood === undefined ? "" : isGood ? "good" : "bad"}`;
}

$("toolbar").append(button("Pay for an order", () => pay("acme"), { kind: "main large", isLong: true }));
$("more").append(button("Pay at a bank without keys", () => { pay("old"); }, { isLong: true }));
