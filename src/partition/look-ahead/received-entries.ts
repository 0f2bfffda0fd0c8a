import { LARGE_TEXT_BYTES, type Steps } from '../../base/index.ts';
import { hashChunksAhead } from '../../log/index.ts';
import type { Pins } from '../cache/pinned-items.ts';
import { type Entry, entrySteps, peekChangeCount, peekDot } from '../codec/entry.ts';
import type { PartitionReader } from '../partition-reader.ts';

const CHANGES_MIN = 256;
const LOOKUPS_PER_STEP = 16;

export function isLargeEntry(bytes: Uint8Array): boolean {
  return bytes.length >= LARGE_TEXT_BYTES || peekChangeCount(bytes) >= CHANGES_MIN;
}

/** Decodes another region's large entries and loads their items, before the step that applies them. */
export class ReceivedEntries {
  readonly decoded = new Map<Uint8Array, Entry>();
  readonly #pins: Pins[] = [];

  async load(
    partition: PartitionReader,
    entries: readonly Uint8Array[],
    turn: () => Promise<void>,
  ): Promise<void> {
    partition.demandOpen();
    for (const _ of this.#steps(partition, entries)) {
      await turn();
      partition.demandOpen();
    }
  }

  *#steps({ applied, items }: PartitionReader, entries: readonly Uint8Array[]): Steps<void> {
    const pins = items.pin();
    this.#pins.push(pins);
    for (const bytes of entries) {
      if (applied.vector.covers(peekDot(bytes))) continue;
      const entry = yield* entrySteps(bytes);
      this.decoded.set(bytes, entry);
      if (entry.retry !== undefined) yield* hashChunksAhead(entry.retry.result);
      for (const [at, { itemKey, operation }] of entry.changes.entries()) {
        if (at % LOOKUPS_PER_STEP === 0) yield;
        const old = pins.lookup(itemKey)?.visible;
        if (operation.kind !== 'put') continue;
        // The index caches the unique values of a body.
        items.unique?.valuesOf(itemKey, operation.body);
        if (old !== undefined) yield* hashChunksAhead(operation.body);
      }
    }
    yield;
  }

  release(): void {
    for (const pins of this.#pins) pins.release();
  }
}
