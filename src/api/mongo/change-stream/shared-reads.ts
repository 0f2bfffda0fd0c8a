/**
 * Lets the change streams of a node share their reading. Streams that have consumed the same writes of a
 * collection are at one *feed place*, and need the same batch next.
 *
 * A batch with writes stays valid, so it is kept for the streams that come later. A stream that is further
 * behind reads the log on its own, and holds nobody up. An empty batch says that nothing has been written
 * yet, so it serves only the streams that asked before its read began.
 */
import { WeightedCache } from '../../../base/index.ts';
import type { Runtime } from '../../../runtime/index.ts';

const KEPT_BYTES_MAX = 16 << 20;
/**
 * The length of a shared long poll. It does not depend on the streams, which each wait for their own time.
 */
const POLL_MS = 2_000;

/** `bytes` is 0 for a batch without writes. */
interface Sized {
  readonly bytes: number;
}

/** Reads the batch at a place. Undefined if the collection has lost its name meanwhile. */
type Load<B> = (waitMs: number) => Promise<B | undefined>;

export class SharedReads<B extends Sized> {
  readonly #runtime: Runtime;
  readonly #kept = new WeightedCache<string, B>(KEPT_BYTES_MAX);
  /** By place. They resolve with undefined after an error, which each stream then meets for itself. */
  readonly #polls = new Map<string, Promise<B | undefined>>();
  readonly #reads = new Map<string, Promise<B | undefined>>();

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** Waits for writes for up to `waitMs`. An empty batch serves only the streams with the same `fence`. */
  async read(
    place: string,
    waitMs: number,
    fence: number | undefined,
    load: Load<B>,
  ): Promise<B | undefined> {
    const ready = this.#kept.get(place) ?? (waitMs > 0 ? await this.#poll(place, waitMs, load) : undefined);
    if (ready !== undefined && ready.bytes > 0) return ready;
    const name = `${place} ${fence}`;
    const earlier = await this.#reads.get(name);
    if (earlier !== undefined && earlier.bytes > 0) return earlier;
    const running = this.#reads.get(name);
    const shared = this.#kept.get(place) ?? (running && (await running));
    if (shared !== undefined) return shared;
    const reading = load(0);
    void this.#share(this.#reads, name, place, reading);
    return reading;
  }

  /** Ends with the place's long poll, or after `waitMs`. */
  #poll(place: string, waitMs: number, load: Load<B>): Promise<B | undefined> {
    const polling = this.#polls.get(place) ?? this.#share(this.#polls, place, place, load(POLL_MS));
    return new Promise((resolve) => {
      const cancel = this.#runtime.after(waitMs, () => resolve(undefined));
      void polling.then((batch) => {
        cancel();
        resolve(batch);
      });
    });
  }

  #share(
    running: Map<string, Promise<B | undefined>>,
    name: string,
    place: string,
    reading: Promise<B | undefined>,
  ): Promise<B | undefined> {
    const end = (batch: B | undefined): B | undefined => {
      if (running.get(name) === shared) running.delete(name);
      if (batch !== undefined && batch.bytes > 0) this.#kept.set(place, batch, batch.bytes + place.length);
      return batch;
    };
    const shared = reading.then(end, () => end(undefined));
    running.set(name, shared);
    return shared;
  }

  /** Frees the batches. Call it when no two streams are left. */
  clear(): void {
    this.#kept.clear();
  }
}
