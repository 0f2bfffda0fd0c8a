import type { Json } from '../base/index.ts';
import { type IndexingPolicy, splitPath } from '../resource/index.ts';
import { compositePathId, type PathStep } from './path-id.ts';
import { encodeIndexValue, isSharedNumberAt, TAG_NUMBER, TAG_STRING } from './value-encoding.ts';

/** One path of a composite index. */
export interface CompositePart {
  readonly path: readonly string[];
  readonly isDescending: boolean;
}

/**
 * An index over several paths. Every item has one entry: its encoded values (see `placesOf`), concatenated,
 * with all bits flipped for a descending path. The index can be read in either direction, so it is normalized
 * to have its first path ascending.
 */
export interface CompositeIndex {
  readonly id: Buffer;
  readonly parts: readonly CompositePart[];
  /** Set while the index is being built after a policy change, so that some items lack their entry. */
  readonly isComing?: boolean;
}

/** The composite indexes that a policy names, each once. */
export function compileComposites({ compositeIndexes = [] }: IndexingPolicy): readonly CompositeIndex[] {
  const byId = new Map<string, CompositeIndex>();
  for (const given of compositeIndexes) {
    const isTurned = given[0]?.order === 'descending';
    const index = compositeIndex(
      given.map(({ path, order }) => ({
        path: splitPath(String(path)),
        isDescending: (order === 'descending') !== isTurned,
      })),
    );
    byId.set(index.id.toString('latin1'), index);
  }
  return [...byId.values()];
}

export function compositeIndex(parts: readonly CompositePart[]): CompositeIndex {
  return { id: compositePathId(JSON.stringify(parts.map((part) => [part.path, part.isDescending]))), parts };
}

/**
 * The direction in which to read the index for this order. The paths must be the same and in the same
 * sequence, with all directions equal or all reversed. Undefined if the index cannot serve the order.
 */
export function orderIn(
  { parts }: CompositeIndex,
  order: readonly { readonly path: readonly PathStep[]; readonly isDescending: boolean }[],
): 'forward' | 'reverse' | undefined {
  if (parts.length !== order.length) return undefined;
  const isTurned = order[0]?.isDescending === true;
  const isSame = parts.every(({ path, isDescending }, place) => {
    const term = order[place];
    if (term === undefined || (term.isDescending !== isDescending) !== isTurned) return false;
    return path.length === term.path.length && path.every((name, step) => name === term.path[step]);
  });
  if (!isSame) return undefined;
  return isTurned ? 'reverse' : 'forward';
}

/** The limit on the total size of the encoded values in one entry. */
export const PLACES_BYTES_MAX = 480;
const CUT = 0xff;

/** Encodes sort values, and truncates each long one to its share of `PLACES_BYTES_MAX`. */
export function placesOf(values: readonly (Json | undefined)[]): Buffer[] {
  const share = placeBytesMax(values.length);
  return values.map((value) => {
    const encoded = encodeIndexValue(value);
    if (encoded.length <= share) return encoded;
    const cut = Buffer.from(encoded.subarray(0, share));
    cut[share - 1] = CUT;
    return cut;
  });
}

/** The share of each of `count` values. An encoding up to this length is never truncated. */
export function placeBytesMax(count: number): number {
  return Math.min(0xff, Math.floor(PLACES_BYTES_MAX / count));
}

/** The entry, or entry prefix, for the encoded values of the index's leading paths. */
export function compositeValue(places: readonly Buffer[], { parts }: Pick<CompositeIndex, 'parts'>): Buffer {
  const value = Buffer.concat(places);
  let at = 0;
  places.forEach((place, i) => {
    const end = at + place.length;
    if (parts[i]?.isDescending === true) for (let b = at; b < end; b++) value[b] = ~(value[b] as number);
    at = end;
  });
  return value;
}

/**
 * The length of the prefix of a lossy entry that is known to be in order: up to the end of its first
 * truncated or rounded value. Later values break ties only among truly equal ones. Undefined for an exact
 * entry.
 */
export function toldLength(value: Uint8Array, { parts }: Pick<CompositeIndex, 'parts'>): number | undefined {
  let at = 0;
  for (const { isDescending } of parts) {
    const mask = isDescending ? 0xff : 0;
    const tag = (value[at] as number) ^ mask;
    at += 1;
    if (tag === TAG_NUMBER) {
      if (isSharedNumberAt(value, at - 1)) return at + 8;
      at += 8;
    }
    if (tag !== TAG_STRING) continue;
    // UTF-8 has no byte FF, and 00 is escaped: the first of either ends the payload.
    while (at < value.length && value[at] !== mask && value[at] !== (mask ^ CUT)) at += 1;
    at += 1;
    if (((value[at - 1] as number) ^ mask) === CUT) return at;
  }
  return undefined;
}
