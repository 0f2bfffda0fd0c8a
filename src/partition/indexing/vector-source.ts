/**
 * What a vector index reads from a query's snapshot. An item's *code* is its vector in the index's encoding.
 * The *graph* links each vector to near ones; its *graph directory* lets a search walk it in the store.
 * *Unstored* (dirty) items are newer in memory than in the store, so their codes are computed from their
 * text.
 */
import type { StoredGraph } from '../../index/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import type { GraphHead } from './graph-directory.ts';

/** The codes in a query's snapshot, expired items included. */
export interface VectorSource {
  readonly lsn: Lsn;
  /** The codes of the items that are unchanged since their flush, by rising number. */
  storedCodes(after: Incarnation): AsyncIterable<readonly (readonly [Incarnation, Uint8Array])[]>;
  /** The items that `storedCodes` lacks. Not all need have a vector. */
  unstoredNumbers(): Incarnation[];
  codesOf(numbers: readonly Incarnation[]): Promise<(Uint8Array | undefined)[]>;
  savedGraph(): Promise<Int32Array[]>;
  /** Undefined if the saved graph has no directory. */
  graphHead(): GraphHead | undefined;
  /** The saved graph, and the stored items that it lacks or has with an older vector. */
  storedGraph(head: GraphHead): Promise<{ graph: StoredGraph; changed: Incarnation[] }>;
  /** Keeps the snapshot open until `work` has ended, also if the query ends first. */
  keepFor(work: Promise<unknown>): void;
}

export type Turn = () => Promise<void>;

/** Codes per lookup. A dirty item is parsed for its code, which can take a tenth of a millisecond. */
export const CHUNK = 16;

export async function eachCode(
  source: VectorSource,
  numbers: readonly Incarnation[],
  turn: Turn,
  take: (number: Incarnation, code: Uint8Array | undefined) => unknown,
): Promise<void> {
  for (let place = 0; place < numbers.length; place += CHUNK) {
    const chunk = numbers.slice(place, place + CHUNK);
    const codes = await source.codesOf(chunk);
    for (const [at, number] of chunk.entries()) take(number, codes[at]);
    await turn();
  }
}
