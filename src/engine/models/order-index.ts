/** Chooses the index, and the part of it, that returns items in a requested order. */
import { isDeepStrictEqual } from 'node:util';
import { prefixEnd } from '../../base/index.ts';
import {
  allRange,
  type CompositePart,
  compositeValue,
  type IndexRange,
  intersectRanges,
  orderIn,
  pathId,
  placeBytesMax,
  placesOf,
} from '../../index/index.ts';
import type { Filter } from '../../resource/index.ts';
import { conjuncts, type IndexCoverage, valueRangeOf } from '../../scan/index.ts';
import type { PathOrder } from '../model-operations.ts';

/** A range index is described as a composite index of one part: their entries have the same encoding. */
export interface OrderIndex {
  readonly pathId: Buffer;
  readonly parts: readonly CompositePart[];
  readonly reverse: boolean;
  /** Holds the entries of all items that match the filter. */
  readonly range: IndexRange;
}

/** Undefined if no complete index has an entry, in this order, for every item that may match. */
export function chooseOrderIndex(
  order: readonly PathOrder[],
  filter: Filter,
  indexes: IndexCoverage,
): OrderIndex | undefined {
  const wanted = order.map(({ path, isDescending = false }) => ({ path, isDescending }));
  const { path, isDescending: reverse } = wanted[0] as CompositePart;
  const terms = conjuncts(filter);
  if (wanted.length === 1) {
    const ranges = rangesAt(path, terms);
    const { indexed, explicit } = indexes.coverage(path);
    const isAlwaysDefined = ranges.length > 0 || isDeepStrictEqual(path, ['id']);
    if (!indexed || !(explicit || isAlwaysDefined)) return undefined;
    const range = ranges.reduce(intersectRanges, allRange());
    return { pathId: pathId(path), parts: [{ path, isDescending: false }], reverse, range };
  }
  const index = indexes.composites.find(
    (each) => each.isComing !== true && orderIn(each, wanted) !== undefined,
  );
  return (
    index && { pathId: index.id, parts: index.parts, reverse, range: compositeRange(index.parts, terms) }
  );
}

function termsAt(path: readonly string[], terms: readonly Filter[]): Filter[] {
  return terms.filter((term) => 'path' in term && isDeepStrictEqual(term.path, path));
}

function rangesAt(path: readonly string[], terms: readonly Filter[]): IndexRange[] {
  return termsAt(path, terms).flatMap((term) => valueRangeOf(term) ?? []);
}

/** Narrows by equality on the leading parts, then by a range on the next part if that part ascends. */
function compositeRange(parts: readonly CompositePart[], terms: readonly Filter[]): IndexRange {
  const values = parts.map(({ path }) => termsAt(path, terms).find((term) => term.kind === 'equals')?.value);
  const fixedCount = values.includes(undefined) ? values.indexOf(undefined) : values.length;
  const prefix = compositeValue(placesOf(values).slice(0, fixedCount), { parts });
  const next = parts[fixedCount];
  if (next === undefined || next.isDescending)
    return { from: prefix, to: prefixEnd(prefix) ?? allRange().to, exact: false };
  const { from, to } = rangesAt(next.path, terms)
    // A longer bound would not compare correctly with truncated entries.
    .filter((range) => Math.max(range.from.length, range.to.length) < placeBytesMax(parts.length))
    .reduce(intersectRanges, allRange());
  return { from: Buffer.concat([prefix, from]), to: Buffer.concat([prefix, to]), exact: false };
}
