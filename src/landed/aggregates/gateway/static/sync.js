// @ts-check
// The leader tab's sync loop, which sends queued events in order.
// Requests are retried indefinitely, and only a response from the gateway itself changes the queue.

/** @typedef {import("./store.js").Run} Run */
/** @typedef {import("./store.js").Rejection} Rejection */
/** @typedef {{landed: number, rejected?: Rejection, regressed?: number}} WriteResponse */
/** @typedef {{failure: string, afterMs: number, isFromGateway: boolean}} Failure A transient failure or an unknown outcome. `isFromGateway` is set if the gateway reported it. */

import { WakeUp } from "./tabs.js";

const RESPONSE_TIMEOUT_MS = 20_000; // longer than the gateway's write timeout, so that its response arrives first
const IN_FLIGHT_MS = 15_000; // how long a request without a response may still commit
const PAUSE_FIRST_MS = 500;
const PAUSE_MAX_MS = 60_000;
const KEEPALIVE_BYTES = 32 * 1024; // smaller requests continue after the page is closed

// Delays use a monotonic clock.
const now = () => performance.now();

export class Sync {
  #store;
  #url;
  #user;
  #fetch;
  #callbacks;
  #saved = new WakeUp();
  #sendAgain = new WakeUp();
  /** Names that are in backoff after a transient error from the gateway. @type {Map<string, {failures: number, untilMs: number}>} */
  #inBackoff = new Map();
  /** Per name: the highest sequence this page sent, and when a response was last missed. A full store cannot record this. @type {Map<string, {tried: number, noResponseAtMs: number}>} */
  #sent = new Map();

  /**
   * @param {import("./store.js").Store} store @param {string} url @param {string} user @param {typeof globalThis.fetch} fetch
   * @param {{lastError: (words: string | null) => void, changed: () => void,
   *   rejected: (rejection: Rejection & {name: string}) => Promise<void>, recovered: (plan: object) => void}} callbacks
   */
  constructor(store, url, user, fetch, callbacks) {
    this.#store = store;
    this.#url = url;
    this.#user = user;
    this.#fetch = fetch;
    this.#callbacks = callbacks;
  }

  /** Sends until this tab stops being the leader, restarting after errors. @param {AbortSignal} leadership */
  async run(leadership) {
    leadership.addEventListener("abort", () => this.wake());
    while (!leadership.aborted) {
      try {
        await this.#send(leadership);
      } catch (error) {
        if (!leadership.aborted) this.#callbacks.lastError(`${/** @type {Error} */ (error).name}: ${/** @type {Error} */ (error).message}`);
        await new Promise((resolve) => setTimeout(resolve, 2_000));
      }
    }
  }

  /** Wakes the send loop after a save. */
  send() {
    this.#saved.signal();
  }

  /** Ends all backoffs, because the network is back, the page is visible or the user logged in. */
  wake() {
    for (const one of this.#inBackoff.values()) one.untilMs = 0;
    this.#saved.signal();
    this.#sendAgain.signal();
  }

  /** @param {AbortSignal} leadership */
  async #send(leadership) {
    let failures = 0;
    let last = "";
    while (!leadership.aborted) {
      const pauses = [...this.#inBackoff].filter(([, { untilMs }]) => untilMs > now());
      const inBackoff = new Set(pauses.map(([name]) => name));
      const run = await this.#store.take(last, inBackoff).catch(ifFull(() => this.#store.take(last, inBackoff, true)));
      if (run === null) {
        if (pauses.length === 0) this.#callbacks.lastError(null);
        await this.#saved.wait(Math.min(...pauses.map(([, { untilMs }]) => untilMs)) - now());
        continue;
      }
      const { name, events } = run;
      last = name;
      const before = this.#sent.get(name) ?? { tried: 0, noResponseAtMs: 0 }; // assume an earlier page sent until this one loaded
      const tried = Math.max(run.tried, before.tried);
      const left = { tried: Math.max(tried, events.at(-1)?.seq ?? 0), noResponseAtMs: before.noResponseAtMs };
      this.#sent.set(name, left);
      const response = await this.#post("events", run.device, { name, tried }, events.map(asJson));
      if ("failure" in response) {
        left.noResponseAtMs = now();
        this.#callbacks.lastError(response.failure);
        if (response.isFromGateway) this.#backOff(name, response.afterMs);
        else await this.#sendAgain.wait(Math.max(response.afterMs, pauseMs(++failures)));
        continue;
      }
      // A rejection is final only once no earlier attempt can still commit.
      const waitMs = left.noResponseAtMs + IN_FLIGHT_MS - now();
      if (response.rejected && response.rejected.seq <= tried && waitMs > 0) {
        this.#callbacks.lastError("confirming a rejection");
        this.#inBackoff.set(name, { failures: 0, untilMs: now() + waitMs });
        continue;
      }
      failures = 0;
      this.#inBackoff.delete(name);
      this.#callbacks.lastError(null);
      await this.#handleResponse(run, response);
    }
  }

  /** Puts one name in backoff while the others continue. @param {string} name @param {number} atLeastMs */
  #backOff(name, atLeastMs) {
    const failures = 1 + (this.#inBackoff.get(name)?.failures ?? 0);
    this.#inBackoff.set(name, { failures, untilMs: now() + Math.max(atLeastMs, pauseMs(failures)) });
  }

  /** @param {Run} run @param {WriteResponse} response */
  async #handleResponse(run, response) {
    const { name } = run;
    if (response.landed >= run.events[0].seq) {
      const { landed } = response;
      await this.#store.markCommitted(name, landed).catch(ifFull(() => this.#store.markCommitted(name, landed, true)));
    }
    if (response.rejected) {
      this.#sent.delete(name);
      await this.#store.markRejected(run, response.rejected);
      await this.#callbacks.rejected({ ...response.rejected, name });
    }
    if (response.regressed !== undefined) await this.#recover(name, response.regressed);
    this.#callbacks.changed();
  }

  /** Repairs the queue when the log has events under this device id that it never sent. @param {string} name @param {number} highest */
  async #recover(name, highest) {
    const { device, events } = await this.#store.queued(name);
    const plan = /** @type {any} */ (await this.#post("recover", device, { name, highest }, events.map((event) => JSON.stringify(event))));
    if ("failure" in plan) return; // retried after the next send
    this.#sent.delete(name);
    await this.#store.repair(name, plan);
    this.#callbacks.recovered({ name, landed: plan.landed, renumbered: plan.renumber, rejected: plan.rejected });
  }

  /**
   * Sends a request to the gateway. Anything but the gateway's own success response is returned as a `Failure`,
   * including a proxy error, a captive portal, a login page or a timeout.
   * @param {string} path @param {string} device @param {object} what @param {string[]} events
   * @returns {Promise<WriteResponse | Failure>}
   */
  async #post(path, device, what, events) {
    const text = `${JSON.stringify({ user: this.#user, device, ...what }).slice(0, -1)},"events":[${events}]}`;
    const failure = { afterMs: 0, isFromGateway: false };
    try {
      const response = await this.#fetch(this.#url + path, {
        method: "POST",
        headers: { "Content-Type": "application/json" },
        body: text,
        cache: "no-store",
        redirect: "manual",
        keepalive: text.length < KEEPALIVE_BYTES,
        signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS),
      });
      if (response.status === 401 || response.type === "opaqueredirect") return { ...failure, failure: "signed out" };
      const body = await response.json().catch(() => null);
      if (response.ok && body?.device === device) return body;
      return {
        failure: body?.detail ?? `unexpected response (status ${response.status})`,
        afterMs: 1_000 * (Number(response.headers.get("Retry-After")) || 0),
        isFromGateway: body?.code !== undefined,
      };
    } catch {
      return { ...failure, failure: "no connection" };
    }
  }
}

/** @param {import("./store.js").Entry} entry */
const asJson = ({ seq, id, type, ms, data }) => JSON.stringify({ seq, id, type, ms, data });

/** @template T @param {() => Promise<T>} otherwise @returns {(error: Error) => Promise<T>} */
const ifFull = (otherwise) => (error) => (error.name === "QuotaExceededError" ? otherwise() : Promise.reject(error));

/** Returns the backoff delay with jitter. @param {number} failures The number of consecutive failures. */
const pauseMs = (failures) => Math.min(PAUSE_MAX_MS, PAUSE_FIRST_MS * 2 ** Math.min(failures - 1, 10)) * (0.5 + Math.random() / 2);
