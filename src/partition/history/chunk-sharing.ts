/**
 * Decides which entries of a partition share chunks with earlier ones (decision 200). A log is trimmed only
 * to a checkpoint, so no entry may refer across the position of one.
 */
import { type Steps, WeightedCache } from '../../base/index.ts';
import type { ChunkIndex, Lsn, PartitionNumber } from '../../log/index.ts';
import type { Put } from '../../merge/index.ts';
import { decodeEntry, type Entry } from '../codec/entry.ts';

const BODY_BYTES_MIN = 32 << 10;
const ITEMS_MAX = 4_096;
/** Of replacements, the first may be an insert, and only the second is hashed for others to share. */
const COPIES_NEEDED = 2;
const RETRY_COPIES = 16;

export type DecodedEntries = readonly Pick<Entry, 'changes' | 'retry' | 'twoPhase'>[];

export class ChunkSharing {
  /** The bytes of the whole copies with which sharing has begun again since the last checkpoint. */
  copiedBytes = 0;
  /** For each large item, how often it was logged whole, and its last entry. */
  readonly #copies = new WeightedCache<string, { readonly count: number; readonly lsn: Lsn }>(ITEMS_MAX);
  readonly #number: PartitionNumber;
  readonly #index: ChunkIndex | undefined;
  #firstLsn: Lsn | undefined;
  #isSuspended = false;

  /** Without an `index`, every entry is logged whole. */
  constructor(number: PartitionNumber, index: ChunkIndex | undefined) {
    this.#number = number;
    this.#index = index;
  }

  /** Spreads the work that `encode` will have with a large body. */
  *hashAhead(body: Uint8Array): Steps<void> {
    if (this.#index !== undefined) yield* this.#index.hashAhead(body);
  }

  /** The bytes to append after `tail`, which is an LSN of the partition's own log. */
  encode(tail: Lsn, entries: readonly Uint8Array[], decoded?: DecodedEntries): readonly Uint8Array[] {
    const index = this.#isSuspended || !entries.some(isLong) ? undefined : this.#index;
    if (index === undefined) return entries;
    return entries.map((entry, at) =>
      isLong(entry) ? this.#encode(index, tail + 1 + at, entry, decoded?.[at]) : entry,
    );
  }

  #encode(index: ChunkIndex, lsn: Lsn, entry: Uint8Array, decoded?: DecodedEntries[number]): Uint8Array {
    const { changes, retry, twoPhase } = decoded ?? decodeEntry(entry);
    const puts: { itemKey: string; put: Put; copies: number }[] = [];
    for (const { itemKey, operation: put } of changes)
      if (put.kind === 'put' && isLong(put.body))
        puts.push({ itemKey, put, copies: this.#copiesOf(itemKey) });
    const mayShare =
      twoPhase?.phase === 'prepare' ||
      puts.some(({ put, copies }) => isUpdate(put) || isWorthHashing(copies));
    this.#firstLsn ??= lsn;
    const bodies = puts.map(({ put }) => put.body);
    if (retry !== undefined) bodies.unshift(retry.result);
    const stored = mayShare ? index.encode(this.#number, this.#firstLsn, lsn, entry, bodies) : entry;
    const isWhole = 2 * stored.length > entry.length;
    for (const { itemKey, put, copies } of puts) {
      this.#copies.set(itemKey, { count: isWhole ? copies + 1 : COPIES_NEEDED, lsn }, 1);
      if (mayShare && isWhole && copies < COPIES_NEEDED) this.copiedBytes += put.body.length;
      // The copy before was not shared after all.
      else if (isWhole && copies === COPIES_NEEDED)
        this.copiedBytes = Math.max(0, this.copiedBytes - put.body.length);
    }
    return stored;
  }

  /** A checkpoint takes away the copy that an item's next entry would have shared. */
  #copiesOf(itemKey: string): number {
    const { count = 0, lsn = 0 } = this.#copies.get(itemKey) ?? {};
    return count === COPIES_NEEDED && lsn < (this.#firstLsn ?? Infinity) ? count - 1 : count;
  }

  /** Until `resume`, entries stand alone. The log can be trimmed to its present tail, or to any of them. */
  suspend(): void {
    this.#isSuspended = true;
    this.#firstLsn = undefined;
    this.copiedBytes = 0;
  }

  resume(): void {
    this.#isSuspended = false;
  }
}

function isLong({ length }: Uint8Array): boolean {
  return length >= BODY_BYTES_MIN;
}

function isUpdate(put: Put): boolean {
  return (put.update ?? put.patch ?? put.assigned ?? put.isUpdate) !== undefined;
}

/** Replacements that have nothing in common would only waste CPU, so few of them are tried. */
function isWorthHashing(copies: number): boolean {
  return copies > 0 && (copies - 1) % RETRY_COPIES < COPIES_NEEDED;
}
