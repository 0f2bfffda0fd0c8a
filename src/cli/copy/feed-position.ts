/** Reads a change feed from positions that outlive splits and merges. */
import type { KeyRange } from '../data/partition-keys.ts';
import { RANGE_HEADER } from '../data/sql-client.ts';
import type { Position } from './state-file.ts';

/** How one time slice of reading a range ended. */
export type Outcome = 'caught-up' | 'behind' | 'gone';

export const PAGE_ITEMS = 1000;
/** A range's time slice. It then frees its reader, so that a throttled container does not block the rest. */
export const TURN_MS = 5000;

/** The headers that ask for the page behind `etag`, or without it for the first. */
export function pageHeaders(
  { min, max }: Position,
  range: KeyRange,
  etag: string | undefined,
): Record<string, string> {
  const isPart = min !== range.minInclusive || max !== range.maxExclusive;
  return {
    'x-ms-max-item-count': String(PAGE_ITEMS),
    [RANGE_HEADER]: range.id,
    ...(etag !== undefined && { 'if-none-match': etag }),
    ...(isPart && {
      'x-ms-read-key-type': 'EffectivePartitionKeyRange',
      'x-ms-start-epk': min,
      'x-ms-end-epk': max,
    }),
  };
}

/**
 * Cuts positions at the bounds of the current ranges. The children of a split resume from their parent's
 * position, and a merged range is read in its former parts.
 */
export function cutAtRanges(
  positions: readonly Position[],
  ranges: readonly KeyRange[],
): { readonly position: Position; readonly range: KeyRange }[] {
  return positions.flatMap(({ min, max, etag }) =>
    ranges
      .filter(({ minInclusive, maxExclusive }) => minInclusive < max && maxExclusive > min)
      .map((range) => {
        const from = range.minInclusive > min ? range.minInclusive : min;
        const to = range.maxExclusive < max ? range.maxExclusive : max;
        return { position: { min: from, max: to, etag }, range };
      }),
  );
}
