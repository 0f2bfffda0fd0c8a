/** Writes BSON's numbers and array indexes for the item transcoder. A writer of a value returns its type. */
import { type NumberReader, type ScratchBuffer, writeDigits } from '../../../base/index.ts';
import { isInt32, TYPE_CODES } from './values.ts';

const ZERO = 0x30;
/** A type, an index with its terminator, and a double. */
const NUMBER_ELEMENT_BYTES = 1 + 11 + 8;

/** The up to four digits of each index that has been written before, as one word. */
const indexNames = new Int32Array(10_000);

/** Appends the name of an array's element. The caller must have reserved the room, as for the values. */
export function writeIndex(out: ScratchBuffer, index: number): void {
  const { bytes, view, length } = out;
  let end = length + 1;
  for (let power = 10; power <= index; power *= 10) end++;
  const known = index < indexNames.length ? (indexNames[index] as number) : 0;
  if (known !== 0) view.setInt32(length, known, true);
  else {
    view.setInt32(length, ZERO, true);
    writeDigits(bytes, end, index);
    if (index < indexNames.length) indexNames[index] = view.getInt32(length, true);
  }
  bytes[end] = 0;
  out.length = end + 1;
}

/** Appends a number that has no annotation. */
export function writeNumber(out: ScratchBuffer, number: number): number {
  const to = out.length;
  if (!Number.isSafeInteger(number)) return writeDouble(out, to, number);
  if (!isInt32(number)) return number === 0 ? writeDouble(out, to, number) : writeLong(out, to, number);
  out.view.setInt32(to, number, true);
  out.length = to + 4;
  return TYPE_CODES.int;
}

/** Appends the reader's last run as elements, from this index on. */
export function writeNumbers(out: ScratchBuffer, index: number, { values, count }: NumberReader): void {
  out.reserve(count * NUMBER_ELEMENT_BYTES);
  for (let place = 0; place < count; place++) {
    const head = out.length++;
    writeIndex(out, index + place);
    out.bytes[head] = writeNumber(out, values[place] as number);
  }
}

export function writeDouble(out: ScratchBuffer, to: number, number: number): number {
  out.view.setFloat64(to, number, true);
  out.length = to + 8;
  return TYPE_CODES.double;
}

export function writeLong(out: ScratchBuffer, to: number, number: number): number {
  out.view.setUint32(to, number >>> 0, true);
  out.view.setInt32(to + 4, Math.floor(number / 2 ** 32), true);
  out.length = to + 8;
  return TYPE_CODES.long;
}
