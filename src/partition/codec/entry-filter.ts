import { encodeEntry, itemKeysIn, peekEntry, peekLinks } from './entry.ts';

/**
 * Returns the entry unchanged if it changes an item that `holds` accepts. Otherwise returns a no-op entry
 * with the same dot, context, time and two-phase record.
 * @throws LogDamagedError as `peekEntry`.
 */
export function withoutOthers(bytes: Uint8Array, holds: (itemKey: string) => boolean): Uint8Array {
  let itemKey = '';
  for (itemKey of itemKeysIn(bytes)) if (holds(itemKey)) return bytes;
  return encodeEntry({
    changes: [{ itemKey, operation: { kind: 'settle', ...peekEntry(bytes), conflicts: [] } }],
    twoPhase: peekLinks(bytes).twoPhase,
  });
}
