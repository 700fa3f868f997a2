// @ts-check
// One user's queue on one device, in IndexedDB. Every method is one transaction.
//
//   device  the identity under which this device writes, and the next number that it gives
//   queue   events of this device that the log was not seen to hold yet, by name and number, many in a row
//   names   per name: the highest number that ever left, how far the log is copied, what was refused
//   log     the copy of the log, in its order: many batches in a row, as the text that came

/** @typedef {{seq: number, id: string, isGiven?: boolean, type: string, ms: number, data: any}} Entry given: the page chose its id */
/** @typedef {{name: string, first: number, count: number, given: string[], text: string}} Pack events of one name, as JSON: a row costs far more than what is in it */
/** @typedef {Omit<Entry, "seq"> & {name: string}} New */
/** @typedef {{seq: number, code: string, detail: string}} Refusal */
/** @typedef {{name: string, tried: number, landed: number, landedBy: number, first: number, after: number, at: number, pack: number, copy: number, wanted: number, asOfMs: number | null, refused: Refusal | null}} Name */
/** @typedef {{name: string, version: number, at: number, isMine: boolean, events: {id: string, type: string, ms: number, data: any}[]}} Batch */
/** @typedef {{device: string, name: string, tried: number, events: Entry[]}} Run */

const FORMAT = 1;
const RUN_EVENTS = 1_000;
const RUN_PACKS = 40;
const PACK_EVENTS = 64;
const RUN_CHARACTERS = 200_000; // the gateway takes 1 MiB, and a character has up to four bytes
const PACK_CHARACTERS = 50_000;
const NAMES_MAX = 32;
const STORES = ["device", "queue", "names", "log"];

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
const done = (request) =>
  new Promise((yes, no) => {
    request.onsuccess = () => yes(request.result);
    request.onerror = () => no(request.error);
  });

/** What is known of a name, be it nothing. @param {IDBObjectStore} names @param {string} name @returns {Promise<Name>} */
const knownOf = async (names, name) =>
  (await done(names.get(name))) ??
  { name, tried: 0, landed: 0, landedBy: 0, first: 0, after: 0, at: 0, pack: 0, copy: Math.random(), wanted: 0, asOfMs: null, refused: null };

/** One name's packs that begin between two numbers. @param {string} name @param {number} from @param {number} upto */
const ofName = (name, from = 0, upto = Infinity) => IDBKeyRange.bound([name, from], [name, upto, Infinity]);

/** @param {Pack[]} packs @returns {Entry[]} */
const eventsOf = (packs) => packs.flatMap(({ text }) => JSON.parse(text));

/** Adds events behind the others of a name. @param {IDBObjectStore} queue @param {string} name @param {Entry[]} events in order */
function keep(queue, name, events) {
  for (let from = 0; from < events.length; from += PACK_EVENTS) {
    const some = events.slice(from, from + PACK_EVENTS);
    const given = some.filter(({ isGiven }) => isGiven).map(({ id }) => id);
    queue.add({ name, first: some[0].seq, count: some.length, given, text: JSON.stringify(some) });
  }
}

/** The pack that has an event, if any has. @param {IDBObjectStore} queue @param {string} name @param {number} seq @returns {Promise<Pack | undefined>} */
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
  keep(queue, name, eventsOf([last]).filter(({ seq }) => seq > upto));
}

/** @param {IDBObjectStore} queue @param {string} name @param {number[]} seqs */
async function remove(queue, name, seqs) {
  const events = eventsOf(await done(queue.getAll(ofName(name))));
  queue.delete(ofName(name));
  keep(queue, name, events.filter(({ seq }) => !seqs.includes(seq)));
}

export class Store {
  #title;
  /** @type {Promise<IDBDatabase> | null} */
  #opened = null;

  /** @param {string} title also of the note in localStorage that says how many events wait */
  constructor(title) {
    this.#title = title;
  }

  #open() {
    return (this.#opened ??= new Promise((yes, no) => {
      const request = indexedDB.open(this.#title, FORMAT);
      request.onupgradeneeded = () => {
        const db = request.result;
        const device = db.createObjectStore("device");
        device.put(crypto.randomUUID(), "id"); // with the tables, so that there is never a queue without an identity
        device.put(1, "next");
        device.put(Number(localStorage.getItem(this.#title) ?? 0), "lost"); // the browser cleared this storage
        const queue = db.createObjectStore("queue", { keyPath: ["name", "first", "count"] });
        queue.createIndex("given", "given", { unique: true, multiEntry: true });
        db.createObjectStore("names", { keyPath: "name" });
        db.createObjectStore("log", { keyPath: ["name", "pack"] });
      };
      request.onerror = () => {
        this.#opened = null;
        no(request.error);
      };
      request.onsuccess = () => {
        const db = request.result;
        // A browser may close it behind our back, and another tab may want to delete it.
        db.onclose = () => (this.#opened = null);
        db.onversionchange = () => this.close();
        yes(db);
      };
    }));
  }

  async close() {
    const opened = this.#opened;
    this.#opened = null;
    (await opened?.catch(() => null))?.close();
  }

  /**
   * Runs one transaction. An error undoes all of it. A connection that the browser has closed is opened
   * again, once: nothing was begun on it.
   * @template T
   * @param {"readonly" | "readwrite" | "strict"} mode strict: on the disk when it returns. What the log can tell again need not be.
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
    const ended = new Promise((yes, no) => {
      tx.oncomplete = () => yes(null);
      tx.onabort = () => no(tx.error ?? new Error("undone"));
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
        // it has ended by itself
      }
      await ended.catch(() => null);
      throw error;
    }
  }

  /** @type {{events: New[], yes: (saved: {seq: number, id: string}[]) => void, no: (error: Error) => void}[]} */
  #toSave = [];
  #isSaving = false;

  /**
   * Gives events their numbers and keeps them, all or none. An id that is queued already keeps its number. What is
   * saved while the disk is busy shares the next flush.
   * @param {New[]} events @returns {Promise<{seq: number, id: string}[]>}
   */
  save(events) {
    return new Promise((yes, no) => {
      this.#toSave.push({ events, yes, no });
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
        for (const { events, yes } of group) yes(saved.slice(from, (from += events.length)));
      } catch (error) {
        // Each for itself: what is too much for the disk together may fit alone. Safari loses its storage now and
        // then, and does not say whether the first try was kept.
        const isUnclear = /** @type {Error} */ (error).name === "UnknownError";
        for (const { events, yes, no } of group) {
          if (group.length > 1 || isUnclear) await this.#add(events, isUnclear).then(yes, no);
          else no(/** @type {Error} */ (error));
        }
      }
    }
    this.#isSaving = false;
  }

  /** @param {New[]} events @param {boolean} isAgain they may be there */
  #add(events, isAgain = false) {
    return this.#run("strict", async ({ device, queue }) => {
      let next = await done(device.get("next"));
      const known = new Map(isAgain ? eventsOf(await done(queue.getAll())).map(({ id, seq }) => [id, seq]) : []);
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
        keep(queue, name, isOpen ? [...eventsOf([last]), ...some] : some);
      }
      return events.map(({ id }) => ({ id, seq: /** @type {number} */ (known.get(id)) }));
    });
  }

  /**
   * The next events to send: of one name, in order, as many as fit. That they leave is kept first, so that
   * a number that never left is never taken for a lost answer.
   * @param {string} last the name taken before: the others come first, so that none holds them up
   * @param {Set<string>} resting names that are left out
   * @param {boolean} isFull nothing can be kept any more: the caller must remember it
   * @returns {Promise<Run | null>}
   */
  take(last, resting, isFull = false) {
    return this.#run(isFull ? "readonly" : "strict", async ({ device, queue, names }) => {
      const all = (await namesIn(queue)).filter((name) => !resting.has(name));
      for (const name of [...all.filter((one) => one > last), ...all.filter((one) => one <= last)]) {
        const known = await knownOf(names, name);
        if (known.refused) continue;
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
   * The log holds a name's events up to a number, by a version of its own. They are shown until the copy has that
   * version: then they are in it, or in a part of the log that is gone.
   * @param {string} name @param {number} upto @param {number} version
   * @param {boolean} isFull then they are only deleted, which makes room
   */
  settle(name, upto, version, isFull = false) {
    return this.#run("readwrite", async ({ device, queue, names }) => {
      const known = await knownOf(names, name);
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

  /** A definite no: the name stands still there. @param {Run} run @param {Refusal} refusal */
  refuse(run, refusal) {
    return this.#run("readwrite", async ({ queue, names }) => {
      if (!(await eventAt(queue, run.name, refusal.seq))) return; // it came back from the log meanwhile: it landed
      names.put({ ...(await knownOf(names, run.name)), tried: run.tried, refused: refusal });
    });
  }

  /** Sends a name's events again. @param {string} name */
  allow(name) {
    return this.#run("readwrite", async ({ names }) => {
      names.put({ ...(await knownOf(names, name)), refused: null });
    });
  }

  /**
   * Gives up an event that cannot be in the log: refused, or never sent. Its number is never used again.
   * @param {number} seq @returns {Promise<boolean>} false: it may have landed, or is not queued
   */
  drop(seq) {
    return this.#run("readwrite", async ({ queue, names }) => {
      for (const name of await namesIn(queue)) {
        if (!(await eventAt(queue, name, seq))) continue;
        const known = await knownOf(names, name);
        const isRefused = known.refused?.seq === seq;
        if (seq <= known.landed || (seq <= known.tried && !isRefused)) return false;
        await remove(queue, name, [seq]);
        if (isRefused) names.put({ ...known, refused: null });
        return true;
      }
      return false;
    });
  }

  /**
   * After a restore or a copy of this device: what the log holds leaves the queue, what cannot have landed gets new
   * numbers in its old order.
   * @param {string} name
   * @param {{highest: number, landed: number[], renumber: number[], refused: Refusal | null}} plan
   */
  mend(name, plan) {
    return this.#run("strict", async ({ device, queue, names }) => {
      let next = Math.max(await done(device.get("next")), plan.highest + 1);
      const events = eventsOf(await done(queue.getAll(ofName(name)))).filter(({ seq }) => !plan.landed.includes(seq));
      const moved = new Set(plan.renumber);
      queue.delete(ofName(name));
      keep(queue, name, [
        ...events.filter(({ seq }) => !moved.has(seq)),
        ...events.filter(({ seq }) => moved.has(seq)).map((event) => ({ ...event, seq: next++ })),
      ]);
      device.put(next, "next");
      names.put({ ...(await knownOf(names, name)), refused: plan.refused, tried: plan.refused?.seq ?? 0 });
      device.put(true, "hasMetCopy");
      await renewIdentity(device, queue, names);
    });
  }

  /**
   * Adds what came of a name's log, in its order. Own events among it leave the queue: seen is proven.
   * @param {string} name @param {Batch[]} batches @returns {Promise<boolean>} false: something before them is missing here
   */
  receive(name, batches) {
    return this.#run("readwrite", async ({ queue, names, log }) => {
      const known = await knownOf(names, name);
      const fresh = batches.filter(({ version }) => version > known.after); // some may be told twice
      if (fresh.length === 0) return true;
      if (fresh[0].version > known.after + 1) return false;
      const { version: after, at } = fresh[fresh.length - 1];
      Object.assign(known, { first: known.first || fresh[0].version, after, at });
      const text = JSON.stringify(fresh.map(({ version, isMine, events }) => ({ version, isMine, events })));
      // A row for each event would make opening slow: rows grow to a good size first.
      const row = known.pack && (await done(log.get([name, known.pack])));
      if (row && row.text.length < PACK_CHARACTERS) log.put({ ...row, text: `${row.text.slice(0, -1)},${text.slice(1)}` });
      else log.put({ name, pack: (known.pack = fresh[0].version), text });
      const ids = new Set(fresh.flatMap(({ isMine, events }) => (isMine ? events.map(({ id }) => id) : [])));
      // Own events land in order, so they are the first that wait here.
      const first = ids.size > 0 ? eventsOf(await done(queue.getAll(ofName(name), 3 + ids.size / 20))) : [];
      const seen = first.filter(({ id }) => ids.has(id)).map(({ seq }) => seq);
      if (seen.length > 0 && seen.at(-1) === first[seen.length - 1].seq) await removeUpto(queue, name, seen.at(-1) ?? 0);
      else if (seen.length > 0) await remove(queue, name, seen);
      if (known.refused && seen.includes(known.refused.seq)) known.refused = null;
      if (known.after >= known.landedBy) await removeUpto(queue, name, known.landed);
      names.put({ ...known, asOfMs: Date.now() });
      return true;
    });
  }

  /**
   * Wants a name to be copied, and says which are, the newest first. Beyond 32, the copy of the one that was wanted
   * longest ago is deleted.
   * @param {string} [wanted] @returns {Promise<Name[]>}
   */
  want(wanted) {
    return this.#run("readwrite", async ({ names, log }) => {
      /** @type {Name[]} */
      let all = (await done(names.getAll())).filter((one) => one.wanted > 0);
      all.sort((one, other) => other.wanted - one.wanted);
      if (wanted !== undefined && wanted !== all[0]?.name) {
        const newest = { ...(await knownOf(names, wanted)), wanted: 1 + (all[0]?.wanted ?? 0) };
        names.put(newest);
        all = [newest, ...all.filter(({ name }) => name !== wanted)];
      }
      for (const one of all.splice(NAMES_MAX)) forgetCopy(names, log, { ...one, wanted: -1 }, 0); // until it is followed anew
      return all;
    });
  }

  /** All that there is of these names is here now. @param {string[]} current */
  confirm(current) {
    return this.#run("readwrite", async ({ names }) => {
      for (const name of current) names.put({ ...(await knownOf(names, name)), asOfMs: Date.now() });
    });
  }

  /** Forgets the copy: the log begins later now, or is another one. @param {string} name @param {number} after */
  reset(name, after) {
    return this.#run("readwrite", async ({ queue, names, log }) => {
      const known = await knownOf(names, name);
      await removeUpto(queue, name, known.landed);
      forgetCopy(names, log, { ...known, landedBy: 0 }, after);
    });
  }

  /**
   * What is new of a name, and what of its events still waits here.
   * @param {string} name
   * @param {{after: number, pack: number, copy: number}} seen what the caller has: up to which version, of which copy
   * @returns {Promise<Name & {batches: Batch[], own: Entry[]}>}
   */
  look(name, seen) {
    return this.#run("readonly", async ({ queue, names, log }) => {
      const known = await knownOf(names, name);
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
   * What waits and what stands still.
   * @returns {Promise<{waiting: number, sinceMs: number | null, refused: (Refusal & {name: string, event: Entry})[], lost: number}>}
   */
  status() {
    return this.#run("readonly", async ({ device, queue, names }) => {
      let waiting = 0;
      let sinceMs = null;
      const refused = [];
      for (const name of await namesIn(queue)) {
        const known = await knownOf(names, name);
        const partly = await waitingOf(queue, known, 1);
        /** @type {any[]} */
        const others = await done(queue.getAllKeys(ofName(name, (partly.at(-1)?.seq ?? known.landed) + 1)));
        if (partly.length === 0) continue;
        waiting += partly.length + others.reduce((sum, key) => sum + key[2], 0);
        sinceMs = Math.min(sinceMs ?? partly[0].ms, partly[0].ms);
        const event = known.refused && (await eventAt(queue, name, known.refused.seq));
        if (event && known.refused) refused.push({ ...known.refused, name, event });
      }
      return { waiting, sinceMs, refused, lost: /** @type {number} */ (await done(device.get("lost"))) };
    });
  }

  /** The loss was shown. */
  acceptLoss() {
    return this.#run("readwrite", async ({ device }) => void device.put(0, "lost"));
  }

  /** Every waiting event of a name. @param {string} name @returns {Promise<{device: string, events: {seq: number, id: string, isTried: boolean}[]}>} */
  queued(name) {
    return this.#run("readonly", async ({ device, queue, names }) => {
      const known = await knownOf(names, name);
      const events = (await waitingOf(queue, known)).map(({ seq, id }) => ({ seq, id, isTried: seq <= known.tried }));
      return { device: /** @type {string} */ (await done(device.get("id"))), events };
    });
  }

  /** Which log the copy is of. @param {string} [log] to be remembered @returns {Promise<string>} */
  source(log) {
    return this.#run(log ? "readwrite" : "readonly", async ({ device }) => {
      if (log) device.put(log, "log");
      return log ?? (await done(device.get("log"))) ?? "";
    });
  }

  /** Deletes everything, the identity included. */
  async forget() {
    await this.close();
    await done(indexedDB.deleteDatabase(this.#title));
  }
}

/** @param {IDBObjectStore} names @param {IDBObjectStore} log @param {Name} known @param {number} after */
function forgetCopy(names, log, known, after) {
  log.delete(IDBKeyRange.bound([known.name], [known.name, Infinity]));
  names.put({ ...known, first: after && after + 1, after, at: 0, pack: 0, copy: Math.random(), asOfMs: null });
}

/** Names with events in the queue. @param {IDBObjectStore} queue */
async function namesIn(queue) {
  /** @type {string[]} */
  const names = [];
  for (;;) {
    const beyond = names.length === 0 ? null : IDBKeyRange.lowerBound([names.at(-1), []]); // behind its last number
    const next = await done(queue.openKeyCursor(beyond));
    if (!next) return names;
    names.push(/** @type {[string, number]} */ (next.key)[0]);
  }
}

/**
 * A name's events that the log was not seen to hold, from so many packs.
 * @param {IDBObjectStore} queue @param {Name} known @param {number} [packs]
 */
async function waitingOf(queue, { name, landed }, packs) {
  const from = await packAt(queue, name, landed + 1); // it may begin with events that landed
  const some = await done(queue.getAll(ofName(name, from?.first ?? landed), packs));
  const events = eventsOf(some).filter(({ seq }) => seq > landed);
  return events.length > 0 || !from ? events : eventsOf(await done(queue.getAll(ofName(name, landed + 1), packs)));
}

/**
 * A device that has met a copy of itself takes a new identity, so that the two never meet again. Not before everything
 * has landed: the copy may hold the same events, and only under the same identity does the log know them again.
 * @param {IDBObjectStore} device @param {IDBObjectStore} queue @param {IDBObjectStore} names
 */
async function renewIdentity(device, queue, names) {
  if (!(await done(device.get("hasMetCopy")))) return;
  for (const name of await namesIn(queue)) if ((await waitingOf(queue, await knownOf(names, name), 1)).length > 0) return;
  device.put(crypto.randomUUID(), "id");
  device.delete("hasMetCopy");
}
