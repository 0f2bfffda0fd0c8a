import { DatabaseError } from '../../errors/index.ts';
import type { AccountState, RegionRecord } from '../state.ts';

/** Who does what among an account's regions. Pure, and cheap enough for each write. */

/** Those that do their part, in failover-priority order. */
export function servingRegions({ regions }: Pick<AccountState, 'regions'>): RegionRecord[] {
  return regions.filter(({ phase }) => phase === undefined);
}

export function findRegion(
  { regions }: Pick<AccountState, 'regions'>,
  name: string,
): RegionRecord | undefined {
  for (const region of regions) if (region.name === name) return region;
  return undefined;
}

/** Whether the region may begin to write at this moment. */
export function takesWrites(state: AccountState, name: string): boolean {
  if (state.handover !== null) return false;
  if (!state.multipleWriteRegions) {
    const [writer] = state.regions;
    return writer?.name === name && writer.phase === undefined;
  }
  const region = findRegion(state, name);
  return region !== undefined && region.phase === undefined;
}

/** The region to which `name` forwards writes. A write region names itself, and so does one that is gone. */
export function writeRegionFor(state: AccountState, name: string): string {
  return state.multipleWriteRegions || isGone(state, name) ? name : (state.regions[0]?.name ?? name);
}

/**
 * @throws DatabaseError `WriteForbidden` in a region that takes no writes now, `RegionGone` in one that is
 * leaving or offline.
 */
export function demandWriteRole(state: AccountState, name: string): void {
  if (takesWrites(state, name)) return;
  if (isGone(state, name)) throw regionGone(name);
  throw new DatabaseError('WriteForbidden', `Writes are not allowed in the region '${name}'.`);
}

/** What clients of a region that the account does not have, or not now, are told: they turn to others. */
export function regionGone(name: string): DatabaseError {
  return new DatabaseError('RegionGone', `The account is not available in the region '${name}'.`);
}

/** Whether clients of the region are to turn to others, for good or for as long as it is offline. */
export function isGone(state: AccountState, name: string): boolean {
  const region = findRegion(state, name);
  return region === undefined || region.phase === 'leaving' || region.phase === 'offline';
}

/**
 * Whether the region has all that was ever answered, as far as the account's level promises that of anybody:
 * at Strong those of the quorum set have.
 */
export function hasAllAnswered({ consistency, quorum }: AccountState, { origin }: RegionRecord): boolean {
  return consistency.level !== 'Strong' || quorum.origins.includes(origin);
}

/** Those that do their part first; the order within stays. */
export function inOrder(regions: readonly RegionRecord[]): RegionRecord[] {
  return [
    ...regions.filter(({ phase }) => phase === undefined),
    ...regions.filter(({ phase }) => phase !== undefined),
  ];
}
