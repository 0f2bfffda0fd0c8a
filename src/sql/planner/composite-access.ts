/**
 * Serves conditions on several properties from one range of a composite index.
 *
 * An entry of such an index is the encoded values of its paths (*key places*), concatenated; a descending one
 * has its bytes inverted. So equalities on the leading paths give a prefix, and a range on the next path
 * narrows it. With an index on (a, b), `c.a = 1 AND c.b > 5` is one scan, in place of the intersection of
 * two. The input and the result are an `Access`: a tree of index scans that finds a query's candidate items.
 */
import { prefixEnd } from '../../base/index.ts';
import { type CompositeIndex, compositeValue, placeBytesMax } from '../../index/index.ts';
import {
  type Access,
  type IndexCoverage,
  indexedPath,
  intersection,
  type ScanAccess,
  type ValueRange,
} from '../../scan/index.ts';

/** The terms of a condition that a composite index answers, and the range of its entries that they select. */
export interface CompositePart {
  readonly terms: readonly ScanAccess[];
  readonly range: ValueRange;
  /** All entries in the range have one value. */
  readonly isPoint: boolean;
}

/** Undefined if the condition has no usable term on the index's first path. */
export function compositePart(index: CompositeIndex, access: Access): CompositePart | undefined {
  const conditions = access.kind === 'and' ? access.terms : [access];
  const { parts } = index;
  const bytesMax = placeBytesMax(parts.length);
  const terms: ScanAccess[] = [];
  const places: Buffer[] = [];
  for (const { path, isDescending } of parts) {
    const { id } = indexedPath(path);
    const own = conditions.find(
      (term): term is ScanAccess => term.kind === 'scan' && term.isExact && term.pathId.equals(id),
    );
    if (own === undefined) break;
    if (own.isPoint && own.range.from.length <= bytesMax) {
      terms.push(own);
      places.push(own.range.from);
      continue;
    }
    // Composite entries truncate long values, so they cannot be compared with a bound this long.
    if (Math.max(own.range.from.length, own.range.to.length) >= bytesMax) break;
    const range = rangeBehind(compositeValue(places, index), own.range, isDescending);
    if (range !== undefined) return { terms: [...terms, own], range, isPoint: false };
    break;
  }
  const from = compositeValue(places, index);
  const to = prefixEnd(from);
  if (terms.length === 0 || to === undefined) return undefined;
  return { terms, range: { from, to }, isPoint: terms.length === parts.length };
}

/**
 * The range of entries that have the prefix `before` and a next value in the range; inverted if descending.
 */
function rangeBehind(before: Buffer, { from, to }: ScanAccess['range'], isDescending: boolean) {
  if (!isDescending) return { from: Buffer.concat([before, from]), to: Buffer.concat([before, to]) };
  // Entries that begin with `to` are excluded, and those that begin with `from` are included.
  const low = prefixEnd(Buffer.concat([before, flipped(to)]));
  const high = prefixEnd(Buffer.concat([before, flipped(from)]));
  return low === undefined || high === undefined ? undefined : { from: low, to: high };
}

export function flipped(bytes: Buffer): Buffer {
  return Buffer.from(bytes.map((byte) => ~byte));
}

/** Replaces the terms of an intersection by one scan of the composite index that answers most of them. */
export function withComposites(access: Access, { composites }: Pick<IndexCoverage, 'composites'>): Access {
  if (access.kind !== 'and') return access;
  let best: { readonly index: CompositeIndex; readonly part: CompositePart } | undefined;
  for (const index of composites) {
    const part = index.isComing === true ? undefined : compositePart(index, access);
    if (part !== undefined && part.terms.length > Math.max(1, best?.part.terms.length ?? 0)) {
      best = { index, part };
    }
  }
  if (best === undefined) return access;
  const { index, part } = best;
  const { from, to } = part.range;
  const together: ScanAccess = {
    kind: 'scan',
    pathId: index.id,
    range: { from: Buffer.from(from), to: Buffer.from(to) },
    isPoint: part.isPoint,
    isBelowArray: false,
    isExact: true,
    replaced: part.terms,
  };
  const rest = access.terms.filter((term) => !part.terms.includes(term as ScanAccess));
  const found = intersection([together, ...rest]);
  // The condition may demand more than its terms express.
  return access.isExact ? found : ({ ...found, isExact: false } as Access);
}
