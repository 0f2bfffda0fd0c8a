/** Azure's sovereign clouds. An account's data never crosses from one cloud to another. */
import { isKnownRegion, REGION_NAMES } from '../topology/region-map.ts';
import { displayedRegionName } from '../topology/region-name.ts';
import { demandWithinFences, type GeoFence } from './geo-fence.ts';

export const SOVEREIGN_CLOUDS = {
  China: /^China/,
  Germany: /^Germany (Central|Northeast)$/,
  USGov: /^US Gov/,
};

/** The prefix of the name of a cloud's fence. It cannot collide: a policy assignment's name has no colon. */
export const CLOUD_FENCE = 'sovereign-cloud:';

/** A name that Azure does not have counts as `Public`. */
export function cloudOf(region: string): string {
  const name = isKnownRegion(region) ? displayedRegionName(region) : '';
  return Object.entries(SOVEREIGN_CLOUDS).find(([, pattern]) => pattern.test(name))?.[0] ?? 'Public';
}

/** Allows Azure's regions in the cloud of `location`. */
export function cloudFence(location: string): GeoFence {
  const cloud = cloudOf(location);
  return { name: CLOUD_FENCE + cloud, allowed: REGION_NAMES.filter((name) => cloudOf(name) === cloud) };
}

/** @throws DatabaseError `Forbidden` for an added region in a cloud where the account has no region yet. */
export function demandSameCloud(present: readonly string[], added: readonly string[]): void {
  const clouds = present.map(cloudOf);
  const foreign = added.filter((region) => !clouds.includes(cloudOf(region)));
  if (foreign.length > 0) demandWithinFences(present.map(cloudFence), foreign);
}
