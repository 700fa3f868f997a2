// @ts-check
// The leader tab's sync loops, which send queued events in order and copy the log's events.
// Requests are retried indefinitely, and only a response from the gateway itself changes the queue.

/** @typedef {import("./store.js").Run} Run */
/** @typedef {import("./store.js").Rejection} Rejection */
/** @typedef {import("./store.js").Batch} Batch */
/** @typedef {{landed: number, version: number, rejected?: Rejection, regressed?: number}} WriteResponse */
/** @typedef {{failure: string, afterMs: number, isFromGateway: boolean}} Failure A transient failure or an unknown outcome. `isFromGateway` is set if the gateway reported it. */

import { WakeUp } from "./tabs.js";

const RESPONSE_TIMEOUT_MS = 20_000; // longer than the gateway's write timeout, so that its response arrives first
const IN_FLIGHT_MS = 15_000; // how long a request without a response may still commit
const PAUSE_FIRST_MS = 500;
const PAUSE_MAX_MS = 60_000;
const STREAM_TIMEOUT_MS = 40_000; // the gateway sends a heartbeat every 15 s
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
  #listenAgain = new WakeUp();
  /** Aborts the stream, so that it reconnects with the current names. */
  #stream = new AbortController();
  /** True if the last request got no response. Only the send loop then probes the connection. */
  #isDisconnected = false;
  /** Names that are in backoff after a transient error from the gateway. @type {Map<string, {failures: number, untilMs: number}>} */
  #inBackoff = new Map();
  /** Per name: the highest sequence this page sent, and when a response was last missed. A full store cannot record this. @type {Map<string, {tried: number, noResponseAtMs: number}>} */
  #sent = new Map();

  /**
   * @param {import("./store.js").Store} store @param {string} url @param {string} user @param {typeof globalThis.fetch} fetch
   * @param {{lastError: (words: string | null) => void, live: (isLive: boolean) => void, changed: (name: string) => void,
   *   rejected: (rejection: Rejection & {name: string}) => Promise<void>, recovered: (plan: object) => void}} callbacks
   */
  constructor(store, url, user, fetch, callbacks) {
    this.#store = store;
    this.#url = url;
    this.#user = user;
    this.#fetch = fetch;
    this.#callbacks = callbacks;
  }

  /** @param {AbortSignal} leadership */
  async run(leadership) {
    leadership.addEventListener("abort", () => {
      this.wake();
      this.#stream.abort();
    });
    await Promise.all([this.#supervise(leadership, () => this.#send(leadership)), this.#supervise(leadership, () => this.#listen(leadership))]);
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
    this.#listenAgain.signal();
  }

  /** Reconnects the stream with the current subscriptions. */
  refollow() {
    this.#stream.abort();
  }

  /** Runs a loop until this tab stops being the leader, restarting it after errors. @param {AbortSignal} leadership @param {() => Promise<void>} loop */
  async #supervise(leadership, loop) {
    while (!leadership.aborted) {
      try {
        await loop();
      } catch (error) {
        if (!leadership.aborted) this.#callbacks.lastError(`${/** @type {Error} */ (error).name}: ${/** @type {Error} */ (error).message}`);
        await new Promise((resolve) => setTimeout(resolve, 2_000));
      }
    }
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
        this.#setDisconnected(false); // with nothing to send, the stream must probe the connection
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
      this.#setDisconnected("failure" in response && !response.isFromGateway);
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

  /** @param {boolean} isDisconnected */
  #setDisconnected(isDisconnected) {
    if (this.#isDisconnected && !isDisconnected) this.#listenAgain.signal();
    this.#isDisconnected = isDisconnected;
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
      const { landed, version } = response;
      await this.#store.markCommitted(name, landed, version).catch(ifFull(() => this.#store.markCommitted(name, landed, version, true)));
    }
    if (response.rejected) {
      this.#sent.delete(name);
      await this.#store.markRejected(run, response.rejected);
      await this.#callbacks.rejected({ ...response.rejected, name });
    }
    if (response.regressed !== undefined) await this.#recover(name, response.regressed);
    this.#callbacks.changed(name);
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

  /** @param {AbortSignal} leadership */
  async #listen(leadership) {
    let failures = 0;
    while (!leadership.aborted) {
      this.#stream = new AbortController();
      const { signal } = this.#stream;
      const names = await this.#store.subscribe();
      if (names.length === 0) {
        if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
        continue;
      }
      try {
        const query = new URLSearchParams({ user: this.#user, log: await this.#store.source() });
        for (const { name, after, at, first } of names) {
          query.append("name", name);
          query.append("after", `${after}-${at}-${first}`); // lets the gateway detect a replaced history
        }
        const response = await this.#fetch(`${this.#url}events?${query}`, {
          headers: { Accept: "text/event-stream" },
          cache: "no-store",
          redirect: "manual",
          signal,
        });
        if (response.ok && response.body && response.headers.get("Content-Type")?.startsWith("text/event-stream")) {
          failures = 0;
          await this.#copy(response.body, names.map(({ name }) => name));
        }
      } catch (error) {
        // Reconnect from the stored position. With a full store, sending continues but copying stops.
        if (/** @type {Error} */ (error).name === "QuotaExceededError") this.#callbacks.lastError("not enough storage for incoming events");
      }
      this.#callbacks.live(false);
      if (!signal.aborted) await this.#listenAgain.wait(this.#isDisconnected ? Infinity : pauseMs(++failures));
    }
  }

  /** @param {ReadableStream<Uint8Array>} body @param {string[]} names */
  async #copy(body, names) {
    const reader = body.getReader();
    const decoder = new TextDecoder();
    let text = "";
    for (;;) {
      const silence = setTimeout(() => this.#stream.abort(), STREAM_TIMEOUT_MS);
      const { done, value } = await reader.read().finally(() => clearTimeout(silence));
      if (done) return;
      const messages = (text + decoder.decode(value, { stream: true })).split("\n\n");
      text = messages.pop() ?? "";
      await this.#take(messages.map(parse), names);
    }
  }

  /** @param {{event: string, data: any}[]} messages @param {string[]} names */
  async #take(messages, names) {
    /** @type {Batch[]} */
    let batches = [];
    const flush = async () => {
      for (const [name, some] of Map.groupBy(batches, (batch) => batch.name)) {
        if (!(await this.#store.receive(name, some))) this.#stream.abort(); // reconnect from the stored position
        this.#callbacks.changed(name);
      }
      batches = [];
    };
    for (const { event, data } of messages) {
      if (event === "batch") batches.push(data);
      if (event === "log") await this.#store.source(data.log);
      if (event === "forbidden") names.splice(names.indexOf(data.name), 1);
      if (event === "reset" || event === "forbidden") {
        await flush();
        await this.#store.reset(data.name, data.after ?? 0);
        this.#callbacks.changed(data.name);
      }
      if (event === "live") {
        await flush();
        await this.#store.confirm(names);
        this.#callbacks.live(true);
      }
    }
    await flush();
  }
}

/** @param {import("./store.js").Entry} entry */
const asJson = ({ seq, id, type, ms, data }) => JSON.stringify({ seq, id, type, ms, data });

/** @template T @param {() => Promise<T>} otherwise @returns {(error: Error) => Promise<T>} */
const ifFull = (otherwise) => (error) => (error.name === "QuotaExceededError" ? otherwise() : Promise.reject(error));

/** Parses one server-sent event. @param {string} text */
function parse(text) {
  const fields = { event: "", data: "" };
  for (const line of text.split("\n")) {
    if (line.startsWith("event: ")) fields.event = line.slice(7);
    if (line.startsWith("data: ")) fields.data = line.slice(6);
  }
  return { event: fields.event, data: fields.data && JSON.parse(fields.data) };
}

/** Returns the backoff delay with jitter. @param {number} failures The number of consecutive failures. */
const pauseMs = (failures) => Math.min(PAUSE_MAX_MS, PAUSE_FIRST_MS * 2 ** Math.min(failures - 1, 10)) * (0.5 + Math.random() / 2);
