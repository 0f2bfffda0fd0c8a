import { assert } from '../../base/index.ts';
import type { VersionVector } from '../../causality/index.ts';
import { decodeEntry, type Entry, peekDot } from '../codec/entry.ts';

/** An entry, decoded and as it is logged. */
export interface Delivery extends Pick<Entry, 'changes' | 'retry' | 'joint' | 'twoPhase'> {
  readonly bytes: Uint8Array;
}

/**
 * Decodes, in order, the entries that `applied` does not cover. All are decoded and checked before any is
 * applied, so that a damaged entry does not leave half a batch behind.
 */
export function deliverable(
  applied: VersionVector,
  entries: readonly Uint8Array[],
  decoded?: ReadonlyMap<Uint8Array, Entry>,
): Delivery[] {
  const seen = applied.clone();
  const fresh: Delivery[] = [];
  for (const bytes of entries) {
    const dot = peekDot(bytes);
    if (seen.covers(dot)) continue;
    assert(dot.n === seen.get(dot.origin) + 1, "I5: an origin's dots have no gaps");
    const { changes, retry, joint, twoPhase } = decoded?.get(bytes) ?? decodeEntry(bytes);
    const context = changes[0]?.operation.context;
    assert(context !== undefined, 'an entry changes something');
    assert(seen.coversAll(context), 'I6: an entry is applied after the writes that it depends on');
    fresh.push({ changes, retry, joint, twoPhase, bytes });
    seen.advance(dot.origin, dot.n);
  }
  return fresh;
}
