// Transfers between two accounts, while responses are dropped and processes are killed.

import { $, button, get, h, newKey, pause } from "./parts.js";
import { details, showVerdict } from "./trip.js";
import { showWriteLoop } from "./write_loop.js";

const COUNT = 50;
const CENTS = 100;
const LOG_FAULTS = ["delay", "none", "lose", "lose-conflict"];
const money = (cents) => (cents / 100).toLocaleString("en", { minimumFractionDigits: 2 });
const asJson = { "Content-Type": "application/json" };

async function retry(read) {
  for (;;) {
    try { return await read(); } catch { await pause(400); }
  }
}

const readBalances = (accounts) => Promise.all(accounts.map(({ id }) => get(`api/accounts/${id}/balance`)));

/** Returns the accounts as of one moment, although another visitor's transfers may be running. */
const readPeople = () => retry(async () => {
  const { accounts } = await get("api/accounts");
  const [first, second] = [await readBalances(accounts), await readBalances(accounts)];
  if (JSON.stringify(first) !== JSON.stringify(second)) throw new Error("An account has changed.");
  return accounts.map((account, index) => ({ ...account, cents: first[index].balanceCents, version: first[index].aggregateVersion }));
});

async function showPeople() {
  const people = await readPeople();
  const total = people.reduce((sum, { cents }) => sum + cents, 0);
  $("people").replaceChildren(...details([...people, { name: "Total", cents: total }].map(({ name, cents }) => [name || "An account", money(cents)])));
  return people;
}

/** Returns how many events each of the keys has in an account's history, after the version that `account` states. */
async function countEvents(account, keys) {
  const ids = [];
  for (let next = account.version + 1; next;) {
    const page = await retry(() => get(`api/accounts/${account.id}/history?fromVersion=${next}`));
    ids.push(...page.events.map(({ eventId }) => eventId));
    next = page.nextVersion;
  }
  return keys.map((key) => ids.filter((id) => id === key).length);
}

/** Returns the headers that inject faults into a transfer's first request. See demo/balancer.py and demo/faults.py. */
const faults = (number) => (number % 2 ? { "Demo-Lose-Response": "1" } : { "Demo-Log-Fault": LOG_FAULTS[(number / 2) % LOG_FAULTS.length] });

/** Retries one transfer until it gets a final response. Returns the number of attempts. */
async function transfer(from, to, key, firstHeaders) {
  for (let sent = 1; ; sent += 1) {
    try {
      const headers = { ...asJson, "Idempotency-Key": key, ...(sent === 1 && firstHeaders) };
      const body = JSON.stringify({ fromAccountId: from, toAccountId: to, amountCents: CENTS });
      const response = await fetch("api/transfers", { method: "POST", headers, body });
      if (response.ok || !(await response.json()).retryable) return sent;
    } catch { /* the outcome is unknown, so retry */ }
    await pause(300);
  }
}

async function run() {
  $("loop").hidden = true;
  showVerdict($("verdict"), "", "Starting…");
  const [from, to] = (await showPeople()).sort((a, b) => b.cents - a.cents);
  const keys = Array.from({ length: COUNT }, newKey);
  let [done, sent] = [0, 0];
  const send = async (number) => {
    await pause(number * 100); // long enough to kill something
    const times = await transfer(from.id, to.id, keys[number], faults(number));
    [done, sent] = [done + 1, sent + times];
    $("verdict").textContent = `${done} of ${COUNT} transfers completed. Kill a process now.`;
  };
  await send(0); // alone, so that its trace shows one fault and nothing else
  await Promise.all([...keys.keys()].slice(1).map(send));
  const [debits, credits] = await Promise.all([countEvents(from, keys), countEvents(to, keys)]);
  const isOnce = credits.every((count) => count === 1);
  const isWhole = debits.join() === credits.join();
  showWriteLoop(await get(`demo/traces?${keys.map((key) => `key=${key}`).join("&")}`));
  showVerdict($("verdict"), `${credits.reduce((sum, count) => sum + count)} of ${COUNT} transfers happened${isOnce ? ", each once" : ""}.`,
    `They were sent ${sent} times, from ${from.name} to ${to.name}. ${isWhole ? "No cent is missing." : "Money is missing."}`, isOnce && isWhole);
  void showPeople();
}

const rows = new Map(); // name -> { state, kill }: the buttons stay the same while the states change

async function showProcesses() {
  const { processes } = await get("demo/state");
  for (const { name, state, restarts } of processes.filter((one) => one.name !== "shop")) {
    if (!rows.has(name)) {
      const row = { state: h("span", { class: "soft" }), kill: button(`Kill ${name}`, () => fetch("demo/kill", { method: "POST", headers: asJson, body: JSON.stringify({ name }) })) };
      rows.set(name, row);
      $("processes").append(h("li", {}, h("b", {}, name), row.state, row.kill));
    }
    rows.get(name).state.textContent = state + (restarts ? `, restarted ${restarts === 1 ? "once" : `${restarts} times`}` : "");
  }
}

$("toolbar").append(button(`Make ${COUNT} transfers, and lose half of the responses`, run, { kind: "main large", isLong: true }));
setInterval(() => document.hidden || showProcesses().catch(() => {}), 1_000);
await showProcesses();
await showPeople();
const info = await retry(() => get("api/info"));
$("how").replaceChildren(...details([
  ["Idempotency window", info.windowSeconds === null ? "unlimited" : `${info.windowSeconds} s`], ["Balances are stored", info.backend === "memory" ? "in the memory of each replica" : "in a database"],
  ["Client id", `${info.clientId}, the same on both replicas, so they share one series of sequences`],
]));
