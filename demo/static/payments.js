// One paid order, one charge, though the bank's answer is lost; and what happens where only a person can know.

import { $, button, get, h, many, pause, post } from "./parts.js";
import { show } from "./incidents.js";
import { tell } from "./trip.js";

let current; // the order that the page tells of

const steps = (asked, number) => [
  { ends: "bank", text: "Charge 49.00", detail: number ? "the same key" : null },
  asked.isLost ? { ends: "bank", back: true, text: "Charged", tone: "lost", detail: "the answer is lost" }
    : { ends: "bank", back: true, text: asked.isCharge ? "Charged" : "Charged already", tone: "good" },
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
  await tell($("trip"), [{ ends: "shop", text: `Order ${order} is paid`, detail: "a webhook" }]);
  const incident = await follow(order);
  const books = await get(`bank/books?order=${order}`);
  if (incident) return ask(order, incident);
  judge(counted(charges(books)), "So say the bank's own books. Your program asked again with the same key, and the bank knew it.", charges(books) === 1);
  $("next").hidden = false;
}

/** Draw what the bank gets, until the charge has an answer, or a person is asked: then return what is asked. */
async function follow(order) {
  for (let drawn = 0; ;) {
    const books = await get(`bank/books?order=${order}`);
    for (const asked of books.slice(drawn)) await tell($("trip"), steps(asked, drawn++), 900);
    if (drawn && !books.at(-1).isLost) return null;
    const { found } = await get(`landed/api/find?q=order/${order}`);
    const incident = found.find((one) => one.incident)?.incident;
    if (incident) return incident;
    await pause(300);
  }
}

/** A person decides, with the bank's books beside it; what that came to is said by the books as well. */
async function ask(order, incident) {
  judge("Was the card charged? Your program cannot know.", "A second request may be a second charge, so nothing is sent again by itself.");
  $("asked").hidden = false;
  $("incidents").replaceChildren();
  show($("incidents"), [incident]);
  for (let before = null; current === order; await pause(1_000)) {
    const count = charges(await get(`bank/books?order=${order}`));
    $("books").textContent = `The bank's books say: ${many(count, "charge")} for order/${order}.`;
    const isDecided = $("incidents").querySelector(".ended") !== null;
    if (isDecided && before !== count) {
      judge(counted(count), count === 1 ? "A person looked it up, and said so." : "The first charge stood in the bank's books.", count === 1);
      before = count;
    }
  }
}

function judge(text, why, isGood) {
  $("verdict").replaceChildren(text, h("small", {}, why));
  $("verdict").className = `verdict ${isGood === undefined ? "" : isGood ? "good" : "bad"}`;
}

$("toolbar").append(button("Pay for an order", () => pay("acme"), { kind: "main large", isLong: true }));
$("more").append(button("Pay at such a bank", () => { pay("old"); }, { isLong: true }));
