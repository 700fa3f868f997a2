// @ts-check
// Leader election between tabs. The most recently visible tab syncs the queue and notifies the others.

/**
 * Runs `work` in one tab at a time, until `closed`. A tab that becomes visible takes over, because browsers throttle
 * and discard background tabs. Having one leader only saves requests, and correctness does not depend on it.
 * @param {string} title @param {(leadership: AbortSignal) => Promise<void>} work @param {AbortSignal} closed
 */
export function runAsLeader(title, work, closed) {
  let isLeader = false;
  let queueing = new AbortController();

  /** @param {LockOptions} how */
  const ask = async (how) => {
    const leadership = new AbortController();
    try {
      await navigator.locks.request(title, how, () => {
        isLeader = true;
        return work(AbortSignal.any([leadership.signal, closed]));
      });
    } catch {
      // another tab stole the lock, or this request was replaced
    }
    leadership.abort();
    if (how.signal?.aborted || closed.aborted) return;
    isLeader = false;
    queueing = new AbortController();
    void ask({ signal: queueing.signal });
  };
  const takeOver = () => {
    if (isLeader || closed.aborted || globalThis.document?.visibilityState !== "visible") return;
    queueing.abort();
    void ask({ steal: true });
  };

  void ask({ signal: queueing.signal });
  takeOver();
  globalThis.document?.addEventListener("visibilitychange", takeOver, { signal: closed });
  closed.addEventListener("abort", () => queueing.abort());
}

/** An auto-reset event. A signal without a waiter is retained for the next `wait`. */
export class WakeUp {
  #isSet = false;
  #wake = () => {};

  signal() {
    this.#isSet = true;
    this.#wake();
  }

  async wait(ms = Infinity) {
    if (!this.#isSet) {
      await new Promise((resolve) => {
        const timer = ms < Infinity ? setTimeout(resolve, ms) : 0;
        this.#wake = () => {
          clearTimeout(timer);
          resolve(null);
        };
      });
    }
    this.#isSet = false;
  }
}
