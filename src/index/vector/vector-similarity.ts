import { isNumeric, type Json } from '../../base/index.ts';
import type { VectorDistanceFunction } from '../../resource/index.ts';

/** Longest vector that is compared. */
export const DIMENSIONS_MAX = 4096;

/** The numbers of a vector; undefined for anything but an array of finite numbers, at least one. */
export function readVector(value: Json | undefined): readonly number[] | undefined {
  if (!Array.isArray(value) || value.length === 0 || value.length > DIMENSIONS_MAX) return undefined;
  for (const element of value)
    if (typeof element !== 'number') return value.every(isNumeric) ? value.map(Number) : undefined;
  return value as number[];
}

/**
 * The result of `VectorDistance`: a similarity (cosine, dotproduct: higher is nearer) or a distance
 * (euclidean: lower is nearer). Undefined if the lengths differ, for the cosine of a zero vector, and if the
 * result is not finite.
 */
export function vectorScore(
  a: readonly number[],
  b: readonly number[],
  distanceFunction: VectorDistanceFunction,
): number | undefined {
  if (a.length !== b.length) return undefined;
  const score = SCORES[distanceFunction](a, b);
  return Number.isFinite(score) ? score : undefined;
}

/** Whether a higher score means nearer. */
export function isSimilarity(distanceFunction: VectorDistanceFunction): boolean {
  return distanceFunction !== 'euclidean';
}

const SCORES: Readonly<
  Record<VectorDistanceFunction, (a: readonly number[], b: readonly number[]) => number>
> = {
  cosine: (a, b) => {
    let dot = 0;
    let aa = 0;
    let bb = 0;
    for (let i = 0; i < a.length; i++) {
      const x = a[i] as number;
      const y = b[i] as number;
      dot += x * y;
      aa += x * x;
      bb += y * y;
    }
    return dot / Math.sqrt(aa * bb);
  },
  dotproduct: (a, b) => {
    let dot = 0;
    for (let i = 0; i < a.length; i++) dot += (a[i] as number) * (b[i] as number);
    return dot;
  },
  euclidean: (a, b) => {
    let sum = 0;
    for (let i = 0; i < a.length; i++) {
      const difference = (a[i] as number) - (b[i] as number);
      sum += difference * difference;
    }
    return Math.sqrt(sum);
  },
};
