/**
 * A write reaches a global secondary index in two hops: from its region to the builder's, and from there as a
 * row to the reader's. The builder's own lag includes neither. So each region tells the account when a hop
 * that ends there stalls, and when it flows again. The lag that clients see includes these *replication
 * gaps*.
 */
import {
  type AccountState,
  hubOf,
  type IndexGap,
  isWriteRegion,
  servingRegions,
} from '../../account/index.ts';
import type { Exposure } from '../../api/management/index.ts';
import { neighboursOf } from '../account-facts.ts';

/** A region reports no shorter gap, and no smaller change of one. */
const GAP_MS_MIN = 3_000;

interface Observation {
  readonly nowMs: number;
  readonly exposure: readonly Exposure[];
  /** Since when a peer counts as silent that this region has not heard from since it started. */
  readonly startedMs: number;
}

/** The region's present gap. Returns `reported` itself as long as that is near enough. */
export function gapOf(
  state: AccountState,
  region: string,
  { nowMs, exposure, startedMs }: Observation,
  reported: IndexGap | undefined,
): IndexGap | undefined {
  const hub = hubOf(state).region;
  const neighbours = neighboursOf(state, region);
  // Where regions relay, any link may lie on the way of a write or a row.
  const isRelayed = state.regions.some(
    ({ name }) => neighboursOf(state, name).size < state.regions.length - 1,
  );
  const isNeeded = (name: string) =>
    isRelayed || (region === hub ? isWriteRegion(state, name) : name === hub);
  const completeMs = servingRegions(state)
    .filter(({ name }) => neighbours.has(name) && isNeeded(name))
    .map(({ name }) => exposure.find((peer) => peer.region === name))
    .map((peer) => (peer === undefined ? (reported?.sinceMs ?? startedMs) : nowMs - peer.windowMs));
  const sinceMs = Math.min(nowMs, ...completeMs);
  if (nowMs - sinceMs < GAP_MS_MIN) return undefined;
  const affectsAll = isRelayed || region === hub;
  const isNear = reported?.affectsAll === affectsAll && Math.abs(sinceMs - reported.sinceMs) < GAP_MS_MIN;
  return isNear ? reported : { region, sinceMs, affectsAll };
}
