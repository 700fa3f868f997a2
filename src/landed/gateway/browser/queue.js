// @ts-check
// Saved now, landed once: a queue of events in the browser. Start here; store.js is what is kept, sync.js what is sent.

import { Store } from "./store.js";
import { Sync } from "./sync.js";
import { takeTurns } from "./tabs.js";

const EVENT_CHARACTERS_MAX = 128 * 1024;
const STATUS_MS = 100;

/**
 * @typedef {object} Event
 * @property {string} id
 * @property {string} type what happened, as it was saved
 * @property {any} data
 * @property {number} ms when, by the clock of the device that saved it
 * @property {boolean} isMine this user saved it, here or elsewhere
 * @property {boolean} isWaiting only this device has it yet
 */
/**
 * @typedef {object} Status
 * @property {number} waiting events that the log was not seen to hold yet
 * @property {number | null} sinceMs when the oldest of them was saved
 * @property {string | null} trouble why the last try failed
 * @property {boolean} isLive what is shown is what the log says now
 * @property {boolean} isKept the browser promised not to clear this storage by itself
 * @property {number} lost events that waited when the browser cleared this storage; they may have landed or not
 * @property {{name: string, seq: number, code: string, detail: string, event: {id: string, type: string, ms: number, data: any}}[]} refused
 */
/** @typedef {{name: string, type: string, data?: any, id?: string, ms?: number}} New */

/** Nothing was saved: too large, no room, or no storage. */
export class NotSavedError extends Error {}

/**
 * Opens the queue of one user on this device.
 * @param {object} [options]
 * @param {string | number} [options.user] who is logged in, as the server's `caller` names them; nothing where it says "anonymous"
 * @param {string} [options.url] the gateway; where this module came from unless said
 * @param {typeof globalThis.fetch} [options.fetch] to add a token, or credentials for another origin
 * @param {(refusal: Status["refused"][number]) => "drop" | void | Promise<"drop" | void>} [options.onRefused] a definite no; it stands still until it is dropped or allowed
 * @param {(what: {name: string, landed: number[], renumbered: number[], refused: object | null}) => void} [options.onRecovered] this device was restored or copied, and is put right
 */
export async function openQueue({ user = "anonymous", url = new URL(".", import.meta.url).href, fetch = globalThis.fetch.bind(globalThis), onRefused, onRecovered } = {}) {
  if (!globalThis.isSecureContext) throw new NotSavedError("a queue needs https, or localhost");
  const queue = new Queue(String(user), url, fetch, { onRefused, onRecovered });
  await queue.start();
  return queue;
}

/**
 * Lets this page open without a network: a service worker keeps it and what it loads. For an app that has one
 * of its own this is not needed. It answers for the page's folder and below.
 */
export async function keepPage() {
  const scope = new URL(".", location.href).pathname;
  const loaded = /** @type {PerformanceResourceTiming[]} */ (performance.getEntriesByType("resource"));
  const parts = loaded.filter(({ initiatorType, name }) => !/fetch|xml|beacon/.test(initiatorType) && name.startsWith(location.origin));
  const pages = await caches.open("landed-pages");
  await Promise.allSettled([
    navigator.serviceWorker.register(new URL("keep-page.js", import.meta.url), { scope }),
    ...[location.href, ...parts.map(({ name }) => name)].map((url) => pages.add(url)), // what fails is kept from before
  ]);
}

/** What no gateway would take is refused now: saved, it would wait for ever. @param {import("./store.js").New} event */
function refuse({ name, type, id, ms, data }) {
  const isText = (/** @type {any} */ text) => typeof text === "string" && text.length > 0 && text.length <= 200 && text.isWellFormed?.() !== false;
  if (!isText(name) || !isText(type)) throw new NotSavedError("name and type are texts of 1 to 200 characters");
  if (!/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(id)) throw new NotSavedError("id is a UUID: crypto.randomUUID()");
  if (!Number.isSafeInteger(ms) || ms < 0) throw new NotSavedError("ms is a whole number: Date.now()");
  if (!(JSON.stringify(data)?.length <= EVENT_CHARACTERS_MAX)) throw new NotSavedError(`data is JSON of at most ${EVENT_CHARACTERS_MAX} characters`);
}

/** Many calls while one runs become one more run. @param {() => Promise<void>} work @returns {() => void} */
function oneAtATime(work) {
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
      // As long as it took: its reads hold up the next save.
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
  #decisions;
  #closed = new AbortController();
  /** @type {Set<{name: string, refresh: () => void}>} */
  #views = new Set();
  /** @type {Set<(status: Status) => void>} */
  #watchers = new Set();
  #state = { trouble: /** @type {string | null} */ (null), isLive: false };
  #isWorking = false;
  #showStatus = oneAtATime(async () => {
    if (this.#closed.signal.aborted) return;
    const status = await this.status();
    for (const show of this.#watchers) show(status);
    await new Promise((resolve) => setTimeout(resolve, STATUS_MS));
  });
  /** @type {Promise<boolean> | null} */
  #keeping = null;
  /** Names that other tabs are not told of yet. @type {Set<string>} */
  #savedTo = new Set();

  /** @param {string} user @param {string} url @param {typeof globalThis.fetch} fetch @param {{onRefused?: Function, onRecovered?: Function}} decisions */
  constructor(user, url, fetch, decisions) {
    this.#title = `landed ${url} ${user}`;
    this.#store = new Store(this.#title);
    this.#decisions = decisions;
    this.#channel = new BroadcastChannel(this.#title);
    this.#sync = new Sync(this.#store, url, user, fetch, {
      trouble: (trouble) => trouble !== this.#state.trouble && this.#tell({ state: { ...this.#state, trouble } }),
      live: (isLive) => isLive !== this.#state.isLive && this.#tell({ state: { ...this.#state, isLive } }),
      changed: (name) => this.#tell({ changed: name }),
      refused: (refusal) => this.#decide(refusal),
      recovered: (what) => void this.#decisions.onRecovered?.(what),
    });
  }

  async start() {
    await this.#store.status().catch((error) => {
      throw new NotSavedError(`this browser keeps nothing here: ${error.message}`, { cause: error });
    });
    this.#channel.onmessage = ({ data }) => this.#hear(data);
    const { signal } = this.#closed;
    const wake = () => this.#sync.wake();
    addEventListener("online", wake, { signal });
    addEventListener("offline", () => this.#sync.refollow(), { signal }); // a stream does not notice by itself
    globalThis.document?.addEventListener("visibilitychange", wake, { signal });
    const work = async (/** @type {AbortSignal} */ turn) => {
      this.#isWorking = true;
      await this.#sync.run(turn);
      this.#isWorking = false;
    };
    takeTurns(this.#title, work, signal);
    this.#channel.postMessage({ hello: true });
  }

  /**
   * Saves an event: on this device when it returns, in the log as soon as there is a way. Say "saved" then.
   * @param {string} name of what it belongs to @param {string} type what happened @param {any} [data] as JSON holds it
   * @param {{id?: string, ms?: number}} [options] the same id again changes nothing
   */
  async save(name, type, data, options = {}) {
    const [saved] = await this.saveAll([{ name, type, data, ...options }]);
    return saved;
  }

  /** Saves several events, or none. @param {New[]} events */
  async saveAll(events) {
    const whole = events.map(({ name, type, data = {}, id, ms = Date.now() }) => ({
      name, id: id ?? crypto.randomUUID(), ...(id && { isGiven: true }), type, ms, data,
    }));
    for (const event of whole) refuse(event);
    const saved = await this.#store.save(whole).catch((error) => {
      throw new NotSavedError(`nothing was saved: ${error.message || error.name}`, { cause: error });
    });
    this.#keeping ??= navigator.storage.persist(); // some browsers ask the user, so not before there is a reason
    if (this.#savedTo.size === 0) queueMicrotask(() => this.#tellSaved()); // once for all that one flush has saved
    for (const { name } of events) this.#savedTo.add(name);
    return saved;
  }

  /**
   * Shows what the log says of a name, and on top of it what waits here: at once, and after each change.
   * @param {string} name at most 32 are copied; the one that was asked for longest ago is let go
   * @param {(events: Event[], asOfMs: number | null) => void} show the second says when this was all there is; null: never yet
   * @returns {() => void} stops it
   */
  follow(name, show) {
    /** @type {Event[]} */
    let landed = [];
    let seen = { after: 0, pack: 0, copy: -1 };
    const want = () => this.#store.want(name).then(() => this.#tell({ wanted: true }));
    const wanted = want();
    const look = async () => {
      if (this.#closed.signal.aborted || !this.#views.has(view)) return;
      await wanted;
      const found = await this.#store.look(name, seen);
      if (found.wanted === 0) await want(); // the browser has cleared the storage
      if (found.copy !== seen.copy) landed = [];
      seen = found;
      for (const { isMine, events } of found.batches) for (const event of events) landed.push({ ...event, isMine, isWaiting: false });
      const own = found.own.map(({ seq, id, type, data, ms }) => ({ id, type, data, ms, isMine: true, isWaiting: seq > found.landed }));
      show([...landed, ...own], found.asOfMs);
    };
    /** @type {{name: string, refresh: () => void}} */
    const view = { name, refresh: oneAtATime(look) };
    this.#views.add(view);
    view.refresh();
    return () => void this.#views.delete(view);
  }

  /** Shows how the queue is: at once, and after each change. @param {(status: Status) => void} show @returns {() => void} */
  watch(show) {
    this.#watchers.add(show);
    this.#showStatus();
    return () => void this.#watchers.delete(show);
  }

  /** @returns {Promise<Status>} */
  async status() {
    const found = await this.#store.status();
    localStorage.setItem(this.#title, String(found.waiting));
    return { ...found, ...this.#state, isKept: await navigator.storage.persisted() };
  }

  /** Tries at once: after a new login, or on a button. */
  retry() {
    this.#tell({ awake: true });
  }

  /** Sends a name's refused events again: what forbade them has changed. @param {string} name */
  async allow(name) {
    await this.#store.allow(name);
    this.#tell({ saved: [name] });
  }

  /**
   * Gives up an event that was refused or never left. False: it may be in the log; save one that undoes it.
   * @param {number} seq
   */
  async drop(seq) {
    const isGone = await this.#store.drop(seq);
    this.#tell({ saved: [...this.#views].map(({ name }) => name) });
    return isGone;
  }

  /** `lost` was shown to the user. */
  async acceptLoss() {
    await this.#store.acceptLoss();
    this.#tell({ saved: [] });
  }

  /** Lets go of it in this tab. What waits is sent by another tab, or next time. */
  close() {
    this.#closed.abort();
    this.#channel.close();
    return this.#store.close();
  }

  /** Deletes what this device holds of this user: after a logout, on a device that others use. */
  async forget({ evenWaiting = false } = {}) {
    const { waiting } = await this.#store.status();
    if (waiting > 0 && !evenWaiting) throw new Error(`${waiting} events were not sent yet`);
    await this.close();
    localStorage.removeItem(this.#title);
    await this.#store.forget();
  }

  /** @param {{seq: number}} refusal */
  async #decide(refusal) {
    const whole = (await this.#store.status()).refused.find(({ seq }) => seq === refusal.seq);
    if (whole && (await this.#decisions.onRefused?.(whole)) === "drop") await this.#store.drop(refusal.seq);
  }

  #tellSaved() {
    this.#tell({ saved: [...this.#savedTo] });
    this.#savedTo.clear();
  }

  /** Tells every tab, this one too. @param {any} news */
  #tell(news) {
    if (this.#closed.signal.aborted) return;
    this.#channel.postMessage(news);
    this.#hear(news);
  }

  /** @param {any} news */
  #hear(news) {
    if (news.state) this.#state = news.state;
    if (news.saved) this.#sync.send();
    if (news.awake) this.#sync.wake();
    if (news.wanted) this.#sync.refollow();
    if (news.hello && this.#isWorking) this.#channel.postMessage({ state: this.#state });
    for (const view of this.#views) if (view.name === news.changed || news.saved?.includes(view.name) || news.state) view.refresh();
    if (!news.wanted && !news.hello) this.#showStatus();
  }
}
