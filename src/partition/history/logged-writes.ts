import { type Dot, unixMs, VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import { decodeEntry, peekDot, peekEntry } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';

const READ_BYTES = 256 * 1024;

/** One log entry of a known origin. */
export interface LoggedWrite {
  readonly n: number;
  /** Its timestamp, as Unix time. */
  readonly atMs: number;
  /** How many items of the partition it puts or deletes. */
  readonly items: number;
}

/** See ReplicatedPartition. */
interface Source {
  readonly vector: VersionVector;
  tail(): Lsn;
  coveredLsn(vector: VersionVector): Lsn;
  read(fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]>;
  /** False for the items of an inherited entry that a split gave to another partition. */
  holds(key: ItemKey): boolean;
}

/** See `ReplicatedPartition.writesAfter`. The log begins at `head`. */
export async function* loggedWrites(source: Source, head: Lsn, after: Dot): AsyncGenerator<LoggedWrite> {
  const { origin } = after;
  const last = source.vector.get(origin);
  const known = new VersionVector([...source.vector.entries()].filter(([one]) => one !== origin));
  known.advance(origin, after.n);
  let { n } = after;
  for (let lsn = Math.max(source.coveredLsn(known) + 1, head); n < last && lsn <= source.tail();) {
    // The log may be trimmed or split meanwhile.
    const entries = await source
      .read(lsn, READ_BYTES)
      .catch((error: unknown) => (error instanceof RangeError ? [] : Promise.reject(error)));
    if (entries.length === 0) return;
    lsn += entries.length;
    for (const bytes of entries) {
      const dot = peekDot(bytes);
      if (dot.origin !== origin || dot.n <= n || dot.n > last) continue;
      const written = decodeEntry(bytes).changes.filter(
        ({ itemKey, operation: { kind } }) => (kind === 'put' || kind === 'delete') && source.holds(itemKey),
      );
      n = dot.n;
      const items = new Set(written.map(({ itemKey }) => itemKey)).size;
      yield { n, atMs: unixMs(peekEntry(bytes).time), items };
    }
  }
}
