// One press, two services, one lost answer. Both are real: the plain one doubles the deposit by itself.

import { $, button, get, h, newKey, pause } from "./parts.js";
import { tell } from "./trip.js";

const PATHS = { plain: "plain/deposits", landed: "deposits" };
const CENTS = 1000;
const SENT = { text: "Deposit 10.00" };
const money = (cents) => (cents / 100).toLocaleString("en", { minimumFractionDigits: 2 });
const side = (kind) => ({ list: $(kind).querySelector(".trip"), amount: $(kind).querySelector(".amount"), verdict: $(kind).querySelector(".verdict") });

/** One request; null if no answer came. With `lose` the service gets it, answers, and the answer never arrives. */
async function send(kind, key, { cents = CENTS, lose = false } = {}) {
  try {
    const answer = await fetch(PATHS[kind], {
      method: "POST", headers: { "Content-Type": "application/json", "Idempotency-Key": key, ...(lose && { "Demo-Lose-Answer": "1" }) },
      body: JSON.stringify({ cents }), signal: AbortSignal.timeout(20_000),
    });
    const isFinal = answer.status < 500 && answer.status !== 409; // 409: the first one is still at work
    return isFinal ? { status: answer.status, isFirst: answer.headers.get("Idempotent-Replayed") !== "true", ...(await answer.json()) } : null;
  } catch { return null; }
}

/** What every client does: ask again, with the same key, until there is an answer. */
async function insist(kind, key, options) {
  for (let turn = 1; turn <= 30; turn += 1) {
    const answer = await send(kind, key, turn === 1 ? options : {});
    if (answer) return answer;
    await pause(300);
  }
  throw new Error("No answer for a long time. The terminal may say why.");
}

async function showBalances() {
  const balances = await get("balances");
  for (const kind of Object.keys(PATHS)) side(kind).amount.textContent = money(balances[kind]);
  return balances;
}

/** The same on both sides, and then what it came to, by the services' own books. */
async function both(work, wanted = 1, say = told) {
  for (const kind of Object.keys(PATHS)) {
    side(kind).list.replaceChildren();
    side(kind).verdict.textContent = "";
  }
  const before = await showBalances();
  await Promise.all(Object.keys(PATHS).map((kind) => work(kind, side(kind).list)));
  const after = await showBalances();
  for (const kind of Object.keys(PATHS)) {
    const times = (after[kind] - before[kind]) / CENTS;
    const { verdict } = side(kind);
    verdict.replaceChildren(...say(kind, times, wanted));
    verdict.className = `verdict ${times === wanted ? "good" : "bad"}`;
  }
  $("next").hidden = $("break").hidden = false;
}

function told(kind, times, wanted) {
  const count = times === 1 ? "once" : times === 2 ? "twice" : `${times} times`;
  return [
    wanted === 1 ? `The money moved ${count}.` : `${wanted} deposits were meant, and ${times} were made.`,
    h("small", {}, kind === "landed" ? "The same key gets the first answer. A new deposit has a new key." : times === wanted ? "This time. Press again." : "Nothing says so until a customer complains."),
  ];
}

const loseAnswer = () => both(async (kind, list) => {
  const key = newKey();
  const first = send(kind, key, { lose: true });
  await tell(list, [SENT]);
  await first;
  await showBalances();
  await tell(list, [{ text: "", detail: "the answer is lost", back: true, tone: "lost" }, { ...SENT, detail: "again, same key" }]);
  const answer = await insist(kind, key);
  await tell(list, [{ text: answer.isFirst ? money(answer.balance) : `${money(answer.balance)}, the first answer`, back: true, tone: "good" }]);
});

const atOnce = () => both(async (kind, list) => {
  const key = newKey();
  await tell(list, [{ ...SENT, detail: "20 times at once" }]);
  const answers = await Promise.all(Array.from({ length: 20 }, () => insist(kind, key)));
  const different = new Set(answers.map((answer) => answer.balance)).size;
  await tell(list, [{ text: different === 1 ? "20 equal answers" : `${different} different answers`, back: true, tone: "good" }]);
});

const otherAmount = () => both(async (kind, list) => {
  const key = newKey();
  await insist(kind, key);
  await tell(list, [SENT, { text: "done", back: true, tone: "good" }, { text: "Deposit 500.00", detail: "same key" }]);
  const answer = await insist(kind, key, { cents: 50_000 });
  await tell(list, [{ text: answer.status === 422 ? "refused: the key is taken" : money(answer.balance), back: true, tone: "good" }]);
}, 1, (_kind, times) => [times === 1 ? "Only the first deposit counts." : "Both were carried out."]);

/** Twenty deposits, each with its own key, and something that goes wrong meanwhile. */
const twenty = (detail, meanwhile, loses) => both(async (kind, list) => {
  await tell(list, [{ text: "20 deposits of 10.00", detail }]);
  const deposits = Array.from({ length: 20 }, (_, number) => insist(kind, newKey(), { lose: loses(number) }));
  if (kind === "landed") await meanwhile();
  await Promise.all(deposits);
  await tell(list, [{ text: "20 answers", back: true, tone: "good" }]);
}, 20);

const loseHalf = () => twenty("half of the answers are lost", () => {}, (number) => number % 2 === 0);
const kill = () => twenty("the service is killed", () => fetch("demo/kill", { method: "POST", headers: { "Content-Type": "application/json" }, body: '{"name": "shop"}' }), () => false);

$("toolbar").append(button("Deposit 10.00, and lose the answer", loseAnswer, { kind: "main large", isLong: true }));
$("more").append(...[
  ["Send it 20 times at once", atOnce], ["Use the same key for another amount", otherAmount],
  ["Lose half of 20 answers", loseHalf], ["Kill the service meanwhile", kill],
].map(([label, work]) => button(label, work, { isLong: true })));
showBalances().catch(() => {}); // the service may still start; a press waits for it
