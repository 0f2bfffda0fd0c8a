/**
 * An event key orders the events of all streams, and starts each resume token. It is hexadecimal: the event's
 * `clusterTime`, then its turn in its transaction, and its number among that transaction's writes to its
 * collection. So keys compare as strings.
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
