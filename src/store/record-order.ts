/**
 * Sorts the records of a batch. A comparison of two keys reads two distant places in memory, and mostly bytes
 * that all keys share. So each record becomes one number, made of the bytes after those and of its place.
 * Records with equal bytes there are sorted again, by the bytes in which they differ.
 */
import { type Steps, sortNumberSteps, sortSteps } from '../base/index.ts';
import { compareRecords, type StoredRecord } from './files/record.ts';

/** The bits of an integer that a double holds exactly. */
const EXACT_BITS = 53;
const RECORDS_PER_STEP = 512;
/** Comparing so few records is cheaper than numbering them. */
const FEW_RECORDS = 8;
/** Keys that differ at ever later bytes would be read again for each of those. */
const ROUNDS = 4;

/** Records with equal keys keep their order. The result may be the input. */
export function* sortRecordSteps(records: StoredRecord[], rounds = ROUNDS): Steps<StoredRecord[]> {
  const { length } = records;
  if (length <= FEW_RECORDS || rounds === 0) return yield* sortSteps(records, compareRecords);
  let shared = Number.POSITIVE_INFINITY;
  let isSorted = true;
  for (let place = 1; place < length; place++) {
    const before = records[place - 1] as StoredRecord;
    const record = records[place] as StoredRecord;
    shared = sharedBytes(before, record, shared);
    isSorted &&= compareRecords(before, record) <= 0;
    if (place % RECORDS_PER_STEP === 0) yield;
  }
  if (isSorted) return records;

  const placeBits = 32 - Math.clz32(length);
  const places = 2 ** placeBits;
  const width = (EXACT_BITS - placeBits) >> 3;
  const numbers = new Float64Array(length);
  for (let place = 0; place < length; place++) {
    numbers[place] = digitsOf(records[place] as StoredRecord, shared, width) * places + place;
    if (place % RECORDS_PER_STEP === 0) yield;
  }
  const order = yield* sortNumberSteps(numbers);

  const sorted: StoredRecord[] = [];
  while (sorted.length < length) {
    const first = sorted.length;
    const base = Math.floor((order[first] as number) / places) * places;
    for (let at = first; at < length && (order[at] as number) < base + places; at++)
      sorted.push(records[(order[at] as number) - base] as StoredRecord);
    if (sorted.length - first > 1) {
      const ties = yield* sortRecordSteps(sorted.splice(first), rounds - 1);
      for (const record of ties) sorted.push(record);
    }
    if (sorted.length - first > sorted.length % RECORDS_PER_STEP) yield;
  }
  return sorted;
}

/** The length of the beginning that both keys share, up to `max`. */
function sharedBytes(a: StoredRecord, b: StoredRecord, max: number): number {
  const end = Math.min(max, a.valueAt - a.keyAt, b.valueAt - b.keyAt);
  let at = 0;
  while (at < end && a.bytes[a.keyAt + at] === b.bytes[b.keyAt + at]) at++;
  return at;
}

/** `width` bytes of the key as a number. A short key is filled with zeros. */
function digitsOf({ bytes, keyAt, valueAt }: StoredRecord, from: number, width: number): number {
  let digits = 0;
  for (let at = keyAt + from; at < keyAt + from + width; at++)
    digits = 256 * digits + (at < valueAt ? (bytes[at] as number) : 0);
  return digits;
}
