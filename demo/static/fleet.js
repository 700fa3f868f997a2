// Transfers between two accounts, while responses are dropped and processes are killed.

import { $, button, get, h, newKey, pause } from "./parts.js";

const COUNT = 50;
const CENTS = 100;
const money = (cents) => (cents / 100).toLocaleString("en", { minimumFractionDigits: 2 });
const asJson = { "Content-Type": "application/json" };

async function retry(read) {
  for (;;) {
    try { return await read(); } catch { await pause(400); }
  }
}

const readPeople = () => retry(async () => {
  const { accounts } = await get("api/accounts");
  return Promise.all(accounts.map(async ({ id, name }) => ({ id, name, cents: (await get(`api/accounts/${id}/balance`)).balanceCents })));
});

async function showPeople() {
  const people = await readPeople();
  const total = people.reduce((sum, { cents }) => sum + cents, 0);
  $("people").replaceChildren(...[...people, { name: "Total", cents: total }].flatMap(({ name, cents }) => [h("dt", {}, name || "An account"), h("dd", {}, money(cents))]));
  return people;
}

/** Retries one transfer until it gets a final response. Returns the number of attempts. */
async function transfer(from, to, lose) {
  const key = newKey();
  for (let sent = 1; ; sent += 1) {
    try {
      const headers = { ...asJson, "Idempotency-Key": key, ...(lose && sent === 1 && { "Demo-Lose-Response": "1" }) };
      const body = JSON.stringify({ fromAccountId: from, toAccountId: to, amountCents: CENTS });
      const response = await fetch("api/transfers", { method: "POST", headers, body });
      if (response.ok || !(await response.json()).retryable) return sent;
    } catch { /* the outcome is unknown, so retry */ }
    await pause(300);
  }
}

async function run() {
  const before = (await showPeople()).sort((a, b) => b.cents - a.cents);
  const [from, to] = before;
  $("verdict").className = "verdict";
  let done = 0;
  const sent = await Promise.all(Array.from({ length: COUNT }, async (_, number) => {
    await pause(number * 100); // long enough to kill something
    const times = await transfer(from.id, to.id, number % 2 === 0);
    done += 1;
    $("verdict").textContent = `${done} of ${COUNT} transfers completed. Kill a process now.`;
    return times;
  }));
  const after = await showPeople();
  const moved = (after.find(({ id }) => id === to.id).cents - to.cents) / CENTS;
  const isWhole = after.reduce((sum, { cents }) => sum + cents, 0) === before.reduce((sum, { cents }) => sum + cents, 0);
  $("verdict").replaceChildren(`${moved} of ${COUNT} transfers happened${moved === COUNT ? ", each once" : ""}.`, h("small", {},
    `They were sent ${sent.reduce((sum, times) => sum + times)} times, from ${from.name} to ${to.name}. ${isWhole ? "No cent is missing." : "Money is missing."}`));
  $("verdict").className = `verdict ${moved === COUNT && isWhole ? "good" : "bad"}`;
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
$("how").replaceChildren(...[
  ["Idempotency window", `${info.windowSeconds} s`], ["Balances are stored", info.backend === "memory" ? "in the memory of each replica" : "in a database"],
  ["Settings", `${info.configDigest}, the same on both replicas`], ["After a gap", "a replica catches up from its last position in the log"],
].flatMap(([name, value]) => [h("dt", {}, name), h("dd", {}, value)]));
