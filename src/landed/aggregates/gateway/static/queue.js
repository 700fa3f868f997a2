// @ts-check
// Experimental: this may change in any release.
// The public API of the browser's offline event queue. store.js persists events, and sync.js sends them.

import { Store } from "./store.js";
import { Sync } from "./sync.js";
import { runAsLeader } from "./tabs.js";

const EVENT_CHARACTERS_MAX = 128 * 1024;
const STATUS_MS = 100;

/**
 * @typedef {object} Event
 * @property {number} seq Its sequence on this device.
 * @property {string} id
 * @property {string} type The event name.
 * @property {any} data
 * @property {number} ms When it was saved, as Unix time on the saving device's clock.
 */
/**
 * @typedef {object} Status
 * @property {number} waiting The number of events that the server has not confirmed yet.
 * @property {number | null} sinceMs When the oldest of them was saved, as Unix time.
 * @property {string | null} lastError Why the last attempt failed.
 * @property {boolean} isPersistent True if the browser granted persistent storage.
 * @property {number} lost The number of events that were pending when the browser cleared the storage. Their outcome is unknown.
 * @property {{name: string, seq: number, code: string, detail: string, event: {id: string, type: string, ms: number, data: any}}[]} rejected
 */
/** @typedef {{name: string, type: string, data?: any, id?: string, ms?: number}} New */

/** Nothing was saved, because an event is invalid or the storage is full or unavailable. */
export class NotSavedError extends Error {}

/**
 * Opens the queue of one user on this device.
 * @param {object} [options]
 * @param {string | number} [options.user] The name of the server's `caller`, such as `7` for an id or `"User:7"` for an object. Omit it with `caller="anonymous"`.
 * @param {string} [options.url] The gateway's URL. Defaults to the directory that this module was loaded from.
 * @param {typeof globalThis.fetch} [options.fetch] A replacement for `fetch`, for example to add a token.
 * @param {(rejection: Status["rejected"][number]) => "drop" | void | Promise<"drop" | void>} [options.onRejected] Called for a permanent rejection. The name is blocked until you drop the event or call `resume`.
 * @param {(recovery: {name: string, landed: number[], renumbered: number[], rejected: object | null}) => void} [options.onRecovered] Called after the queue of a restored or copied device was repaired.
 */
export async function openQueue({ user = "anonymous", url = new URL(".", import.meta.url).href, fetch = globalThis.fetch.bind(globalThis), onRejected, onRecovered } = {}) {
  if (!globalThis.isSecureContext) throw new NotSavedError("The queue requires a secure context. Serve the page over HTTPS or from localhost.");
  const queue = new Queue(String(user), url, fetch, { onRejected, onRecovered });
  await queue.start();
  return queue;
}

/**
 * Makes this page load offline, by caching it and its resources with a service worker. The worker controls the
 * page's directory and its subdirectories. Do not call this if your application has its own service worker.
 */
export async function cachePage() {
  const scope = new URL(".", location.href).pathname;
  const loaded = /** @type {PerformanceResourceTiming[]} */ (performance.getEntriesByType("resource"));
  const parts = loaded.filter(({ initiatorType, name }) => !/fetch|xml|beacon/.test(initiatorType) && name.startsWith(location.origin));
  const pages = await caches.open("landed-pages");
  await Promise.allSettled([
    navigator.serviceWorker.register(new URL("service-worker.js", import.meta.url), { scope }),
    ...[location.href, ...parts.map(({ name }) => name)].map((url) => pages.add(url)), // a failure keeps the cached version
  ]);
}

/** Throws for an event that the gateway would never accept, which would block the queue. @param {import("./store.js").New} event */
function validate({ name, type, id, ms, data }) {
  const isText = (/** @type {any} */ text) => typeof text === "string" && text.length > 0 && text.length <= 200 && text.isWellFormed?.() !== false;
  if (!isText(name) || !isText(type)) throw new NotSavedError("name and type must be strings of 1 to 200 characters.");
  if (!/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(id)) throw new NotSavedError("id must be a UUID, for example from crypto.randomUUID().");
  if (!Number.isSafeInteger(ms) || ms < 0) throw new NotSavedError("ms must be a non-negative integer, for example from Date.now().");
  if (!(JSON.stringify(data)?.length <= EVENT_CHARACTERS_MAX)) throw new NotSavedError(`data must be JSON of at most ${EVENT_CHARACTERS_MAX} characters.`);
}

/** Wraps `work` so that all calls made while it runs cause only one more run. @param {() => Promise<void>} work @returns {() => void} */
function coalesce(work) {
  let isRunning = false;
  let isWanted = false;
  return async () => {
    isWanted = true;
    if (isRunning) return;
    isRunning = true;
    while (isWanted) {
      isWanted = false;
      const began = performance.now();
      await work().catch((error) => console.error("landed:", error));
      // Pause for as long as the run took, because its reads delay saves.
      if (isWanted) await new Promise((resolve) => setTimeout(resolve, performance.now() - began));
    }
    isRunning = false;
  };
}

class Queue {
  #title;
  #store;
  #sync;
  #channel;
  #hooks;
  #closed = new AbortController();
  /** @type {Set<(status: Status) => void>} */
  #watchers = new Set();
  #state = { lastError: /** @type {string | null} */ (null) };
  #isLeader = false;
  #showStatus = coalesce(async () => {
    if (this.#closed.signal.aborted) return;
    const status = await this.status();
    for (const show of this.#watchers) show(status);
    await new Promise((resolve) => setTimeout(resolve, STATUS_MS));
  });
  /** @type {Promise<boolean> | null} */
  #persistRequest = null;

  /** @param {string} user @param {string} url @param {typeof globalThis.fetch} fetch @param {{onRejected?: Function, onRecovered?: Function}} hooks */
  constructor(user, url, fetch, hooks) {
    this.#title = `landed ${url} ${user}`;
    this.#store = new Store(this.#title);
    this.#hooks = hooks;
    this.#channel = new BroadcastChannel(this.#title);
    this.#sync = new Sync(this.#store, url, user, fetch, {
      lastError: (lastError) => lastError !== this.#state.lastError && this.#broadcast({ state: { lastError } }),
      changed: () => this.#broadcast({ changed: true }),
      rejected: (rejection) => this.#handleRejection(rejection),
      recovered: (what) => void this.#hooks.onRecovered?.(what),
    });
  }

  async start() {
    await this.#store.status().catch((error) => {
      throw new NotSavedError(`IndexedDB is not available: ${error.message}`, { cause: error });
    });
    this.#channel.onmessage = ({ data }) => this.#handleMessage(data);
    const { signal } = this.#closed;
    const wake = () => this.#sync.wake();
    addEventListener("online", wake, { signal });
    globalThis.document?.addEventListener("visibilitychange", wake, { signal });
    const work = async (/** @type {AbortSignal} */ leadership) => {
      this.#isLeader = true;
      await this.#sync.run(leadership);
      this.#isLeader = false;
    };
    runAsLeader(this.#title, work, signal);
    this.#channel.postMessage({ hello: true });
  }

  /**
   * Saves an event. It is durable on this device when the promise resolves, and is sent as soon as possible.
   * @param {string} name The name of its aggregate. @param {string} type The event name. @param {any} [data] A JSON value.
   * @param {{id?: string, ms?: number}} [options] Saving a queued id again has no effect.
   */
  async save(name, type, data, options = {}) {
    const [saved] = await this.saveAll([{ name, type, data, ...options }]);
    return saved;
  }

  /** Saves several events atomically. @param {New[]} events */
  async saveAll(events) {
    const whole = events.map(({ name, type, data = {}, id, ms = Date.now() }) => ({
      name, id: id ?? crypto.randomUUID(), ...(id && { isGiven: true }), type, ms, data,
    }));
    for (const event of whole) validate(event);
    const saved = await this.#store.save(whole).catch((error) => {
      throw new NotSavedError(`The storage failed, so nothing was saved: ${error.message || error.name}`, { cause: error });
    });
    this.#persistRequest ??= navigator.storage.persist(); // some browsers prompt the user, so wait for the first save
    this.#broadcast({ saved: true });
    return saved;
  }

  /** Returns a name's events that the server has not confirmed yet, oldest first. @param {string} name @returns {Promise<Event[]>} */
  async pending(name) {
    return (await this.#store.pending(name)).map(({ seq, id, type, data, ms }) => ({ seq, id, type, data, ms }));
  }

  /** Calls `show` with the status, now and after each change. Returns a function that unsubscribes. @param {(status: Status) => void} show @returns {() => void} */
  watch(show) {
    this.#watchers.add(show);
    this.#showStatus();
    return () => void this.#watchers.delete(show);
  }

  /** Returns the queue's status. @returns {Promise<Status>} */
  async status() {
    const found = await this.#store.status();
    localStorage.setItem(this.#title, String(found.waiting));
    return { ...found, ...this.#state, isPersistent: await navigator.storage.persisted() };
  }

  /** Retries immediately, for example after a login. */
  retry() {
    this.#broadcast({ awake: true });
  }

  /** Resends a name's rejected events, after the cause of the rejection was fixed. @param {string} name */
  async resume(name) {
    await this.#store.resume(name);
    this.#broadcast({ saved: true });
  }

  /**
   * Discards an event that was rejected or never sent. Returns false if it may be committed. In that case, save a compensating event.
   * @param {number} seq
   */
  async drop(seq) {
    const isGone = await this.#store.drop(seq);
    this.#broadcast({ saved: true });
    return isGone;
  }

  /** Resets `status().lost`. Call it after informing the user. */
  async acknowledgeLoss() {
    await this.#store.acknowledgeLoss();
    this.#broadcast({ changed: true });
  }

  /** Closes the queue in this tab. Pending events are sent by another tab, or when it is opened again. */
  close() {
    this.#closed.abort();
    this.#channel.close();
    return this.#store.close();
  }

  /** Deletes this user's data from the device, for example on logout. Throws if events are pending, unless `force` is set. */
  async clear({ force = false } = {}) {
    const { waiting } = await this.#store.status();
    if (waiting > 0 && !force) throw new Error(`${waiting} events were not sent yet. Pass { force: true } to delete them.`);
    await this.close();
    localStorage.removeItem(this.#title);
    await this.#store.clear();
  }

  /** @param {{seq: number}} rejection */
  async #handleRejection(rejection) {
    const whole = (await this.#store.status()).rejected.find(({ seq }) => seq === rejection.seq);
    if (whole && (await this.#hooks.onRejected?.(whole)) === "drop") await this.#store.drop(rejection.seq);
  }

  /** Sends a message to all tabs, including this one. @param {any} message */
  #broadcast(message) {
    if (this.#closed.signal.aborted) return;
    this.#channel.postMessage(message);
    this.#handleMessage(message);
  }

  /** @param {any} message */
  #handleMessage(message) {
    if (message.state) this.#state = message.state;
    if (message.saved) this.#sync.send();
    if (message.awake) this.#sync.wake();
    if (message.hello && this.#isLeader) this.#channel.postMessage({ state: this.#state });
    if (!message.hello) this.#showStatus();
  }
}
