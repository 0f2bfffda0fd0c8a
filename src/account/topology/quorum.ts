/**
 * At Strong consistency, a write is acknowledged once every region of the *quorum set* holds it durably. The
 * set can shrink, so that a slow or lost region does not stop writes. Regions are named by their *origins*
 * (replica ids), and the set's `epoch` counts its changes.
 */
import type { Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { AccountState } from '../state.ts';
import { servingRegions } from './region-roles.ts';

/** A majority: the fewest of `regionCount` regions that must hold a Strong write. */
function quorumMin(regionCount: number): number {
  return Math.floor(regionCount / 2) + 1;
}

/**
 * The quorum set with the members `origins`. It must be a majority of the serving regions, so that any two
 * sets share a region and a new set knows what the old one made durable.
 * @throws DatabaseError `Conflict` unless the current set has `expectedEpoch`, `BadRequest` if the new one
 * lacks the write region or a majority.
 */
export function replaceQuorum(
  state: AccountState,
  expectedEpoch: number,
  origins: readonly Origin[],
): AccountState['quorum'] {
  if (state.quorum.epoch !== expectedEpoch) {
    throw new DatabaseError(
      'Conflict',
      `The quorum set has changed; its epoch is now ${state.quorum.epoch}.`,
    );
  }
  const members = servingRegions(state).map((region) => region.origin);
  const kept = members.filter((origin) => origins.includes(origin));
  const writer = members[0];
  if (kept.length !== origins.length || writer === undefined || !kept.includes(writer)) {
    throw new DatabaseError('BadRequest', 'A quorum set consists of the write region and other regions.');
  }
  if (kept.length < quorumMin(members.length)) {
    throw new DatabaseError(
      'BadRequest',
      `A quorum set of ${members.length} regions has at least ${quorumMin(members.length)} members.`,
    );
  }
  return { epoch: expectedEpoch + 1, origins: kept };
}

/** The quorum set of all serving regions. */
export function wholeQuorum(regions: AccountState['regions'], epoch: number): AccountState['quorum'] {
  return { epoch, origins: servingRegions({ regions }).map((region) => region.origin) };
}

/**
 * Whether `origins` together hold every committed write of the write region: they include another member of
 * the quorum set of each shard that it writes to.
 */
export function holdAllCommits(state: AccountState, origins: readonly Origin[]): boolean {
  const others = origins.filter((origin) => origin !== state.regions[0]?.origin);
  const shards = state.shards?.filter(({ writer }) => writer === undefined) ?? [state];
  return shards.every(({ quorum }) => others.some((origin) => quorum.origins.includes(origin)));
}
