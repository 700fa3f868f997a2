// Sends one deposit to two real services and drops the response. Without Landed, the retry deposits again.

import { $, get, h, newKey, pause } from "./parts.js";
import { drawSteps, scenarioButton } from "./trip.js";

const PATHS = { plain: "plain/deposits", landed: "deposits" };
const ACCOUNTS = { plain: newKey(), landed: newKey() }; // new ones, so that no other tab changes them
const CENTS = 1000;
const SENT = { text: "Deposit 10.00" };
const money = (cents) => (cents / 100).toLocaleString("en", { minimumFractionDigits: 2 });
const side = (kind) => ({ list: $(kind).querySelector(".trip"), amount: $(kind).querySelector(".amount"), verdict: $(kind).querySelector(".verdict") });

/** Sends one request. Returns null without a final response. With `lose`, the balancer drops the response. With `hold`, the service delays it. */
async function send(kind, key, { cents = CENTS, lose = false, hold = false } = {}) {
  try {
    const response = await fetch(PATHS[kind], {
      method: "POST", headers: { "Content-Type": "application/json", "Idempotency-Key": key, ...(lose && { "Demo-Lose-Response": "1" }), ...(hold && { "Demo-Hold-Response": "1" }) },
      body: JSON.stringify({ account: ACCOUNTS[kind], cents }), signal: AbortSignal.timeout(20_000),
    });
    const isFinal = response.status < 500 && response.status !== 409; // 409: the first request is still in progress
    return isFinal ? { status: response.status, ...(await response.json()) } : null;
  } catch { return null; }
}

/** Retries with the same key until there is a final response. */
async function retry(kind, key, options) {
  for (let attempt = 1; attempt <= 30; attempt += 1) {
    const response = await send(kind, key, attempt === 1 ? options : { ...options, lose: false });
    if (response) return response;
    await pause(300);
  }
  throw new Error("The service is not responding. Check the terminal for errors.");
}

async function showBalances() {
  const balances = {};
  for (const [kind, account] of Object.entries(ACCOUNTS)) {
    balances[kind] = (await get(`balances/${account}`, 30_000)).balance;
    side(kind).amount.textContent = money(balances[kind]);
  }
  return balances;
}

/** Runs a scenario against both services, and reports the change in their balances. */
async function both(work, wanted = 1, say = describe) {
  for (const kind of Object.keys(PATHS)) {
    side(kind).list.replaceChildren();
    side(kind).verdict.textContent = "";
  }
  document.querySelector(".sides").scrollIntoView({ block: "nearest" });
  const before = await showBalances();
  await Promise.all(Object.keys(PATHS).map((kind) => work(kind, side(kind).list, before)));
  const after = await showBalances();
  for (const kind of Object.keys(PATHS)) {
    const times = (after[kind] - before[kind]) / CENTS;
    const { verdict } = side(kind);
    verdict.replaceChildren(...say(kind, times, wanted));
    verdict.className = `verdict ${times === wanted ? "good" : "bad"}`;
  }
  $("next").hidden = $("break").hidden = false;
}

function describe(kind, times, wanted) {
  const count = times === 1 ? "once" : times === 2 ? "twice" : `${times} times`;
  return [
    wanted === 1 ? `The money moved ${count}.` : `${wanted} deposits were intended, and ${times} were made.`,
    h("small", {}, kind === "landed" ? "A retry with the same key gets the original response. A new deposit has a new key." : times === wanted ? "That was luck. Try again." : "No error was raised, so you find out when a customer complains."),
  ];
}

const drawResponse = (kind, list, { balance }) => drawSteps(list, [{ text: kind === "plain" ? money(balance) : `${money(balance)}, the original response`, back: true, tone: "good" }]);

const loseResponse = () => both(async (kind, list) => {
  const key = newKey();
  const first = send(kind, key, { lose: true });
  await drawSteps(list, [SENT]);
  await first;
  await showBalances();
  await drawSteps(list, [{ text: "", detail: "the response is lost", back: true, tone: "lost" }, { ...SENT, detail: "retry, same key" }]);
  await drawResponse(kind, list, await retry(kind, key));
});

const atOnce = () => both(async (kind, list) => {
  const key = newKey();
  await drawSteps(list, [{ ...SENT, detail: "20 times at once" }]);
  const responses = await Promise.all(Array.from({ length: 20 }, () => retry(kind, key)));
  const different = new Set(responses.map((response) => response.balance)).size;
  await drawSteps(list, [{ text: different === 1 ? "20 identical responses" : `${different} different responses`, back: true, tone: "good" }]);
});

const otherAmount = () => both(async (kind, list) => {
  const key = newKey();
  await retry(kind, key);
  await drawSteps(list, [SENT, { text: "done", back: true, tone: "good" }, { text: "Deposit 500.00", detail: "same key" }]);
  const response = await retry(kind, key, { cents: 50_000 });
  const isRejected = response.status === 422;
  await drawSteps(list, [{ text: isRejected ? "rejected: the key was already used" : money(response.balance), back: true, tone: isRejected ? "bad" : "good" }]);
}, 1, (_kind, times) => [times === 1 ? "Only the first deposit counts." : "Both were executed."]);

const loseHalf = () => both(async (kind, list) => {
  await drawSteps(list, [{ text: "20 deposits of 10.00", detail: "half of the responses are lost" }]);
  await Promise.all(Array.from({ length: 20 }, (_, number) => retry(kind, newKey(), { lose: number % 2 === 0 })));
  await drawSteps(list, [{ text: "20 responses", back: true, tone: "good" }]);
}, 20);

/** Kills the process of both services once each has committed a deposit, and before either has responded. */
function kill() {
  let killed;
  const killAfterCommits = async (before) => {
    const hasChanged = (after) => Object.keys(PATHS).every((kind) => after[kind] !== before[kind]);
    for (let tries = 0; tries < 50 && !hasChanged(await showBalances()); tries += 1) await pause(100);
    await fetch("demo/kill", { method: "POST", headers: { "Content-Type": "application/json" }, body: '{"name": "shop"}' });
  };
  return both(async (kind, list, before) => {
    const key = newKey();
    const first = send(kind, key, { hold: true });
    await Promise.all([drawSteps(list, [SENT]), killed ??= killAfterCommits(before)]);
    await first;
    await drawSteps(list, [{ text: "Killed", detail: "before it responds", tone: "note" }, { ...SENT, detail: "retry, same key" }]);
    await drawResponse(kind, list, await retry(kind, key));
  });
}

$("toolbar").append(scenarioButton("Deposit 10.00, and lose the response", loseResponse, "main large"));
$("more").append(...[
  ["Send it 20 times at once", atOnce], ["Use the same key for another amount", otherAmount],
  ["Lose half of 20 responses", loseHalf], ["Kill the service after its commit", kill],
].map(([label, work]) => scenarioButton(label, work)));
showBalances().catch(() => {}); // the service may still be starting
