/**
 * Applies an index hint, `min` and `max` by computing each document's index entries, without reading the
 * index.
 */
import { SECTIONS, SortKeyEncoder } from '../../../../index/index.ts';
import type { KeyInterval } from '../../../../resource/index.ts';
import { type Doc, MongoError, toItem } from '../../bson/index.ts';
import type { SortedView } from '../../catalog/sorted-definition.ts';
import { sortKeyOf } from './key-bounds.ts';

export interface KeyLimits {
  readonly min?: Doc | undefined;
  readonly max?: Doc | undefined;
}

/** The entries from `min` up to `max`; undefined if neither is given. */
export function rangeOfLimits(
  { min, max }: KeyLimits,
  hinted: SortedView | undefined,
): KeyInterval | undefined {
  if (!min?.size && !max?.size) return undefined;
  if (hinted === undefined)
    throw new MongoError(51173, 'When using min()/max() a hint of which index to use must be provided');
  const { index, sorted } = hinted;
  const edgeOf = (limit: Doc | undefined) => {
    if (!limit?.size) return undefined;
    if ([...limit.keys()].join() !== index.fields.join())
      throw new MongoError(51174, 'The index chosen is not compatible with min/max');
    const encoder = new SortKeyEncoder(sorted.collation);
    return [...limit.values()].map((value, part) => sorted.stored(sortKeyOf(value, encoder), part)).join('');
  };
  const [from = '', to = '\xff'] = [edgeOf(min), edgeOf(max)];
  if (from < to) return [from, to];
  throw new MongoError(
    51175,
    'The value provided for min() does not come before the value provided for max()',
  );
}

/** The document's first entry in the index and range; undefined if it has none. */
export function firstEntryOf(document: Doc, { sorted }: SortedView, range?: KeyInterval): string | undefined {
  const entries = sorted
    .entriesOf(toItem(document))
    .filter((entry) => entry[0] !== SECTIONS.traits)
    .map((entry) => entry.slice(1));
  return entries.filter((entry) => range === undefined || (entry >= range[0] && entry < range[1])).sort()[0];
}
