/** A shard sees the account as if it had only that shard's containers, write region and quorum set. */

import type { Fence } from '../../merge/index.ts';
import { fencesWithin } from '../commands/fencing.ts';
import { familyOf, rangesOf } from '../ranges.ts';
import type { AccountState, ContainerRecord, PartitionRecord, ShardLog, ShardRecord } from '../state.ts';
import { inOrder } from '../topology/region-roles.ts';

export const SHARDS_MAX = 4_096;

export function shardCountOf({ shards }: AccountState): number {
  return shards?.length ?? 1;
}

/** How many shards the account has once a removal in progress has ended. */
export function shardGoalOf(state: AccountState): number {
  return state.shardGoal ?? shardCountOf(state);
}

/** Whether the shard is being removed, or is gone. */
export function isShardDraining(state: AccountState, shard: number): boolean {
  return shard >= shardGoalOf(state);
}

/** The log of one of the account's shards. */
export function shardLogOf({ shards }: AccountState, shard: number): ShardLog {
  const { logGroup, addedAt } = shards?.[shard] ?? {};
  return { shard, ...(logGroup && { logGroup }), ...(addedAt && { addedAt }) };
}

/** False once the shard has been removed, even if a later one has its number. */
export function hasShard(state: AccountState, { shard, addedAt }: ShardLog): boolean {
  return shard < shardCountOf(state) && state.shards?.[shard]?.addedAt === addedAt;
}

/** 0, 1, … for the account's shards. */
export function shardNumbers({ shards }: AccountState): number[] {
  return shards === undefined ? [0] : [...shards.keys()];
}

/** The shard that holds a partition, in every region. */
export function shardOf({ shards, placements }: ContainerRecord, { id, parents }: PartitionRecord): number {
  const moved = placements?.[id] ?? placements?.[parents.findLast((parent) => parent in placements) ?? id];
  return moved?.shard ?? shards?.[Number(parents[0] ?? id)] ?? 0;
}

/** The shards that hold a part of the container, in key order. */
export function shardsOf(container: ContainerRecord): number[] {
  const { shards = [0], placements, partitions } = container;
  return [...new Set(placements ? partitions.map((partition) => shardOf(container, partition)) : shards)];
}

/** Whether the shard with this view of the account holds the partition. */
export function isInShard(
  { shard = 0 }: AccountState,
  container: ContainerRecord,
  partition: PartitionRecord,
): boolean {
  return shardOf(container, partition) === shard;
}

/** The account as one shard sees it. Giving its `containers` saves a pass over those of the account. */
export function shardState(
  state: AccountState,
  shard: number,
  containers?: AccountState['containers'],
): AccountState {
  const { shards, ...account } = state;
  const record = shards?.[shard];
  if (shards === undefined || record === undefined) return state;
  const { writer, phases, ...own } = record;
  const regions = state.regions.map((region) => {
    const phase = region.phase ?? phases[region.origin];
    return phase === undefined ? region : { ...region, phase };
  });
  regions.sort((a, b) => Number(b.name === writer) - Number(a.name === writer));
  return {
    ...account,
    ...own,
    shard,
    shardCount: shards.length,
    regions: inOrder(regions, state),
    containers: containers ?? containersIn(state.containers, shard),
  };
}

/** The key, in `containersByShard`, of the containers that every shard sees. */
const EVERY_SHARD = -1;
/**
 * A cache of each shard's containers, with their order of creation. The coordinator needs the views of all
 * shards.
 */
const containersByShard = new WeakMap<object, Map<number, [number, ContainerRecord][]>>();

function shardsSeeing(container: ContainerRecord): number[] {
  // A request may be routed by an older placement, and must be redirected rather than get a 404.
  return container.placements === undefined ? shardsOf(container) : [EVERY_SHARD];
}

/** Whether the shard's view of the account has the container. */
export function isSeenBy(shard: number, container: ContainerRecord): boolean {
  return shardsSeeing(container).some((key) => key === shard || key === EVERY_SHARD);
}

function containersIn(containers: AccountState['containers'], shard: number): AccountState['containers'] {
  let byShard = containersByShard.get(containers);
  if (byShard === undefined) {
    byShard = new Map();
    for (const [place, container] of Object.values(containers).entries()) {
      for (const key of shardsSeeing(container)) {
        const list = byShard.get(key) ?? [];
        byShard.set(key, list);
        list.push([place, container]);
      }
    }
    containersByShard.set(containers, byShard);
  }
  const seen = [...(byShard.get(shard) ?? []), ...(byShard.get(EVERY_SHARD) ?? [])].sort(([a], [b]) => a - b);
  return Object.fromEntries(seen.map(([, container]) => [container.rid, container]));
}

/** The inverse of `shardState`: how `seen` differs from the account's `regions`. */
export function shardRecord(seen: AccountState, regions: AccountState['regions']): ShardRecord {
  const { quorum, fencing, handover, logGroup, addedAt } = seen;
  const writer = seen.regions[0]?.name;
  const serving = regions.filter(({ phase }) => phase === undefined).map(({ name }) => name);
  const absent = seen.regions.filter(({ name, phase }) => phase !== undefined && serving.includes(name));
  const phases = Object.fromEntries(absent.map(({ origin, phase }) => [origin, phase]));
  return {
    quorum,
    fencing,
    handover,
    phases,
    ...(writer !== regions[0]?.name && { writer }),
    ...(logGroup && { logGroup }),
    ...(addedAt && { addedAt }),
  };
}

/**
 * The region whose copy of a shard serves the clients of `region`. That is the shard's own write region for
 * clients of the account's write region, and where the local copy is offline.
 */
export function regionServing(state: AccountState, shard: number, region: string): string {
  const first = state.regions[0]?.name ?? region;
  const { writer = first, phases } = state.shards?.[shard] ?? {};
  const origin = state.regions.find(({ name }) => name === region)?.origin ?? 0;
  const isWriteRegion = region === first && !state.multipleWriteRegions;
  return isWriteRegion || phases?.[origin] !== undefined ? writer : region;
}

/** How many ranges of these containers each shard has. */
export function rangeCounts(state: AccountState, containers: readonly ContainerRecord[]): number[] {
  const counts = shardNumbers(state).map(() => 0);
  for (const container of containers) {
    for (const { partitions } of rangesOf(container)) {
      const shard = shardOf(container, partitions[0]);
      counts[shard] = (counts[shard] ?? 0) + 1;
    }
  }
  return counts;
}

/** A container's fences by family, each taken from the shard that holds its range. */
export function fencesOfPartitions(state: AccountState, container: ContainerRecord): Record<number, Fence[]> {
  const fences: Record<number, Fence[]> = {};
  for (const partition of container.partitions) {
    const family = familyOf(partition);
    const known = state.shards?.[shardOf(container, partition)]?.fencing.fences[family];
    if (known !== undefined)
      fences[family] = [...(fences[family] ?? []), ...fencesWithin(known, partition.range)];
  }
  return fences;
}

/** The same account with all containers in one shard. */
export function withoutShards(state: AccountState): AccountState {
  const { shardGoal: _goal, retiredShards: _retired, ...rest } = state;
  const { shards, move: _move, moves: _moves, keepers: _keepers, ...account } = rest;
  if (shards === undefined) return state;
  const containers = Object.values(state.containers).map(
    ({ shards: _shards, placements: _placements, ...record }) => [record.rid, record],
  );
  const all = shards.map(({ fencing }) => fencing);
  const fencing = {
    isDue: all.some(({ isDue }) => isDue),
    generation: Math.max(...all.map(({ generation }) => generation)),
    origins: [...new Set(all.flatMap(({ origins }) => origins))],
    fences: Object.assign(
      {},
      ...Object.values(state.containers).map((container) => fencesOfPartitions(state, container)),
    ),
  };
  const origins = new Set([
    ...state.regions.slice(0, 1).map(({ origin }) => origin),
    ...state.quorum.origins,
  ]);
  const quorum = { ...state.quorum, origins: [...origins] };
  const databases = Object.fromEntries(
    Object.values(state.databases).map(({ shard: _shard, ...record }) => [record.rid, record]),
  );
  return { ...account, fencing, quorum, databases, containers: Object.fromEntries(containers) };
}
