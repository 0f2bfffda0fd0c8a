/**
 * The temporary collections of `$out` and of renames. The process that fills one rewrites its definition now
 * and then, and any other drops one whose definition has stood still for long: its owner has crashed.
 */
import type { Runtime } from '../../../runtime/index.ts';
import { TEMPORARY_COLLECTION } from '../../protocol/index.ts';
import type { Catalog } from './catalog.ts';
import type { Namespace } from './collection.ts';

const RENEWAL_MS = 30_000;
const ABANDONED_MS = 120_000;

export class Temporaries {
  readonly #catalog: Catalog;
  readonly #runtime: Runtime;
  /** The names of those that this API is filling. */
  readonly #own = new Set<string>();
  /** When each was first seen with its present etag, on the monotonic clock. */
  #seenMs = new Map<string, number>();

  constructor(catalog: Catalog, runtime: Runtime) {
    this.#catalog = catalog;
    this.#runtime = runtime;
  }

  /** A new name, which is kept alive until `release`. */
  reserve(database: string): Namespace {
    const container = `tmp.agg_out.${this.#runtime.uuid()}`;
    this.#own.add(container);
    return { database, container };
  }

  release({ container }: Namespace): void {
    this.#own.delete(container);
  }

  /** Renews this API's collections, and drops the abandoned ones. Call it every few seconds. */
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
  }
}
