/**
 * The statements that two regions have both executed (*repeats*), until a log entry *closes* them. Every
 * region lists them, so that any can undo them, whichever regions may write by then. The list is a view of
 * the log, and is stored as one record of the retry table.
 */
import { ByteReader, ByteWriter } from '../../base/index.ts';
import { sameDot } from '../../causality/index.ts';
import type { Attempt, Repeat } from '../../merge/index.ts';
import { decodePathEdits, decodeProgram, encodePathEdits, encodeProgram } from '../../resource/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { RetryRecord } from '../codec/retry-record.ts';

/** In place of a session: names the stored list, and the retry record of an entry that closes repeats. */
export const REPEATS = '\0repeats';

/** The retry record for an entry that closes these repeats. */
export function closingRecord(repeats: readonly Repeat[]): RetryRecord {
  const writer = new ByteWriter(64);
  for (const repeat of repeats) writer.string(nameOf(repeat));
  return { session: REPEATS, sequence: 0, statement: 0, writeCount: 0, result: writer.finish() };
}

/**
 * Stands for an attempt in another partition until the witnesses of `retry` are logged; see retry-
 * witness.ts.
 */
export function presumedRepeat(retry: Attempt): Repeat {
  const itemKey = retry.itemKey.slice(0, retry.itemKey.indexOf('/') + 1);
  return { first: { ...retry, itemKey, created: undefined }, retry, program: undefined, increments: [] };
}

export function isPresumed({ first, retry }: Repeat): boolean {
  return sameDot(first.dot, retry.dot);
}

export class OpenRepeats {
  readonly #byName = new Map<string, Repeat>();
  /** How many of the attempts wrote to each item. */
  readonly #items = new Map<ItemKey, number>();
  #isDirty = false;

  constructor(stored: Buffer | undefined) {
    if (stored === undefined) return;
    const reader = new ByteReader(stored);
    reader.f64();
    while (reader.remaining > 0) {
      const [first, retry] = [decodeAttempt(reader), decodeAttempt(reader)];
      const program = reader.u8() === 1 ? decodeProgram(reader) : undefined;
      this.add({ first, retry, program, increments: decodePathEdits(reader) });
    }
    this.#isDirty = false;
  }

  get size(): number {
    return this.#byName.size;
  }

  all(): Repeat[] {
    return [...this.#byName.values()];
  }

  has(repeat: Repeat): boolean {
    return this.#byName.has(nameOf(repeat));
  }

  /** Whether an attempt wrote to the item, whose merge state must then stay. */
  involves(key: ItemKey): boolean {
    return this.#items.has(key);
  }

  add(repeat: Repeat): void {
    if (this.has(repeat)) return;
    this.#byName.set(nameOf(repeat), repeat);
    this.#count(repeat, 1);
  }

  delete(repeat: Repeat): void {
    if (this.#byName.delete(nameOf(repeat))) this.#count(repeat, -1);
  }

  /** Applies a `closingRecord`. */
  close({ result }: RetryRecord): void {
    for (const reader = new ByteReader(result); reader.remaining > 0;) {
      const repeat = this.#byName.get(reader.string());
      if (repeat !== undefined) this.delete(repeat);
    }
  }

  #count({ first, retry }: Repeat, by: 1 | -1): void {
    this.#isDirty = true;
    for (const { itemKey } of [first, retry]) {
      const count = (this.#items.get(itemKey) ?? 0) + by;
      if (count === 0) this.#items.delete(itemKey);
      else this.#items.set(itemKey, count);
    }
  }

  /** The record to store, if the list has changed. It begins with a time that never gets old. */
  takeChange(): Buffer | undefined {
    if (!this.#isDirty) return undefined;
    this.#isDirty = false;
    const writer = new ByteWriter(64).f64(Number.MAX_VALUE);
    for (const { first, retry, program, increments } of this.#byName.values()) {
      for (const { itemKey, dot, time, created = -1 } of [first, retry])
        writer
          .string(itemKey)
          .uint(dot.origin)
          .uint(dot.n)
          .f64(time)
          .uint(created + 1);
      writer.u8(program === undefined ? 0 : 1);
      if (program !== undefined) encodeProgram(writer, program);
      encodePathEdits(writer, increments);
    }
    return writer.finish();
  }
}

function decodeAttempt(reader: ByteReader): Attempt {
  const [itemKey, dot] = [reader.string(), { origin: reader.uint(), n: reader.uint() }];
  const [time, created] = [reader.f64(), reader.uint() - 1];
  return { itemKey, dot, time, created: created < 0 ? undefined : created };
}

function nameOf({ first: { dot, itemKey } }: Repeat): string {
  return `${dot.origin}.${dot.n} ${itemKey}`;
}
