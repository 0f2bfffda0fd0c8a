/**
 * Finds the database that holds a shard's log, and checks that nodes agree on it.
 *
 * A *log group* is one PostgreSQL of a region with the logs of some shards. The account names each shard's
 * group, but each node maps that name to a URL by its own flags, and may have a wrong one. So a node can
 * *probe* a group for the random identity of its database, and compare that with other nodes'. A *stream* is
 * the name of one log, and its *log home* is the means to claim or follow it.
 */
import { DEFAULT_LOG_GROUP } from '../../account/index.ts';
import { ClusterError, reasonOf } from '../cluster-error.ts';
import type { Member } from '../membership/member.ts';
import type { LogHome } from './log-home.ts';

export interface LogGroups {
  /** The home of a stream in the default group. */
  readonly shardHome: (stream: string) => LogHome;
  /** The same for each further group, by name. */
  readonly logGroups?: ReadonlyMap<string, (stream: string) => LogHome>;
}

/** By group: the unique identity of its database, or why the node could not get it. */
export type GroupProbes = Readonly<
  Record<string, { readonly identity: string } | { readonly problem: string }>
>;

/** Part of the protocol between nodes: a node recognizes the coordinator's refusal by these words. */
export const MISPLACED = 'the region already has a log elsewhere';
const DISPUTED = 'no other node confirms the database';
/** Longer than a node waits for a database. */
export const PROBE_TIMEOUT_MS = 20_000;
const WITNESSES_MAX = 2;
/** A stream that stays empty. Its random identity is that of the database. */
const MARKER_STREAM = 'log-group';

/** The home of a stream in a group. If the node lacks that group, it is a log that cannot be reached. */
export function homeIn({ shardHome, logGroups }: LogGroups, group: string, stream: string): LogHome {
  const homeOf = group === DEFAULT_LOG_GROUP ? shardHome : logGroups?.get(group);
  if (homeOf !== undefined) return homeOf(stream);
  return {
    poll: () => Promise.reject(new ClusterError(`this node needs --log-group ${group}=URL`)),
    leader: () => undefined,
  };
}

/** Whether a log was refused, because the node's URL leads to another database. */
export function isMisplaced(error: unknown): boolean {
  return (
    error instanceof ClusterError && [MISPLACED, DISPUTED].some((words) => error.message.startsWith(words))
  );
}

/** Asks the database of each of the node's groups, or of `only` one. */
export async function probeGroups(groups: LogGroups, only?: string): Promise<GroupProbes> {
  const names = [DEFAULT_LOG_GROUP, ...(groups.logGroups?.keys() ?? [])];
  const probes = names
    .filter((name) => name === (only ?? name))
    .map(async (name) => {
      const home = homeIn(groups, name, MARKER_STREAM);
      try {
        return [name, { identity: (await home.identify?.()) ?? 'file' }] as const;
      } catch (error) {
        return [name, { problem: reasonOf(error) }] as const;
      } finally {
        home.close?.();
      }
    });
  return Object.fromEntries(await Promise.all(probes));
}

/**
 * Checks that another node reaches the same database for the group. Otherwise a node with a wrong URL could
 * begin a log, as of a new tenant or region, where the others would never find it. `others` are the region's
 * other live nodes.
 * @throws ClusterError if those that answer all disagree.
 */
export async function demandWitness(
  groups: LogGroups,
  group: string,
  others: readonly Member[],
  probeAt: (address: string) => Promise<GroupProbes>,
): Promise<void> {
  const witnesses = others.filter(({ logGroups }) => logGroups?.includes(group)).slice(0, WITNESSES_MAX);
  if (witnesses.length === 0) return;
  const asked = [
    probeGroups(groups, group),
    ...witnesses.map(({ address }) => probeAt(address).catch(() => undefined)),
  ];
  const [own, ...theirs] = (await Promise.all(asked)).map((probes) => {
    const probe = probes?.[group];
    return probe && 'identity' in probe ? probe.identity : undefined;
  });
  if (own === undefined) throw new ClusterError(`the log group '${group}' does not answer`);
  if (!theirs.includes(own) && theirs.some((identity) => identity !== undefined))
    throw new ClusterError(`${DISPUTED} of the log group '${group}'; give all nodes the same --log-group`);
}
