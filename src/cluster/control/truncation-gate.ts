/**
 * A leader that has not heard of a truncation would serve the old rows, and accept writes that are dropped
 * later. So, as in Cassandra, a truncation succeeds only if all replicas take part.
 */
import {
  type AccountState,
  type Command,
  type ContainerRecord,
  servingRegions,
  shardState,
  shardsOf,
} from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Runtime, waitUntil } from '../../runtime/index.ts';
import type { LiveMembers } from '../members.ts';
import type { Member } from '../membership/member.ts';
import type { Peers } from '../peers.ts';

/** Shorter than the time for which a node waits for the directory's reply. */
const CONFIRMATION_MS = 3_000;
const POLL_MS = 10;

interface Replica {
  readonly region: string;
  readonly leader: Member | undefined;
}

interface Nodes {
  readonly runtime: Runtime;
  readonly members: LiveMembers;
  readonly peers: Peers;
}

function replicasOf(state: AccountState, members: LiveMembers, container?: ContainerRecord): Replica[] {
  return (container === undefined ? [] : shardsOf(container)).flatMap((shard) =>
    servingRegions(shardState(state, shard)).map(({ name, origin }) => ({
      region: name,
      leader: members.leaderOf(origin, shard),
    })),
  );
}

/** @throws DatabaseError `ServiceUnavailable` for a truncation if a replica lacks a leader. */
export function admitTruncation(state: AccountState, members: LiveMembers, command: Command): void {
  if (command.kind !== 'truncateContainer') return;
  const missing = replicasOf(state, members, state.containers[command.rid]).find(
    ({ leader }) => leader === undefined,
  );
  if (missing === undefined) return;
  throw new DatabaseError(
    'ServiceUnavailable',
    `A truncation needs every region, and '${missing.region}' cannot be reached. Retry, or take it offline.`,
  );
}

/**
 * Resolves when every leader of the truncated container has applied `state`.
 * @throws DatabaseError `RequestTimeout` if one does not confirm that in time.
 */
export function confirmTruncation(
  nodes: Nodes,
  state: AccountState,
  container: ContainerRecord | undefined,
): Promise<void> {
  return confirm(nodes, state, () => replicasOf(state, nodes.members, container).map(({ leader }) => leader));
}

/** As `confirmTruncation`, for the processes of one server. One that is down starts with the new state. */
export function confirmOnMachine(nodes: Nodes, state: AccountState): Promise<void> {
  return confirm(nodes, state, () => nodes.members.live());
}

async function confirm(
  { runtime, peers }: Nodes,
  state: AccountState,
  leaders: () => readonly (Member | undefined)[],
): Promise<void> {
  const hasApplied = async (leader: Member | undefined) =>
    leader !== undefined &&
    peers.call(leader.address, 'hasRevision', state.revision, CONFIRMATION_MS).catch(() => false);
  const isConfirmed = async () => (await Promise.all(leaders().map(hasApplied))).every(Boolean);
  const times = { pollMs: POLL_MS, timeoutMs: CONFIRMATION_MS, skipsLateCheck: true };
  if (await waitUntil(runtime, isConfirmed, times)) return;
  throw new DatabaseError(
    'RequestTimeout',
    'The truncation is decided, but not every region has confirmed it.',
  );
}
