/** Keeps a node from running with an account, or beside nodes, of an incompatible cluster version. */
import {
  type AccountState,
  CLUSTER_VERSION,
  CLUSTER_VERSION_MIN,
  clusterVersionOf,
  loggedAccount,
  type Versioned,
} from '../account/index.ts';
import type { Log } from '../log/index.ts';
import { ClusterError } from './cluster-error.ts';
import type { Member } from './membership/member.ts';

/** Part of the protocol between nodes: a node recognizes the refusal by these words. */
const TOO_OLD = "this node's release is too old for the cluster's data";

const REMEDY =
  'this node waits. Upgrade the cluster to the previous release first, or stop all nodes and start them ' +
  'with this release';

/** Whether a node or an account is older than this release can work with. */
export function isOutdated(subject: Versioned): boolean {
  return clusterVersionOf(subject) < CLUSTER_VERSION_MIN;
}

/** Whether a node of this version can read the account. */
export function canRead(account: AccountState | undefined, version: number): boolean {
  return version >= clusterVersionOf(account ?? {});
}

/**
 * Checks that a node of this version, by default this node, can read the account.
 * @throws ClusterError
 */
export function demandVersion(account: AccountState | undefined, version = CLUSTER_VERSION): void {
  if (canRead(account, version)) return;
  const needed = clusterVersionOf(account ?? {});
  throw new ClusterError(`${TOO_OLD}; upgrade it. It has cluster version ${version}, and needs ${needed}`);
}

/** @throws ClusterError that names the outdated ones among `nodes`. */
export function refuseOutdated(nodes: readonly Member[]): void {
  const addresses = nodes.filter(isOutdated).map(({ address }) => address);
  if (addresses.length > 0)
    throw new ClusterError(`an older release runs on ${addresses.sort().join(', ')}, so ${REMEDY}`);
}

/** Whether the error says that this node must not run, here or as another node's refusal. */
export function isTooOld(error: unknown): boolean {
  return error instanceof ClusterError && error.message.startsWith(TOO_OLD);
}

/** The account in a log, checked before anything else of that log is read. @throws as `demandVersion`. */
export async function readableAccount(log: Log): Promise<AccountState | undefined> {
  const account = await loggedAccount(log);
  demandVersion(account);
  return account;
}
