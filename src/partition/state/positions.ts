import { ByteReader } from '../../base/index.ts';
import { type Dot, VersionVector } from '../../causality/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { Store } from '../../store/index.ts';
import { boundKey, checkpointKey, kindEnd, trailingNumber } from '../codec/store-key.ts';

interface Checkpoint {
  readonly lsn: Lsn;
  readonly vector: VersionVector;
}

/** An inclusive range of LSNs. */
export interface LsnRange {
  readonly first: Lsn;
  readonly last: Lsn;
}

/** The minimum number of entries between two checkpoints. */
const SPACING = 1024;
/** The most checkpoints kept in memory. Each takes about 160 bytes. */
const COUNT_MAX = 4096;
/** This many of the newest checkpoints are never thinned out, because most readers are near the tail. */
const NEWEST = 1024;

/**
 * Maps a reader's version vector to an LSN of this region's log. Each region orders entries differently, so a
 * vector has no exact LSN. But vectors only grow along the log, so the class samples (LSN, vector) pairs,
 * here called checkpoints. A reader that starts from the latest one that it covers misses nothing.
 */
export class Positions {
  /** In ascending order of LSN; each vector covers the ones before it. */
  #checkpoints: Checkpoint[] = [];
  /** The minimum number of entries between two checkpoints that have been thinned out. */
  #oldSpacing = SPACING;

  constructor(lsn: Lsn, vector: VersionVector) {
    if (lsn > 0) this.#checkpoints.push({ lsn, vector: vector.clone() });
  }

  /** Records that the log up to `lsn` holds exactly the writes of `vector`. */
  note(lsn: Lsn, vector: VersionVector): void {
    const last = this.#checkpoints.at(-1)?.lsn ?? 0;
    if (lsn - last < SPACING) return;
    this.#checkpoints.push({ lsn, vector: vector.clone() });
    if (this.#checkpoints.length > COUNT_MAX) this.#thinOut();
  }

  /** Thins out the old checkpoints evenly, so that a reader that resumes in mid-log rereads little. */
  #thinOut(): void {
    const newest = this.#checkpoints.splice(-NEWEST);
    for (;;) {
      let last = 0;
      this.#checkpoints = this.#checkpoints.filter(({ lsn }) => {
        if (lsn - last < this.#oldSpacing) return false;
        last = lsn;
        return true;
      });
      if (this.#checkpoints.length <= COUNT_MAX / 2) break;
      this.#oldSpacing *= 2;
    }
    this.#checkpoints.push(...newest);
  }

  /** The highest known LSN up to which `vector` covers everything. */
  coveredBy(vector: VersionVector): Lsn {
    const count = this.#countWhile((checkpoint) => vector.coversAll(checkpoint.vector));
    return this.#checkpoints[count - 1]?.lsn ?? 0;
  }

  /** The range of LSNs in which a write can lie. The log must have the write by `end`. */
  stretchOf({ origin, n }: Dot, end: Checkpoint): LsnRange {
    const count = this.#countWhile(({ vector }) => vector.get(origin) < n);
    const before = this.#checkpoints[count - 1];
    const after = this.#checkpoints[count] ?? end;
    // Each write of the same origin between this write and a checkpoint takes up one LSN.
    return {
      first: (before?.lsn ?? 0) + n - (before?.vector.get(origin) ?? 0),
      last: after.lsn - (after.vector.get(origin) - n),
    };
  }

  /** How many checkpoints there are before the first one of which `isBefore` is false. */
  #countWhile(isBefore: (checkpoint: Checkpoint) => boolean): number {
    let low = 0;
    let high = this.#checkpoints.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const checkpoint = this.#checkpoints[middle];
      if (checkpoint !== undefined && isBefore(checkpoint)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Checkpoints after `lsn`, for the flusher to store. */
  after(lsn: Lsn): readonly Checkpoint[] {
    // Search from the end, because the flusher is near it.
    const last = this.#checkpoints.findLastIndex((checkpoint) => checkpoint.lsn <= lsn);
    return this.#checkpoints.slice(last + 1);
  }

  /** Deletes the stored points before `lsn`, up to which the log is trimmed. */
  dropBefore(lsn: Lsn, store: Store, partition: PartitionNumber): Promise<void> {
    this.#checkpoints = this.#checkpoints.filter((checkpoint) => checkpoint.lsn >= lsn);
    this.#oldSpacing = SPACING;
    return store.clear(boundKey(partition, 'c'), checkpointKey(partition, lsn));
  }

  /** Loads the checkpoints that the flusher stored before the last restart. */
  async load(store: Store, partition: PartitionNumber): Promise<void> {
    if ((this.#checkpoints.at(-1)?.lsn ?? 0) < SPACING) return;
    const snapshot = store.snapshot();
    const cursor = snapshot.scan({ from: boundKey(partition, 'c'), to: kindEnd(partition, 'c') });
    const stored: Checkpoint[] = [];
    for (;;) {
      const pairs = await cursor.next(500);
      for (const [key, value] of pairs) {
        stored.push({ lsn: trailingNumber(key), vector: VersionVector.decode(new ByteReader(value)) });
      }
      if (pairs.length < 500) break;
    }
    await cursor.close();
    await snapshot.close();
    const known = stored.at(-1)?.lsn ?? 0;
    this.#checkpoints = [...stored, ...this.#checkpoints.filter((checkpoint) => checkpoint.lsn > known)];
    if (this.#checkpoints.length > COUNT_MAX) this.#thinOut();
  }
}
