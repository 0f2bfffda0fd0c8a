/** Derives from the account state what one region needs: its peers, its origin and its duties. */
import {
  type AccountState,
  sealingMove,
  servingRegions,
  takesWrites,
  topologyEdges,
} from '../account/index.ts';
import { assert } from '../base/index.ts';
import type { Origin } from '../causality/index.ts';
import { isHomeOf, type Peer } from '../engine/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { LevelDemand, Replication } from '../replication/index.ts';

/** The retry delay after `StalenessBoundReached`: long enough for a round trip around the globe. */
const BOUND_RETRY_MS = 250;

/** The regions that this region replicates with directly. */
export function neighboursOf(state: AccountState, region: string): ReadonlySet<string> {
  const names = new Set<string>();
  for (const [one, other] of topologyEdges(state)) {
    if (one === region) names.add(other);
    if (other === region) names.add(one);
  }
  return names;
}

/** The account's consistency level and membership, in the form that replication enforces. */
export function levelDemand(state: AccountState): LevelDemand {
  const { level, stalenessOperations, stalenessSeconds } = state.consistency;
  const members = servingRegions(state).map(({ origin }) => origin);
  // A region counts as a writer from the beginning of its promotion to the end of its demotion.
  const mayWrite = state.regions.filter(
    ({ role, nextRole = 'read' }) => role !== 'read' || nextRole !== 'read',
  );
  // An interrupted region may have writes that no other region has, so reads need its lease until it is gone.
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
    // An unreachable offline region may not know that it is offline, and a joining one will start writing
    // unannounced.
    sharers: state.multipleWriteRegions ? mayWrite.map(({ origin }) => origin) : [],
    quorum: state.quorum,
    isFenceDue: state.fencing.isDue,
  };
}

/**
 * Whether `region` must delete the items last written by `origin` that have expired or lost a unique key.
 * That is the job of the origin's region, or of the first region if the origin's cannot or may not write.
 * In a partition with a home, it is the home's.
 */
export function endsItemsOf(state: AccountState, region: string, origin: Origin, partition: number): boolean {
  if (!takesWrites(state, region) || sealingMove(state) !== undefined) return false;
  const writer = state.regions.find((candidate) => candidate.origin === origin)?.name;
  const isFit = writer !== undefined && takesWrites(state, writer);
  return isHomeOf(state, region, partition) ?? region === (isFit ? writer : state.regions[0]?.name);
}

/** The origin that the region now stamps on its writes. */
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
