import { DatabaseError } from '../../errors/index.ts';
import type { AccountState, RegionRecord, RegionRole } from '../state.ts';

/** Which regions of an account read and write. Pure, and cheap enough to call for each write. */

/** The regions that are not joining, leaving or offline, in failover-priority order. */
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

export const REGION_ROLES: readonly RegionRole[] = ['read-write', 'write', 'read'];

type Roles = Pick<AccountState, 'regions' | 'multipleWriteRegions'>;

/** The region's role, whatever its phase. In a single-write account only the first region writes. */
export function roleOf({ regions, multipleWriteRegions }: Roles, region: RegionRecord): RegionRole {
  return multipleWriteRegions || region.name === regions[0]?.name ? (region.role ?? 'read-write') : 'read';
}

export function withRole({ role: _role, ...region }: RegionRecord, role: RegionRole): RegionRecord {
  return role === 'read-write' ? region : { ...region, role };
}

/** Whether the region has a write role. Unlike `takesWrites`, this holds while writes pause. */
export function isWriteRegion(state: Roles, name: string): boolean {
  const region = findRegion(state, name);
  return region !== undefined && roleOf(state, region) !== 'read';
}

/** The serving regions that have a write role, by priority. */
export function writeRegions(state: Roles): RegionRecord[] {
  return servingRegions(state).filter((region) => roleOf(state, region) !== 'read');
}

/** The regions that clients are told to read from. Write regions stand in when no other serves. */
export function readRegions(state: Roles): RegionRecord[] {
  const serving = servingRegions(state);
  const readers = serving.filter((region) => roleOf(state, region) !== 'write');
  return readers.length > 0 ? readers : serving;
}

/** Whether the region has stopped writing, and becomes a read region once others have its writes. */
export function isDraining(state: Roles, name: string): boolean {
  return findRegion(state, name)?.nextRole === 'read';
}

/** Whether the region may begin to write at this moment. */
export function takesWrites(state: AccountState, name: string): boolean {
  if (state.handover !== null) return false;
  if (!state.multipleWriteRegions) {
    const [writer] = state.regions;
    return writer?.name === name && writer.phase === undefined;
  }
  const region = findRegion(state, name);
  if (region === undefined || region.phase !== undefined) return false;
  return region.role !== 'read' && region.nextRole !== 'read';
}

/** Whether clients are told that a partition key range may have a write region of its own. */
export function failsOverByRange({ perPartitionFailover, multipleWriteRegions }: AccountState): boolean {
  return perPartitionFailover === true && !multipleWriteRegions;
}

/** A role as status routes spell it. */
export type ShownRole = 'readWrite' | 'write' | 'read';

/** What the region does at this moment: one that is offline, or whose writes pause, shows as `read`. */
export function shownRole(state: AccountState, name: string): ShownRole {
  if (!takesWrites(state, name)) return 'read';
  return findRegion(state, name)?.role === 'write' ? 'write' : 'readWrite';
}

/** The region to which `name` forwards writes. A write region names itself, and so does one that is gone. */
export function writeRegionFor(state: AccountState, name: string): string {
  return isWriteRegion(state, name) || isGone(state, name) ? name : (state.regions[0]?.name ?? name);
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

/** The error that makes the clients of a removed or offline region switch to another region. */
export function regionGone(name: string): DatabaseError {
  return new DatabaseError('RegionGone', `The account is not available in the region '${name}'.`);
}

/** Whether the region is removed, leaving or offline, so that its clients must switch to another. */
export function isGone(state: AccountState, name: string): boolean {
  const region = findRegion(state, name);
  return region === undefined || region.phase === 'leaving' || region.phase === 'offline';
}

/**
 * Whether the region has every acknowledged write that the consistency level guarantees. At Strong, only the
 * members of the quorum set do. Weaker levels guarantee none, so there it is always true.
 */
export function hasAllAnswered({ consistency, quorum }: AccountState, { origin }: RegionRecord): boolean {
  return consistency.level !== 'Strong' || quorum.origins.includes(origin);
}

/**
 * Sorts serving regions first, and in a multi-write account by `REGION_ROLES`; otherwise the order stays. The
 * global endpoints lead to the first running region, which so has the widest role.
 */
export function inOrder(
  regions: readonly RegionRecord[],
  { multipleWriteRegions }: Pick<AccountState, 'multipleWriteRegions'>,
): RegionRecord[] {
  const rank = ({ phase, role }: RegionRecord) =>
    phase !== undefined
      ? REGION_ROLES.length
      : multipleWriteRegions
        ? REGION_ROLES.indexOf(role ?? 'read-write')
        : 0;
  return regions.toSorted((one, other) => rank(one) - rank(other));
}
