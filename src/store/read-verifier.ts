/**
 * Verifies the table blocks on which a read depends. LevelDB does not verify their checksums.
 *
 * Blocks are verified before LevelDB reads them, because LevelDB aborts the process on some malformed ones.
 * Afterwards their files are checked for a change during the read. See decision 176.
 *
 * A *table* is one of LevelDB's sorted files, and a *run* is a list of tables whose keys do not overlap. A
 * read may consult every run, so this file repeats LevelDB's own search to learn which blocks it will touch.
 * A *replaced* table is one that a compaction has copied. It still counts until it has been verified whole.
 */
import { compareBytes } from '../base/index.ts';
import { CooperativeScheduler, type Runtime } from '../runtime/index.ts';
import { StoreDamagedError } from './store.ts';
import type { TableFile } from './table-file.ts';
import { filterHash, firstWhere } from './table-index.ts';
import type { Run, TableSet } from './table-set.ts';

/** A table that is younger than this is still in the page cache as LevelDB wrote it. */
const REFRESH_MS = 1;
/** Keys whose blocks are verified already, between two chances to yield. */
const KEYS_PER_TURN = 16;
/** An iterator's seek and look-ahead can touch this many blocks that give it no record. */
const MARGIN_BLOCKS = 3;

/** The keys from `low` to `high`, both included, in the order of a scan. */
export interface KeySpan {
  readonly low: Uint8Array;
  readonly high: Uint8Array;
  readonly reverse: boolean;
}

/** The most that one call of an iterator returns. */
interface Reach {
  readonly records: number;
  readonly bytes: number;
}

const UNLIMITED: Reach = { records: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY };

/** Every method may throw StoreDamagedError, or the disk's error. */
export class ReadVerifier {
  readonly #tables: TableSet;
  readonly #runtime: Pick<Runtime, 'monotonicMs' | 'soon'>;
  readonly #scheduler: CooperativeScheduler;
  #refreshedMs = Number.NEGATIVE_INFINITY;

  constructor(tables: TableSet, runtime: Pick<Runtime, 'monotonicMs' | 'soon'>) {
    this.#tables = tables;
    this.#runtime = runtime;
    this.#scheduler = new CooperativeScheduler(runtime);
  }

  /** Runs a lookup of `key`. */
  get<T>(key: Uint8Array, read: () => T | undefined): T | undefined {
    const sources: TableFile[] = [];
    this.#verifyKey(key, this.#begin(), sources);
    const value = read();
    // A found record has its own checksum, and with one source table no older version can be exposed.
    if (value === undefined || sources.length > 1) for (const table of sources) table.verifyIfChanged();
    return value;
  }

  /** Runs a lookup of all `keys`. */
  async getMany<T>(keys: readonly Uint8Array[], read: () => Promise<T>): Promise<T> {
    const sources: TableFile[] = [];
    let nowMs = this.#begin();
    const turn = this.#scheduler.begin();
    for (const [place, key] of keys.entries()) {
      const isPiece = this.#verifyKey(key, nowMs, sources) || (place + 1) % KEYS_PER_TURN === 0;
      if (isPiece) nowMs = await this.#beginAfter(turn);
    }
    const values = await read();
    for (const table of sources) table.verifyIfChanged();
    return values;
  }

  /** Verifies what an iterator reads over `span`, or as far as it gets with `reach`. */
  async verifySpan(span: KeySpan, reach = UNLIMITED): Promise<void> {
    let nowMs = this.#begin();
    const turn = this.#scheduler.begin();
    const { low, high, reverse } = span;
    for (const run of this.#tables.runs) {
      let blocks = -MARGIN_BLOCKS;
      let bytes = 0;
      const isInReach = () => blocks < reach.records && bytes < reach.bytes;
      for (const table of tablesOver(run, span)) {
        if (!isInReach()) break;
        if (reach === UNLIMITED) this.#verifyPresence(table);
        table.verifyIfChanged();
        const index = table.verifiedIndex(nowMs);
        if (index === undefined) continue;
        const first = Math.max(0, index.firstBlock(low) - (reverse ? 1 : 0));
        const last = Math.min(index.blockCount - 1, index.lastBlock(high) + 1);
        for (let step = 0; step <= last - first && isInReach(); step++) {
          const block = reverse ? last - step : first + step;
          if (++blocks > 0) bytes += index.handle(block).length;
          if (table.verifyBlock(block)) nowMs = await this.#beginAfter(turn);
        }
      }
    }
  }

  /** An iterator skips a table that it cannot open, and reports that only at its end. */
  #verifyPresence(table: TableFile): void {
    if (table.isReplaced || !table.isMissing()) return;
    // LevelDB records a compaction before it deletes the inputs.
    this.#tables.refresh();
    if (!table.isReplaced) throw new StoreDamagedError(`table ${table.record.name} is missing`);
  }

  /** Adds the tables that may hold `key` to `sources`. True if a block had to be read. */
  #verifyKey(key: Uint8Array, nowMs: number, sources: TableFile[]): boolean {
    const hash = filterHash(key);
    let hasRead = false;
    for (const run of this.#tables.runs) {
      for (let place = firstReaching(run, key); place < run.length; place++) {
        const table = run[place] as TableFile;
        if (compareBytes(table.record.smallest, key) > 0) break;
        const index = table.verifiedIndex(nowMs);
        if (index === undefined) continue;
        const first = index.firstBlock(key);
        for (let block = first, last = index.lastBlock(key, first); block <= last; block++) {
          // A compaction consults no filter, so it may have taken a damaged key for this one.
          if (!table.isReplaced && !index.mayHold(block, hash)) continue;
          const isNew = !sources.includes(table);
          if (isNew) sources.push(table);
          if (table.verifyBlock(block)) hasRead = true;
          else if (isNew) table.verifyIfChanged();
        }
      }
    }
    return hasRead;
  }

  /** Brings the set of tables up to date, and returns the time. */
  #begin(): number {
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs - this.#refreshedMs >= REFRESH_MS) {
      this.#tables.refresh();
      this.#refreshedMs = nowMs;
    }
    return nowMs;
  }

  async #beginAfter(turn: () => Promise<void>): Promise<number> {
    await turn();
    return this.#begin();
  }
}

/** The index of the first table that ends at `key` or later. */
function firstReaching(run: Run, key: Uint8Array): number {
  return firstWhere(run.length, (place) => compareBytes((run[place] as TableFile).record.largest, key) >= 0);
}

/** The tables that an iterator opens for `span`, in its order. It stops at the first key beyond the span. */
function tablesOver(run: Run, { low, high, reverse }: KeySpan): Run {
  const recordAt = (place: number) => (run[place] as TableFile).record;
  const reaching = firstReaching(run, low);
  if (run[0]?.isReplaced && run.length === 1)
    return reaching === 0 && compareBytes(recordAt(0).smallest, high) <= 0 ? run : [];
  const last = firstWhere(run.length, (place) => compareBytes(recordAt(place).largest, high) > 0);
  const first = Math.min(reaching, run.length - 1);
  if (!reverse) return run.slice(first, last + 1);
  const stepsBack = first > 0 && compareBytes(recordAt(first).smallest, low) >= 0;
  return run.slice(stepsBack ? first - 1 : first, last + 1).reverse();
}
