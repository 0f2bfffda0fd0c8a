/** Geo-fences: the policies that limit the regions of an account. */
import type { JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { foldedRegionName } from '../topology/region-name.ts';

export interface GeoFence {
  /** The policy's name, which a refusal quotes. */
  readonly name: string;
  readonly allowed: readonly string[];
  /** The policy assignment that the fence came from, if any. A backup carries it to the restored server. */
  readonly assignment?: JsonObject;
}

/** The name of the fence that the flag sets. */
export const FLAG_FENCE = '--allowed-regions';

/** The first fence that keeps the region out. */
export function fenceAgainst(fences: readonly GeoFence[], region: string): GeoFence | undefined {
  const folded = foldedRegionName(region);
  return fences.find(({ allowed }) => !allowed.some((name) => foldedRegionName(name) === folded));
}

export function describeViolation({ name, allowed }: GeoFence, region: string): string {
  const regions = allowed.length > 12 ? `${allowed.length} other regions` : allowed.join(', ') || 'none';
  return `The region '${region}' is disallowed by the policy '${name}', which allows ${regions}.`;
}

/** @throws DatabaseError `Forbidden`, naming the policy. */
export function demandWithinFences(fences: readonly GeoFence[], regions: readonly string[]): void {
  for (const region of regions) {
    const fence = fenceAgainst(fences, region);
    if (fence !== undefined) throw new DatabaseError('Forbidden', describeViolation(fence, region));
  }
}
