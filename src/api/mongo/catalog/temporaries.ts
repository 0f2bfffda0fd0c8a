/**
 * Cleans up the temporary collections of `$out` and of renames after a crash. The process that fills one
 * rewrites its definition periodically, as a heartbeat. Any other process drops a temporary collection whose
 * definition has not changed for ABANDONED_MS.
 */
import type { Runtime } from '../../../runtime/index.ts';
import { TEMPORARY_COLLECTION } from '../../protocol/index.ts';
import type { Catalog } from './catalog.ts';
import type { Namespace } from './collection.ts';
import { copyNameOf } from './parking.ts';

const RENEWAL_MS = 30_000;
const ABANDONED_MS = 120_000;

export class Temporaries {
  readonly #catalog: Catalog;
  readonly #runtime: Runtime;
  /** The names of the temporary collections that this instance is filling. */
  readonly #own = new Set<string>();
  /**
   * By rid and etag: when `sweep` first saw that revision of a temporary collection, on the monotonic clock.
   */
  #seenMs = new Map<string, number>();

  constructor(catalog: Catalog, runtime: Runtime) {
    this.#catalog = catalog;
    this.#runtime = runtime;
  }

  /** Returns a new temporary name. `sweep` keeps the collection of that name alive until `release`. */
  reserve(database: string): Namespace {
    const container = copyNameOf(this.#runtime.uuid());
    this.#own.add(container);
    return { database, container };
  }

  release({ container }: Namespace): void {
    this.#own.delete(container);
  }

  /**
   * Renews this instance's temporary collections, drops abandoned ones, and gives the collections that they
   * were to replace their names back. Call it every few seconds.
   */
  async sweep(): Promise<void> {
    const nowMs = this.#runtime.monotonicMs();
    const found = this.#catalog.list().filter(({ path }) => TEMPORARY_COLLECTION.test(path.container));
    const keys = found.map(({ record }) => record.rid + record.etag);
    const seenMs = new Map(keys.map((key) => [key, this.#seenMs.get(key) ?? nowMs]));
    this.#seenMs = seenMs;
    for (const collection of found) {
      const { path, record } = collection;
      const ageMs = nowMs - (seenMs.get(record.rid + record.etag) as number);
      if (!this.#own.has(path.container)) {
        if (ageMs > ABANDONED_MS) await this.#catalog.drop(collection);
      } else if (ageMs > RENEWAL_MS)
        await this.#catalog.alter(path, ({ options }) => ({ options: new Map(options) }));
    }
    for (const { collection, home, copyName } of this.#catalog.parked) {
      const hasCopy = this.#catalog.list().some(({ path }) => path.container === copyName);
      if (!hasCopy && this.#catalog.isParked(home))
        await this.#catalog.rename(collection, home.container, { dropsTarget: false });
    }
  }
}
