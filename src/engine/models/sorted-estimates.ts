/**
 * Estimates how many index entries each of several candidate plans would read, so that the caller can choose
 * one. A plan is a *range group* of key ranges. The index's statistics give a lower and an upper bound for
 * each. A plan that may be the smallest is counted; any other gets the middle of its bounds.
 */
import {
  type Estimate,
  type IndexScope,
  type KeyRanges,
  type QuerySource,
  scopeOfRange,
} from '../../scan/index.ts';

/** For a plan with more ranges, an evenly spaced sample of this many stands for all. */
const SAMPLED_RANGES = 16;
/**
 * Statistics are only accurate to whole blocks, so the smallest plans are counted, up to this many entries.
 */
const COUNTED_MAX = 4_096;

interface Sample {
  readonly scopes: readonly IndexScope[];
  /** How many ranges each scope stands for. */
  readonly weight: number;
}

function sampleOf(group: readonly KeyRanges[]): Sample {
  const all = group.flatMap(({ pathId, ranges }) => ranges.map((range) => ({ pathId, range })));
  const step = Math.ceil(all.length / SAMPLED_RANGES);
  const scopes = all
    .filter((_, at) => at % step === 0)
    .map(({ pathId, range }) => scopeOfRange(pathId, range));
  return { scopes, weight: all.length / (scopes.length || 1) };
}

export async function estimateGroups(
  source: QuerySource,
  groups: readonly (readonly KeyRanges[])[],
): Promise<number[]> {
  const samples = groups.map(sampleOf).map(({ scopes, weight }) => {
    const bounds = scopes.map((scope) => source.estimate(scope));
    const sumOf = (side: keyof Estimate) => weight * bounds.reduce((sum, one) => sum + one[side], 0);
    return { scopes, weight, atLeast: sumOf('atLeast'), atMost: sumOf('atMost') };
  });
  const countedMax = Math.min(COUNTED_MAX, ...samples.map(({ atMost }) => atMost));
  const estimates: number[] = [];
  for (const { scopes, weight, atLeast, atMost } of samples) {
    let count = 0;
    for (const scope of atLeast <= countedMax ? scopes : []) count += await source.count(scope);
    estimates.push(atLeast <= countedMax ? count * weight : (atLeast + atMost) / 2);
  }
  return estimates;
}
