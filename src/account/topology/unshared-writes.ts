/** Which regions may hold acknowledged writes of a container that no other region has. */
import { shardState, shardsOf } from '../shards/shard-state.ts';
import type { AccountState, ContainerRecord, RegionRecord } from '../state.ts';
import { roleOf } from './region-roles.ts';
import { lastWriterOf } from './writer-terms.ts';

/** A region is listed for each of the container's shards, with the phase that it has there. */
export function regionsWithOwnWrites(account: AccountState, container: ContainerRecord): RegionRecord[] {
  if (account.consistency.level === 'Strong') return [];
  return shardsOf(container).flatMap((shard) => {
    const state = shardState(account, shard);
    return state.regions.filter((region) => roleOf(state, region) !== 'read' || mayBeDeposed(state, region));
  });
}

/** A planned change drains a write region before it becomes a read region, and a forced failover does not. */
function mayBeDeposed(state: AccountState, { origin, phase }: RegionRecord): boolean {
  if (state.failovers?.some((report) => report.origin === origin)) return true;
  // The report follows the failover after a moment.
  return (
    phase !== undefined && !state.multipleWriteRegions && lastWriterOf(state) !== state.regions[0]?.origin
  );
}
