/** The records of a batch, from its first write until it is a file. */
import { assert, compareBytes, finishInTurns } from '../base/index.ts';
import { compareAt, compareRecords, copyInto, type StoredRecord } from './files/record.ts';
import type { RunFile } from './files/run-file.ts';
import type { RunWriter } from './files/run-writer.ts';
import { NO_BYTES, returnBuffer, takeBuffer } from './files/spare-buffers.ts';
import { sortRecordSteps } from './record-order.ts';
import { ALL_KEYS, type KeyRange, prefixOf } from './runs.ts';

const CHUNK_BYTES = 256 << 10;
const RECORDS_PER_TURN = 64;

export class BatchRecords {
  bytes = 0;
  /** By key prefix. A flush interleaves kinds of record, of which most arrive in key order. */
  readonly #groups = new Map<number, StoredRecord[]>();
  readonly #chunks: Buffer[] = [];
  #chunk = NO_BYTES;
  #used = 0;

  /** Copies the key and the value. */
  set(key: Uint8Array, value: Uint8Array | undefined): void {
    assert(key.length > 0, 'keys have at least one byte');
    assert(key[0] !== 0xff || compareBytes(key, ALL_KEYS.to) < 0, 'keys sort below eight 0xFF bytes');
    const size = key.length + (value?.length ?? 0);
    if (this.#used + size > this.#chunk.length) {
      this.#chunk = takeBuffer(Math.max(size, Math.min(CHUNK_BYTES, 2 * this.bytes)));
      this.#chunks.push(this.#chunk);
      this.#used = 0;
    }
    const bytes = this.#chunk;
    const keyAt = this.#used;
    const valueAt = keyAt + key.length;
    copyInto(bytes, keyAt, key, 0, key.length);
    if (value !== undefined) copyInto(bytes, valueAt, value, 0, value.length);
    const record = { bytes, keyAt, valueAt, end: keyAt + size, isTombstone: value === undefined };
    const prefix = prefixOf(key);
    const group = this.#groups.get(prefix);
    if (group === undefined) this.#groups.set(prefix, [record]);
    else group.push(record);
    this.#used += size;
    this.bytes += size;
  }

  retract({ from, to }: KeyRange): void {
    const isOutside = ({ bytes, keyAt, valueAt }: StoredRecord) =>
      compareAt(bytes, keyAt, valueAt, from) < 0 || compareAt(bytes, keyAt, valueAt, to) >= 0;
    this.bytes = 0;
    for (const [prefix, group] of this.#groups) {
      const kept = group.filter(isOutside);
      this.#groups.set(prefix, kept);
      for (const { keyAt, end } of kept) this.bytes += end - keyAt;
    }
  }

  /** Writes the last record of each key, and closes the writer. */
  async writeTo(writer: RunWriter, turn: () => Promise<void>): Promise<RunFile> {
    try {
      for (const prefix of Float64Array.from(this.#groups.keys()).sort()) {
        const sorted = await finishInTurns(sortRecordSteps(this.#groups.get(prefix) ?? []), turn);
        for (let place = 0; place < sorted.length;) {
          place = addSome(sorted, place, writer);
          await (writer.isFull ? writer.drain() : turn());
        }
      }
      return await writer.finish();
    } finally {
      await writer.close();
    }
  }

  discard(): void {
    for (const chunk of this.#chunks.splice(0)) returnBuffer(chunk);
  }
}

/** Returns the place of the next record. */
function addSome(sorted: readonly StoredRecord[], first: number, writer: RunWriter): number {
  const end = Math.min(sorted.length, first + RECORDS_PER_TURN);
  let place = first;
  while (place < end && !writer.isFull) {
    const record = sorted[place++] as StoredRecord;
    if (place === sorted.length || compareRecords(record, sorted[place] as StoredRecord) !== 0)
      writer.add(record);
  }
  return place;
}
