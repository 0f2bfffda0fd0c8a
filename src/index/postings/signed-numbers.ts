/**
 * The posting list of one term: distinct item numbers, ascending. A removal, which cancels an older run's
 * posting, is stored as `-1 - number`, so one list holds both additions and removals.
 *
 * An item number is its insertion sequence times 1024 plus its origin. Neighbours mostly differ only in the
 * sequence, so the list is delta-encoded:
 *
 *   first   varint sequence, varint origin
 *   others  varint (difference of the sequences * 2), or, when the origin is another one, that plus 1 and
 *           then varint origin
 *
 * In a list with removals every sequence and difference is doubled once more, plus 1 for a removed number.
 */
import { assert } from '../../base/index.ts';

/** An item number, or -1 minus the number for a removal. */
export type SignedNumber = number;

/** An item number is its sequence times this, plus its origin: see merge's `Incarnation`. */
const ORIGINS = 1024;

/** No encoded number needs more room. */
export const NUMBER_BYTES_MAX = 11;

/** A growable, append-only buffer. */
export interface ScratchBuffer {
  bytes: Buffer;
  length: number;
}

/** Makes sure that `count` more bytes fit. */
export function reserve(room: ScratchBuffer, count: number): void {
  if (room.length + count <= room.bytes.length) return;
  const grown = Buffer.allocUnsafeSlow(Math.max(room.bytes.length * 2, room.length + count));
  room.bytes.copy(grown, 0, 0, room.length);
  room.bytes = grown;
}

/** Appends an unsigned LEB128 varint below 2^53; the caller has reserved the room. */
export function writeVarint(room: ScratchBuffer, value: number): void {
  const { bytes } = room;
  let at = room.length;
  let rest = value;
  while (rest >= 0x80) {
    if (rest < 0x4000_0000) {
      bytes[at++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    } else {
      bytes[at++] = (rest % 0x80) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
  }
  bytes[at++] = rest;
  room.length = at;
}

/** A read position in a buffer. */
export interface ByteCursor {
  readonly bytes: Uint8Array;
  at: number;
}

export function readVarint(place: ByteCursor): number {
  const byte = place.bytes[place.at++] as number;
  return byte < 0x80 ? byte : readLongVarint(place, byte);
}

function readLongVarint(place: ByteCursor, first: number): number {
  const { bytes } = place;
  let value = first & 0x7f;
  for (let scale = 0x80; ; scale *= 0x80) {
    const byte = bytes[place.at++] as number;
    assert(byte !== undefined, 'a varint ends within its block');
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) return value;
  }
}

export function numberIn(signed: SignedNumber): number {
  return signed < 0 ? -1 - signed : signed;
}

/** Whether any of `list[from..to)` is a removal. */
export function hasRemovals(list: readonly SignedNumber[], from = 0, to = list.length): boolean {
  for (let i = from; i < to; i++) if ((list[i] as number) < 0) return true;
  return false;
}

/** Appends `list[from..to)`, which is not empty. */
export function writeNumbers(
  room: ScratchBuffer,
  list: readonly SignedNumber[],
  { from, to, withRemovals }: { from: number; to: number; withRemovals: boolean },
): void {
  reserve(room, (to - from) * NUMBER_BYTES_MAX);
  let lastSequence = 0;
  let lastOrigin = -1;
  for (let i = from; i < to; i++) {
    const signed = list[i] as number;
    const number = signed < 0 ? -1 - signed : signed;
    const sequence = Math.floor(number / ORIGINS);
    const origin = number - sequence * ORIGINS;
    const step = sequence - lastSequence;
    let code = i === from ? step : step * 2 + (origin === lastOrigin ? 0 : 1);
    if (withRemovals) code = code * 2 + (signed < 0 ? 1 : 0);
    writeVarint(room, code);
    if (origin !== lastOrigin) writeVarint(room, origin);
    lastSequence = sequence;
    lastOrigin = origin;
  }
}

/** Reads `count` numbers that `writeNumbers` wrote, into the beginning of `list`. */
export function readNumbers(
  place: ByteCursor,
  count: number,
  withRemovals: boolean,
  list: SignedNumber[] = new Array(count),
): SignedNumber[] {
  if (!withRemovals) return readAdditions(place, count, list);
  let sequence = 0;
  let origin = 0;
  for (let i = 0; i < count; i++) {
    let code = readVarint(place);
    const isRemoved = code % 2 === 1;
    code = Math.floor(code / 2);
    if (i === 0) {
      sequence = code;
      origin = readVarint(place);
    } else {
      const step = Math.floor(code / 2);
      sequence += step;
      if (code !== 2 * step) origin = readVarint(place);
    }
    const number = sequence * ORIGINS + origin;
    list[i] = isRemoved ? -1 - number : number;
  }
  return list;
}

/** The inner loop of every scan: most steps take one or two bytes and keep the origin. */
function readAdditions(place: ByteCursor, count: number, list: SignedNumber[]): SignedNumber[] {
  const { bytes } = place;
  let number = readVarint(place) * ORIGINS + readVarint(place);
  let { at } = place;
  list[0] = number;
  for (let i = 1; i < count; i++) {
    const low = bytes[at] as number;
    if ((low & 0x81) === 0) {
      number += (low >> 1) * ORIGINS;
      at += 1;
    } else if ((low & 1) === 0 && (bytes[at + 1] as number) < 0x80) {
      number += (((low & 0x7f) >> 1) | ((bytes[at + 1] as number) << 6)) * ORIGINS;
      at += 2;
    } else {
      place.at = at;
      number += Math.floor(readVarint(place) / 2) * ORIGINS;
      if ((low & 1) === 1) number = Math.floor(number / ORIGINS) * ORIGINS + readVarint(place);
      at = place.at;
    }
    list[i] = number;
  }
  place.at = at;
  return list;
}

/** Orders by item number, whatever the sign. */
export function compareSigned(a: SignedNumber, b: SignedNumber): number {
  return numberIn(a) - numberIn(b);
}

/**
 * Cancels additions against removals of the same number, in place. The list may be sorted in either
 * direction.
 */
export function sumEqual(sorted: SignedNumber[]): SignedNumber[] {
  let length = 0;
  for (let i = 0; i < sorted.length;) {
    const number = numberIn(sorted[i] as number);
    let sum = 0;
    for (; i < sorted.length && numberIn(sorted[i] as number) === number; i++) {
      sum += (sorted[i] as number) < 0 ? -1 : 1;
    }
    assert(sum >= -1 && sum <= 1, 'additions and removals of a posting alternate');
    if (sum !== 0) sorted[length++] = sum < 0 ? -1 - number : number;
  }
  sorted.length = length;
  return sorted;
}
