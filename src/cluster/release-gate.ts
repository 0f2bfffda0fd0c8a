/** Keeps a node out of a cluster whose account has features that the node's release lacks. */
import { type AccountState, lackedFeatures, loggedAccount } from '../account/index.ts';
import type { Log } from '../log/index.ts';
import { ClusterError } from './cluster-error.ts';

/** Part of the protocol between nodes: a node recognizes the refusal by these words. */
const TOO_OLD = "this node's release is too old for the cluster's data";

/** Judges `node`, or else this release. @throws ClusterError */
export function demandFeatures(
  account: AccountState | undefined,
  node?: Pick<AccountState, 'features'>,
): void {
  const lacked = lackedFeatures(account ?? {}, node);
  if (lacked.length > 0) throw new ClusterError(`${TOO_OLD}; upgrade it. It lacks ${lacked.join(', ')}`);
}

/** Whether the error says that this node must not run, here or as another node's refusal. */
export function isTooOld(error: unknown): boolean {
  return error instanceof ClusterError && error.message.startsWith(TOO_OLD);
}

/** The account in a log, checked before anything else of that log is read. @throws as `demandFeatures`. */
export async function readableAccount(log: Log): Promise<AccountState | undefined> {
  const account = await loggedAccount(log);
  demandFeatures(account);
  return account;
}
