/**
 * Cluster times: the hybrid times of the log as BSON timestamps. The increment holds milliseconds (10 bits),
 * the hybrid counter (12 bits) and the origin of the region (its low 9 bits), so a causally consistent read
 * knows which region has the session's writes.
 */
import { type AccountState, servingRegions } from '../../../account/index.ts';
import { type HybridTime, hybridTime, SPREAD_MS_MAX, unixMs } from '../../../causality/index.ts';
import type { Runtime } from '../../../runtime/index.ts';
import { Timestamp } from '../bson/index.ts';
import type { Fields } from '../fields.ts';

const ORIGINS = 2 ** 9;
const STEPS_PER_MS = 2 ** 21;

export function timestampOf(time: HybridTime, origin: number): Timestamp {
  const ms = unixMs(time);
  const steps = (time - hybridTime(ms)) * ORIGINS + (origin % ORIGINS);
  return new Timestamp(Math.floor(ms / 1000), (ms % 1000) * STEPS_PER_MS + steps);
}

/** A client may send any increment. One beyond the last millisecond counts as the end of its second. */
export function timeOf({ t, i }: Timestamp): HybridTime {
  const steps = Math.min(i, 1000 * STEPS_PER_MS - 1);
  return hybridTime(t * 1000) + Math.floor(steps / ORIGINS);
}

/** The latest cluster time that the command's client has seen. */
export function seenTimestampOf(command: Fields): Timestamp | undefined {
  const seen = command.document('$clusterTime')?.get('clusterTime');
  return seen instanceof Timestamp ? seen : undefined;
}

/** The serving region that issued the timestamp. */
export function regionOf(account: AccountState, { i }: Timestamp): string | undefined {
  return servingRegions(account).find(({ origin }) => origin % ORIGINS === i % ORIGINS)?.name;
}

/**
 * The time of a change of the catalog, which is dated in milliseconds: it follows that millisecond's writes.
 */
export function catalogTime(ms: number): HybridTime {
  return Math.max(0, hybridTime(ms + 1) - 1);
}

/**
 * The catalog does not record the region of a change. No region's reply to that change is later than this.
 */
export function catalogTimestamp(ms: number): Timestamp {
  return timestampOf(catalogTime(ms), ORIGINS - 1);
}

/** The first timestamp of the origin that is later than `seen`, and not earlier than the millisecond. */
export function timestampAfter(seen: Timestamp | undefined, ms: number, origin: number): Timestamp {
  return timestampOf(Math.max(hybridTime(ms), seen === undefined ? 0 : timeOf(seen) + 1), origin);
}

/** Drivers keep only the highest time, so a reply must not fall behind `seen`, even if this clock does. */
export function timestampFrom(seen: Timestamp | undefined, time: HybridTime, origin: number): Timestamp {
  if (seen === undefined || timeOf(seen) < time) return timestampOf(time, origin);
  return seen.i % ORIGINS === origin % ORIGINS ? seen : timestampOf(timeOf(seen) + 1, origin);
}

/**
 * The latest time that a node has shown to its clients. Its writes carry it to their shards, so that a write
 * has a later time than all that the node has acknowledged before, in any shard.
 */
export class ClusterClock {
  readonly #runtime: Pick<Runtime, 'nowMs'>;
  #latest: HybridTime = 0;

  constructor(runtime: Pick<Runtime, 'nowMs'>) {
    this.#runtime = runtime;
  }

  /** No earlier than any acknowledged write, and earlier than any write that starts from now on. */
  get now(): HybridTime {
    return Math.max(this.#latest, hybridTime(this.#runtime.nowMs()) - 1);
  }

  /** Ignores a time that is further ahead than a working clock can be. */
  observe(time: HybridTime): void {
    if (time > this.#latest && this.isPlausible(time)) this.#latest = time;
  }

  isPlausible(time: HybridTime): boolean {
    return unixMs(time) <= this.#runtime.nowMs() + SPREAD_MS_MAX;
  }

  /** A time that this clock has not shown before. */
  tick(): HybridTime {
    this.#latest = this.now + 1;
    return this.#latest;
  }
}
