/**
 * An event key orders the events of all streams, and starts each resume token. It is hexadecimal: the event's
 * `clusterTime`, then its turn in its transaction, and its number among that transaction's writes to its
 * collection. So keys compare as strings.
 *
 * Clients compare a reply's `operationTime` with an event's `clusterTime`, and start streams at such times.
 * MongoDB has one ordered log for that, and Orrery one for each partition and region. So a cluster time is
 * the hybrid time of a log entry, followed by the origin of its region:
 * - An entry takes one tick of the clock for each change, so the documents of an `insertMany` have different
 *   times. The events of a transaction all show its first tick.
 * - A write carries the latest time that its client or its node has seen, and the shard's clock passes that
 *   time first, unless it is over a minute ahead. So successive writes have rising times across shards.
 * - The catalog dates its changes in milliseconds and without a region, so their events and replies agree
 *   only up to the origin.
 */
import { type HybridTime, unixMs } from '../../../causality/index.ts';
import { Timestamp } from '../bson/index.ts';
import { timeOf, timestampOf } from '../session/cluster-time.ts';

export type EventKey = string;

export const KEY_LENGTH = 26;

function hex(value: number, digits: number): string {
  return Math.min(value, 16 ** digits - 1)
    .toString(16)
    .toUpperCase()
    .padStart(digits, '0');
}

export function eventKey({ t, i }: Timestamp, turn = 0, write = 0): EventKey {
  return hex(t, 8) + hex(i, 8) + hex(turn, 4) + hex(write, 6);
}

/** The lowest key of a hybrid time. */
export function firstKeyAt(time: HybridTime): EventKey {
  return eventKey(timestampOf(time, 0));
}

export function timestampOfKey(key: EventKey): Timestamp {
  return new Timestamp(Number.parseInt(key.slice(0, 8), 16), Number.parseInt(key.slice(8, 16), 16));
}

export function unixMsOfKey(key: EventKey): number {
  return unixMs(timeOf(timestampOfKey(key)));
}

/** Writes in different ranges can share a cluster time. Their keys then count on from the `last` one. */
export function keyAfter(last: EventKey, key: EventKey): EventKey {
  if (key > last || key.slice(0, 16) !== last.slice(0, 16)) return key;
  return last.slice(0, 20) + hex(Number.parseInt(last.slice(20), 16) + 1, 6);
}
