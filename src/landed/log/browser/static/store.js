// @ts-check
// One user's queue on one device, stored in IndexedDB. Each method is one transaction.
//
//   device  the device id and the next sequence
//   queue   local events that are not confirmed yet, by name and sequence, several per row
//   names   per name: the highest sequence sent, the extent of the local copy, and any rejection
//   log     the local copy of the log, as JSON text with several batches per row

/** @typedef {{seq: number, id: string, isGiven?: boolean, type: string, ms: number, data: any}} Entry `isGiven` is set if the page chose the id. */
/** @typedef {{name: string, first: number, count: number, given: string[], text: string}} Pack Events of one name as JSON. They share a row because rows are expensive. */
/** @typedef {Omit<Entry, "seq"> & {name: string}} New */
/** @typedef {{seq: number, code: string, detail: string}} Rejection */
/** @typedef {{name: string, tried: number, landed: number, landedBy: number, first: number, after: number, at: number, pack: number, copy: number, wanted: number, asOfMs: number | null, rejected: Rejection | null}} Name */
/** @typedef {{name: string, version: number, at: number, isMine: boolean, events: {id: string, type: string, ms: number, data: any}[]}} Batch */
/** @typedef {{device: string, name: string, tried: number, events: Entry[]}} Run */

const FORMAT = 1;
const RUN_EVENTS = 1_000;
const RUN_PACKS = 40;
const PACK_EVENTS = 64;
const RUN_CHARACTERS = 200_000; // the gateway accepts 1 MiB, and a character has up to four bytes
const PACK_CHARACTERS = 50_000;
const NAMES_MAX = 32;
const STORES = ["device", "queue", "names", "log"];

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
const done = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

/** Returns the stored state of a name, or its initial state. @param {IDBObjectStore} names @param {string} name @returns {Promise<Name>} */
const getNameState = async (names, name) =>
  (await done(names.get(name))) ??
  { name, tried: 0, landed: 0, landedBy: 0, first: 0, after: 0, at: 0, pack: 0, copy: Math.random(), wanted: 0, asOfMs: null, rejected: null };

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
        db.createObjectStore("log", { keyPath: ["name", "pack"] });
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
   * @param {"readonly" | "readwrite" | "strict"} mode "strict" flushes to disk. Data that can be fetched again does not need it.
   * @param {(stores: {device: IDBObjectStore, queue: IDBObjectStore, names: IDBObjectStore, log: IDBObjectStore}) => Promise<T>} work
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
      const [device, queue, names, log] = STORES.map((name) => tx.objectStore(name));
      const result = await work({ device, queue, names, log });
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
        const waiting = (await waitingOf(queue, known, RUN_PACKS)).slice(0, RUN_EVENTS);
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
   * Records that a name's events up to a sequence are committed at or before a version. They stay visible until
   * the local copy reaches that version.
   * @param {string} name @param {number} upto @param {number} version
   * @param {boolean} isFull True if the storage is full. The events are then only deleted, which frees space.
   */
  markCommitted(name, upto, version, isFull = false) {
    return this.#run("readwrite", async ({ device, queue, names }) => {
      const known = await getNameState(names, name);
      const landed = Math.max(known.landed, upto);
      const landedBy = Math.max(known.landedBy, version);
      if (!isFull) {
        names.put({ ...known, landed, landedBy });
        await renewIdentity(device, queue, names);
      }
      if (known.wanted > 0 && known.after < landedBy && !isFull) return;
      await removeUpto(queue, name, landed);
    });
  }

  /** Records a permanent rejection, which blocks the name. @param {Run} run @param {Rejection} rejection */
  markRejected(run, rejection) {
    return this.#run("readwrite", async ({ queue, names }) => {
      if (!(await eventAt(queue, run.name, rejection.seq))) return; // it arrived on the stream meanwhile, so it is committed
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
        if (seq <= known.landed || (seq <= known.tried && !isRejected)) return false;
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
      await renewIdentity(device, queue, names);
    });
  }

  /**
   * Appends batches to a name's local copy, and removes the events that they contain from the queue.
   * @param {string} name @param {Batch[]} batches @returns {Promise<boolean>} False if earlier batches are missing.
   */
  receive(name, batches) {
    return this.#run("readwrite", async ({ queue, names, log }) => {
      const known = await getNameState(names, name);
      const fresh = batches.filter(({ version }) => version > known.after); // batches may be delivered twice
      if (fresh.length === 0) return true;
      if (fresh[0].version > known.after + 1) return false;
      const { version: after, at } = fresh[fresh.length - 1];
      Object.assign(known, { first: known.first || fresh[0].version, after, at });
      const text = JSON.stringify(fresh.map(({ version, isMine, events }) => ({ version, isMine, events })));
      // One row per event would make loading slow, so extend the last row until it is large.
      const row = known.pack && (await done(log.get([name, known.pack])));
      if (row && row.text.length < PACK_CHARACTERS) log.put({ ...row, text: `${row.text.slice(0, -1)},${text.slice(1)}` });
      else log.put({ name, pack: (known.pack = fresh[0].version), text });
      const ids = new Set(fresh.flatMap(({ isMine, events }) => (isMine ? events.map(({ id }) => id) : [])));
      // This device's events commit in order, so they are at the front of the queue.
      const first = ids.size > 0 ? eventsOf(await done(queue.getAll(ofName(name), 3 + ids.size / 20))) : [];
      const seen = first.filter(({ id }) => ids.has(id)).map(({ seq }) => seq);
      if (seen.length > 0 && seen.at(-1) === first[seen.length - 1].seq) await removeUpto(queue, name, seen.at(-1) ?? 0);
      else if (seen.length > 0) await remove(queue, name, seen);
      if (known.rejected && seen.includes(known.rejected.seq)) known.rejected = null;
      if (known.after >= known.landedBy) await removeUpto(queue, name, known.landed);
      names.put({ ...known, asOfMs: Date.now() });
      return true;
    });
  }

  /**
   * Subscribes to a name, and returns all subscriptions, most recent first. Beyond 32 subscriptions, the oldest
   * one's local copy is deleted.
   * @param {string} [wanted] @returns {Promise<Name[]>}
   */
  subscribe(wanted) {
    return this.#run("readwrite", async ({ names, log }) => {
      /** @type {Name[]} */
      let all = (await done(names.getAll())).filter((one) => one.wanted > 0);
      all.sort((one, other) => other.wanted - one.wanted);
      if (wanted !== undefined && wanted !== all[0]?.name) {
        const newest = { ...(await getNameState(names, wanted)), wanted: 1 + (all[0]?.wanted ?? 0) };
        names.put(newest);
        all = [newest, ...all.filter(({ name }) => name !== wanted)];
      }
      for (const one of all.splice(NAMES_MAX)) discardCopy(names, log, { ...one, wanted: -1 }, 0); // until it is followed again
      return all;
    });
  }

  /** Records that the local copies of these names are up to date. @param {string[]} current */
  confirm(current) {
    return this.#run("readwrite", async ({ names }) => {
      for (const name of current) names.put({ ...(await getNameState(names, name)), asOfMs: Date.now() });
    });
  }

  /** Discards a name's local copy, because the log was trimmed or replaced. @param {string} name @param {number} after */
  reset(name, after) {
    return this.#run("readwrite", async ({ queue, names, log }) => {
      const known = await getNameState(names, name);
      await removeUpto(queue, name, known.landed);
      discardCopy(names, log, { ...known, landedBy: 0 }, after);
    });
  }

  /**
   * Returns a name's new batches and its queued events.
   * @param {string} name
   * @param {{after: number, pack: number, copy: number}} seen The version and the copy that the caller already has.
   * @returns {Promise<Name & {batches: Batch[], own: Entry[]}>}
   */
  read(name, seen) {
    return this.#run("readonly", async ({ queue, names, log }) => {
      const known = await getNameState(names, name);
      const { after, pack } = known.copy === seen.copy ? seen : { after: 0, pack: 0 };
      const [rows, own] = await Promise.all([
        known.after > after ? done(log.getAll(IDBKeyRange.bound([name, pack], [name, Infinity]))) : [],
        done(queue.getAll(ofName(name))),
      ]);
      /** @type {Batch[]} */
      const batches = rows.flatMap(({ text }) => JSON.parse(text)).filter(({ version }) => version > after);
      return { ...known, batches, own: eventsOf(own) };
    });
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
        const partly = await waitingOf(queue, known, 1);
        /** @type {any[]} */
        const others = await done(queue.getAllKeys(ofName(name, (partly.at(-1)?.seq ?? known.landed) + 1)));
        if (partly.length === 0) continue;
        waiting += partly.length + others.reduce((sum, key) => sum + key[2], 0);
        sinceMs = Math.min(sinceMs ?? partly[0].ms, partly[0].ms);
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
      const events = (await waitingOf(queue, known)).map(({ seq, id }) => ({ seq, id, isTried: seq <= known.tried }));
      return { device: /** @type {string} */ (await done(device.get("id"))), events };
    });
  }

  /** Returns the id of the log that the local copy came from. @param {string} [log] A new id to store. @returns {Promise<string>} */
  source(log) {
    return this.#run(log ? "readwrite" : "readonly", async ({ device }) => {
      if (log) device.put(log, "log");
      return log ?? (await done(device.get("log"))) ?? "";
    });
  }

  /** Deletes the database, including the device id. */
  async clear() {
    await this.close();
    await done(indexedDB.deleteDatabase(this.#title));
  }
}

/** @param {IDBObjectStore} names @param {IDBObjectStore} log @param {Name} known @param {number} after */
function discardCopy(names, log, known, after) {
  log.delete(IDBKeyRange.bound([known.name], [known.name, Infinity]));
  names.put({ ...known, first: after && after + 1, after, at: 0, pack: 0, copy: Math.random(), asOfMs: null });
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
 * @param {IDBObjectStore} queue @param {Name} known @param {number} [packs]
 */
async function waitingOf(queue, { name, landed }, packs) {
  const from = await packAt(queue, name, landed + 1); // it may start with committed events
  const some = await done(queue.getAll(ofName(name, from?.first ?? landed), packs));
  const events = eventsOf(some).filter(({ seq }) => seq > landed);
  return events.length > 0 || !from ? events : eventsOf(await done(queue.getAll(ofName(name, landed + 1), packs)));
}

/**
 * Generates a new device id if a copy of this device was detected and all events are committed. The id cannot
 * change earlier, because the copy may failure the same events and the log deduplicates them per id.
 * @param {IDBObjectStore} device @param {IDBObjectStore} queue @param {IDBObjectStore} names
 */
async function renewIdentity(device, queue, names) {
  if (!(await done(device.get("copyDetected")))) return;
  for (const name of await namesIn(queue)) if ((await waitingOf(queue, await getNameState(names, name), 1)).length > 0) return;
  device.put(crypto.randomUUID(), "id");
  device.delete("copyDetected");
}
