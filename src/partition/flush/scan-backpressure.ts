import type { Runtime } from '../../runtime/index.ts';

/** After this many scans that each visit at least `DIRTY_ITEMS_MIN` dirty items, scans wait for a flush. */
const SCANS_MAX = 16;
const DIRTY_ITEMS_MIN = 256;
const WAIT_MS_MAX = 1_000;

/** Keeps concurrent scans from taking all the time that the flusher needs to make them cheap. */
export class ScanBackpressure {
  readonly #runtime: Runtime;
  readonly #flush: () => Promise<void>;
  /** Scans over many dirty items since the last batch, or the last wait for one. */
  #costlyScans = 0;
  #wait: Promise<void> | undefined;

  /** `flush` starts a batch unless one is running, and resolves at its end. */
  constructor(runtime: Runtime, flush: () => Promise<void>) {
    this.#runtime = runtime;
    this.#flush = flush;
  }

  /** Counts a scan over this many dirty items; undefined if it may begin at once. */
  admit(dirtyItems: number): Promise<void> | undefined {
    if (dirtyItems < DIRTY_ITEMS_MIN || ++this.#costlyScans <= SCANS_MAX) return undefined;
    this.#wait ??= new Promise<void>((resolve) => {
      const cancel = this.#runtime.after(WAIT_MS_MAX, resolve);
      void this.#flush().finally(cancel).then(resolve);
    }).then(() => {
      this.#wait = undefined;
      this.#costlyScans = 0;
    });
    return this.#wait;
  }

  noteFlushed(): void {
    this.#costlyScans = 0;
  }
}
