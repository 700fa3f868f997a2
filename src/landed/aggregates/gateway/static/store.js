// @ts-check
// One user's queue on one device, stored in IndexedDB. Each method is one transaction.
//
//   device  the device id and the next sequence
//   queue   local events that are not confirmed yet, by name and sequence, several per row
//   names   per name: the highest sequence sent, and any rejection

/** @typedef {{seq: number, id: string, isGiven?: boolean, type: string, ms: number, data: any}} Entry `isGiven` is set if the page chose the id. */
/** @typedef {{name: string, first: number, count: number, given: string[], text: string}} Pack Events of one name as JSON. They share a row because rows are expensive. */
/** @typedef {Omit<Entry, "seq"> & {name: string}} New */
/** @typedef {{seq: number, code: string, detail: string}} Rejection */
/** @typedef {{name: string, tried: number, rejected: Rejection | null}} Name */
/** @typedef {{device: string, name: string, tried: number, events: Entry[]}} Run */

const FORMAT = 1;
const RUN_EVENTS = 1_000;
const RUN_PACKS = 40;
const PACK_EVENTS = 64;
const RUN_CHARACTERS = 200_000; // the gateway accepts 1 MiB, and a character has up to four bytes
const PACK_CHARACTERS = 50_000;
const STORES = ["device", "queue", "names"];

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
const done = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

/** Returns the stored state of a name, or its initial state. @param {IDBObjectStore} names @param {string} name @returns {Promise<Name>} */
const getNameState = async (names, name) => (await done(names.get(name))) ?? { name, tried: 0, rejected: null };

/** Returns the key range of a name's packs that start between two sequences. @param {string} name @param {number} from @param {number} upto */
const ofName = (name, from = 0, upto = Infinity) => IDBKeyRange.bound([name, from], [name, upto, Infinity]);

/** @param {Pack[]} packs @returns {Entry[]} */
const eventsOf = (packs) => packs.flatMap(({ text }) => JSON.parse(text));

/** Appends events to a name's queue. @param {IDBObjectStore} queue @param {string} name @param {Entry[]} events in order */
function appendEvents(queue, name, events) {
  for (let from = 0; from < events.length; from += PACK_EVENTS) {
    const some = events.slice(from, from + PACK_EVENTS);
    const given = some.filter(({ isGiven }) => isGiven).map(({ id }) => id);
    queue.add({ name, first: some[0].seq, count: some.length, given, text: JSON.stringify(some) });
  }
}

/** Returns the pack that would contain a sequence. @param {IDBObjectStore} queue @param {string} name @param {number} seq @returns {Promise<Pack | undefined>} */
const packAt = async (queue, name, seq) => (await done(queue.openCursor(ofName(name, 0, seq), "prev")))?.value;

/** @param {IDBObjectStore} queue @param {string} name @param {number} seq */
async function eventAt(queue, name, seq) {
  const pack = await packAt(queue, name, seq);
  return pack && eventsOf([pack]).find((event) => event.seq === seq);
}

/** @param {IDBObjectStore} queue @param {string} name @param {number} upto */
async function removeUpto(queue, name, upto) {
  const last = await packAt(queue, name, upto);
  if (!last) return;
  queue.delete(ofName(name, 0, upto));
  appendEvents(queue, name, eventsOf([last]).filter(({ seq }) => seq > upto));
}

/** @param {IDBObjectStore} queue @param {string} name @param {number[]} seqs */
async function remove(queue, name, seqs) {
  const events = eventsOf(await done(queue.getAll(ofName(name))));
  queue.delete(ofName(name));
  appendEvents(queue, name, events.filter(({ seq }) => !seqs.includes(seq)));
}

export class Store {
  #title;
  /** @type {Promise<IDBDatabase> | null} */
  #opened = null;

  /** @param {string} title The database name, and the localStorage key that holds the number of pending events. */
  constructor(title) {
    this.#title = title;
  }

  #open() {
    return (this.#opened ??= new Promise((resolve, reject) => {
      const request = indexedDB.open(this.#title, FORMAT);
      request.onupgradeneeded = () => {
        const db = request.result;
        const device = db.createObjectStore("device");
        device.put(crypto.randomUUID(), "id"); // created with the stores, so a queue always has an id
        device.put(1, "next");
        device.put(Number(localStorage.getItem(this.#title) ?? 0), "lost"); // above 0 if the browser cleared IndexedDB
        const queue = db.createObjectStore("queue", { keyPath: ["name", "first", "count"] });
        queue.createIndex("given", "given", { unique: true, multiEntry: true });
        db.createObjectStore("names", { keyPath: "name" });
      };
      request.onerror = () => {
        this.#opened = null;
        reject(request.error);
      };
      request.onsuccess = () => {
        const db = request.result;
        // The browser may close the connection, and another tab may need to delete the database.
        db.onclose = () => (this.#opened = null);
        db.onversionchange = () => this.close();
        resolve(db);
      };
    }));
  }

  async close() {
    const opened = this.#opened;
    this.#opened = null;
    (await opened?.catch(() => null))?.close();
  }

  /**
   * Runs one transaction, which is rolled back on an error. If the browser has closed the connection,
   * it is reopened once.
   * @template T
   * @param {"readonly" | "readwrite" | "strict"} mode "strict" flushes to disk. A change that a resend would repeat does not need it.
   * @param {(stores: {device: IDBObjectStore, queue: IDBObjectStore, names: IDBObjectStore}) => Promise<T>} work
   * @returns {Promise<T>}
   */
  async #run(mode, work) {
    const durability = mode === "strict" ? mode : "relaxed";
    const begin = async () => (await this.#open()).transaction(STORES, mode === "readonly" ? mode : "readwrite", { durability });
    const tx = await begin().catch((error) => {
      if (error.name === "InvalidStateError") this.#opened = null;
      else if (error.name !== "AbortError") throw error; // closed while it was being opened
      return begin();
    });
    const ended = new Promise((resolve, reject) => {
      tx.oncomplete = () => resolve(null);
      tx.onabort = () => reject(tx.error ?? new Error("The transaction was aborted."));
    });
    try {
      const [device, queue, names] = STORES.map((name) => tx.objectStore(name));
      const result = await work({ device, queue, names });
      tx.commit?.();
      await ended;
      return result;
    } catch (error) {
      try {
        tx.abort();
      } catch {
        // the transaction has already ended
      }
      await ended.catch(() => null);
      throw error;
    }
  }

  /** @type {{events: New[], resolve: (saved: {seq: number, id: string}[]) => void, reject: (error: Error) => void}[]} */
  #toSave = [];
  #isSaving = false;

  /**
   * Assigns sequences to events and stores them atomically. An id that is already queued keeps its sequence.
   * Concurrent saves share one disk flush.
   * @param {New[]} events @returns {Promise<{seq: number, id: string}[]>}
   */
  save(events) {
    return new Promise((resolve, reject) => {
      this.#toSave.push({ events, resolve, reject });
      if (!this.#isSaving) void this.#saveAll();
    });
  }

  async #saveAll() {
    this.#isSaving = true;
    while (this.#toSave.length > 0) {
      const group = this.#toSave.splice(0);
      try {
        const saved = await this.#add(group.flatMap(({ events }) => events));
        let from = 0;
        for (const { events, resolve } of group) resolve(saved.slice(from, (from += events.length)));
      } catch (error) {
        // Retry each save separately, because it may fit on its own. Safari sometimes loses its storage
        // connection without reporting whether the transaction committed.
        const isOutcomeUnknown = /** @type {Error} */ (error).name === "UnknownError";
        for (const { events, resolve, reject } of group) {
          if (group.length > 1 || isOutcomeUnknown) await this.#add(events, isOutcomeUnknown).then(resolve, reject);
          else reject(/** @type {Error} */ (error));
        }
      }
    }
    this.#isSaving = false;
  }

  /** @param {New[]} events @param {boolean} isRetry True if the events may already be stored. */
  #add(events, isRetry = false) {
    return this.#run("strict", async ({ device, queue }) => {
      let next = await done(device.get("next"));
      const known = new Map(isRetry ? eventsOf(await done(queue.getAll())).map(({ id, seq }) => [id, seq]) : []);
      const fresh = [];
      for (const event of events) {
        if (event.isGiven && !known.has(event.id)) {
          const pack = await done(queue.index("given").get(event.id));
          if (pack) for (const { id, seq } of eventsOf([pack])) known.set(id, seq);
        }
        if (known.has(event.id)) continue;
        known.set(event.id, next);
        fresh.push({ seq: next++, ...event });
      }
      device.put(next, "next");
      for (const [name, named] of Map.groupBy(fresh, (event) => event.name)) {
        const last = await packAt(queue, name, Infinity);
        const isOpen = last && last.count < PACK_EVENTS && last.text.length < PACK_CHARACTERS;
        if (isOpen) queue.delete([name, last.first, last.count]);
        const some = named.map(({ name: _, ...event }) => event);
        appendEvents(queue, name, isOpen ? [...eventsOf([last]), ...some] : some);
      }
      return events.map(({ id }) => ({ id, seq: /** @type {number} */ (known.get(id)) }));
    });
  }

  /**
   * Returns the next events to send for one name, in order. They are durably marked as sent first, so that a
   * sequence that was never sent is not mistaken for one whose response was lost.
   * @param {string} last The previous name. Names are served round-robin.
   * @param {Set<string>} inBackoff Names to skip.
   * @param {boolean} isFull True if the storage is full. The caller must then track what was sent.
   * @returns {Promise<Run | null>}
   */
  take(last, inBackoff, isFull = false) {
    return this.#run(isFull ? "readonly" : "strict", async ({ device, queue, names }) => {
      const all = (await namesIn(queue)).filter((name) => !inBackoff.has(name));
      for (const name of [...all.filter((one) => one > last), ...all.filter((one) => one <= last)]) {
        const known = await getNameState(names, name);
        if (known.rejected) continue;
        let size = 0;
        const waiting = (await waitingOf(queue, name, RUN_PACKS)).slice(0, RUN_EVENTS);
        const events = waiting.filter((event, index) => (size += JSON.stringify(event).length) < RUN_CHARACTERS || index === 0);
        if (events.length === 0) continue;
        const tried = Math.max(known.tried, events.at(-1)?.seq ?? 0);
        if (!isFull && tried > known.tried) names.put({ ...known, tried });
        return { device: await done(device.get("id")), name, tried: known.tried, events };
      }
      return null;
    });
  }

  /**
   * Removes a name's events up to a sequence, because they are committed.
   * @param {string} name @param {number} upto
   * @param {boolean} isFull True if the storage is full. The events are then only deleted, which frees space.
   */
  markCommitted(name, upto, isFull = false) {
    return this.#run("readwrite", async ({ device, queue, names }) => {
      await removeUpto(queue, name, upto);
      if (isFull) return;
      const known = await getNameState(names, name);
      // While the leader changes, two tabs may get different responses for one event.
      if (known.rejected && known.rejected.seq <= upto) names.put({ ...known, rejected: null });
      await renewIdentity(device, queue);
    });
  }

  /** Records a permanent rejection, which blocks the name. @param {Run} run @param {Rejection} rejection */
  markRejected(run, rejection) {
    return this.#run("readwrite", async ({ queue, names }) => {
      if (!(await eventAt(queue, run.name, rejection.seq))) return; // another tab has seen it committed
      names.put({ ...(await getNameState(names, run.name)), tried: run.tried, rejected: rejection });
    });
  }

  /** Unblocks a name, so that its events are sent again. @param {string} name */
  resume(name) {
    return this.#run("readwrite", async ({ names }) => {
      names.put({ ...(await getNameState(names, name)), rejected: null });
    });
  }

  /**
   * Discards an event that was rejected or never sent. Its sequence is not reused.
   * @param {number} seq @returns {Promise<boolean>} False if the event may be committed, or is not queued.
   */
  drop(seq) {
    return this.#run("readwrite", async ({ queue, names }) => {
      for (const name of await namesIn(queue)) {
        if (!(await eventAt(queue, name, seq))) continue;
        const known = await getNameState(names, name);
        const isRejected = known.rejected?.seq === seq;
        if (seq <= known.tried && !isRejected) return false;
        await remove(queue, name, [seq]);
        if (isRejected) names.put({ ...known, rejected: null });
        return true;
      }
      return false;
    });
  }

  /**
   * Repairs the queue after this device was restored or copied. Committed events are removed, and events that
   * cannot have been committed are renumbered in order.
   * @param {string} name
   * @param {{highest: number, landed: number[], renumber: number[], rejected: Rejection | null}} plan
   */
  repair(name, plan) {
    return this.#run("strict", async ({ device, queue, names }) => {
      let next = Math.max(await done(device.get("next")), plan.highest + 1);
      const events = eventsOf(await done(queue.getAll(ofName(name)))).filter(({ seq }) => !plan.landed.includes(seq));
      const moved = new Set(plan.renumber);
      queue.delete(ofName(name));
      appendEvents(queue, name, [
        ...events.filter(({ seq }) => !moved.has(seq)),
        ...events.filter(({ seq }) => moved.has(seq)).map((event) => ({ ...event, seq: next++ })),
      ]);
      device.put(next, "next");
      names.put({ ...(await getNameState(names, name)), rejected: plan.rejected, tried: plan.rejected?.seq ?? 0 });
      device.put(true, "copyDetected");
      await renewIdentity(device, queue);
    });
  }

  /** Returns a name's unconfirmed events, in order. @param {string} name @returns {Promise<Entry[]>} */
  pending(name) {
    return this.#run("readonly", ({ queue }) => waitingOf(queue, name));
  }

  /**
   * Returns the pending, rejected and lost events.
   * @returns {Promise<{waiting: number, sinceMs: number | null, rejected: (Rejection & {name: string, event: Entry})[], lost: number}>}
   */
  status() {
    return this.#run("readonly", async ({ device, queue, names }) => {
      let waiting = 0;
      let sinceMs = null;
      const rejected = [];
      for (const name of await namesIn(queue)) {
        const known = await getNameState(names, name);
        const [oldest] = await waitingOf(queue, name, 1);
        /** @type {any[]} */
        const packs = await done(queue.getAllKeys(ofName(name)));
        waiting += packs.reduce((sum, key) => sum + key[2], 0);
        sinceMs = Math.min(sinceMs ?? oldest.ms, oldest.ms);
        const event = known.rejected && (await eventAt(queue, name, known.rejected.seq));
        if (event && known.rejected) rejected.push({ ...known.rejected, name, event });
      }
      return { waiting, sinceMs, rejected, lost: /** @type {number} */ (await done(device.get("lost"))) };
    });
  }

  /** Resets the count of lost events. */
  acknowledgeLoss() {
    return this.#run("readwrite", async ({ device }) => void device.put(0, "lost"));
  }

  /** Returns the pending events of a name. @param {string} name @returns {Promise<{device: string, events: {seq: number, id: string, isTried: boolean}[]}>} */
  queued(name) {
    return this.#run("readonly", async ({ device, queue, names }) => {
      const known = await getNameState(names, name);
      const events = (await waitingOf(queue, name)).map(({ seq, id }) => ({ seq, id, isTried: seq <= known.tried }));
      return { device: /** @type {string} */ (await done(device.get("id"))), events };
    });
  }

  /** Deletes the database, including the device id. */
  async clear() {
    await this.close();
    await done(indexedDB.deleteDatabase(this.#title));
  }
}

/** Returns the names that have queued events. @param {IDBObjectStore} queue */
async function namesIn(queue) {
  /** @type {string[]} */
  const names = [];
  for (;;) {
    const beyond = names.length === 0 ? null : IDBKeyRange.lowerBound([names.at(-1), []]); // after all of its sequences
    const next = await done(queue.openKeyCursor(beyond));
    if (!next) return names;
    names.push(/** @type {[string, number]} */ (next.key)[0]);
  }
}

/**
 * Returns a name's unconfirmed events, from at most `packs` packs.
 * @param {IDBObjectStore} queue @param {string} name @param {number} [packs]
 */
async function waitingOf(queue, name, packs) {
  return eventsOf(await done(queue.getAll(ofName(name), packs)));
}

/**
 * Generates a new device id if a copy of this device was detected and all events are committed. The id cannot
 * change earlier, because the copy may resend the same events and the log deduplicates them per id.
 * @param {IDBObjectStore} device @param {IDBObjectStore} queue
 */
async function renewIdentity(device, queue) {
  if (!(await done(device.get("copyDetected"))) || (await done(queue.count())) > 0) return;
  device.put(crypto.randomUUID(), "id");
  device.delete("copyDetected");
}
