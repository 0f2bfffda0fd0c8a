/** What the account's state means for one region. */
import {
  type AccountState,
  sealingMove,
  servingRegions,
  takesWrites,
  topologyEdges,
} from '../account/index.ts';
import { assert } from '../base/index.ts';
import type { Origin } from '../causality/index.ts';
import type { Peer } from '../engine/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { LevelDemand, Replication } from '../replication/index.ts';

/** Long enough for a round trip round the globe. */
const BOUND_RETRY_MS = 250;

/** Those that this region replicates with directly. */
export function neighboursOf(state: AccountState, region: string): ReadonlySet<string> {
  const names = new Set<string>();
  for (const [one, other] of topologyEdges(state)) {
    if (one === region) names.add(other);
    if (other === region) names.add(one);
  }
  return names;
}

/** What the account demands of each region for its consistency level. */
export function levelDemand(state: AccountState): LevelDemand {
  const { level, stalenessOperations, stalenessSeconds } = state.consistency;
  const members = servingRegions(state).map(({ origin }) => origin);
  // A region counts from the beginning of its promotion to the end of its demotion.
  const mayWrite = state.regions.filter(
    ({ role, nextRole = 'read' }) => role !== 'read' || nextRole !== 'read',
  );
  // An interrupted region may have writes that nobody else has: until it is gone, reads need its lease.
  const writers = mayWrite.filter(({ phase, isInterrupted }) => phase === undefined || isInterrupted);
  return {
    kind: level === 'Strong' ? 'strong' : level === 'BoundedStaleness' ? 'bounded' : 'none',
    operationsMax: stalenessOperations,
    lagMsMax: stalenessSeconds * 1000,
    members,
    everybody: state.regions.map(({ origin }) => origin),
    offline: state.regions.filter(({ phase }) => phase === 'offline').map(({ origin }) => origin),
    retired: state.retiredOrigins,
    writers: state.multipleWriteRegions ? writers.map(({ origin }) => origin) : members.slice(0, 1),
    // An offline region that is cut off may not know it, and a joining one will write without further notice.
    sharers: state.multipleWriteRegions ? mayWrite.map(({ origin }) => origin) : [],
    quorum: state.quorum,
    isFenceDue: state.fencing.isDue,
  };
}

/**
 * Whether it is on the region to take away items whose time is up, or whose unique values are lost, when
 * `origin` wrote them last: on their home, and where that cannot or must not write, on the first region.
 */
export function endsItemsOf(state: AccountState, region: string, origin: Origin): boolean {
  if (!takesWrites(state, region) || sealingMove(state) !== undefined) return false;
  const home = state.regions.find((candidate) => candidate.origin === origin)?.name;
  const isHomeFit = home !== undefined && takesWrites(state, home);
  return region === (isHomeFit ? home : state.regions[0]?.name);
}

/** Under which the region writes now. */
export function originOf(state: AccountState, region: string): Origin {
  const record = state.regions.find((candidate) => candidate.name === region);
  assert(record !== undefined, 'a region is opened only while it is a member');
  return record.origin;
}

/** The regions to replicate with. One without an address is unreachable, so others relay its writes. */
export function membersOf(
  { regions }: AccountState,
  addressesOf: (region: string) => { readonly replication: string } | undefined,
): { region: string; origin: Origin; address: string }[] {
  return regions.map(({ name, origin }) => ({
    region: name,
    origin,
    address: addressesOf(name)?.replication ?? '',
  }));
}

/** The refusal of a write that would put a region further behind than BoundedStaleness allows. */
export function boundReached(
  { regions }: AccountState,
  backlog: { readonly origin: Origin; readonly operations: number; readonly ms: number },
): DatabaseError {
  const slowest = regions.find(({ origin }) => origin === backlog.origin)?.name;
  const lag = Number.isFinite(backlog.ms) ? `${Math.round(backlog.ms)} ms` : 'an unknown time';
  return new DatabaseError(
    'StalenessBoundReached',
    `The region '${slowest}' lacks ${backlog.operations} operations of this partition, and lags by ` +
      `${lag}: more would break the account's staleness bound.`,
    { retryAfterMs: BOUND_RETRY_MS },
  );
}

/** The other regions, with what they have reported of a partition. */
export function peersOf(
  { regions }: AccountState,
  self: Origin,
  replication: Replication | undefined,
  partition: number,
): ReadonlyMap<Origin, Peer> {
  const reports = replication?.reports(partition);
  const peers = new Map<Origin, Peer>();
  for (const { name, origin } of regions) {
    const isConnected = replication?.isConnected(name) === true;
    if (origin !== self) peers.set(origin, { reported: reports?.get(origin), isConnected });
  }
  return peers;
}
