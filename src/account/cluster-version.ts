/**
 * The cluster version is one number for all that nodes store and send (decision 155). An account's version
 * rises once every node announces a higher one, and from then on keeps older nodes out. So code writes a new
 * format only if `clusterVersionOf(account)` has reached the version that introduced it.
 */
import { DatabaseError } from '../errors/index.ts';
import type { AccountState } from './state.ts';

/** This release's version, and the minor number of the package. */
export const CLUSTER_VERSION = 4;
/** The oldest version of a node that this release runs beside, and of an account that it serves. */
export const CLUSTER_VERSION_MIN = 3;

/** An account, or a node's record. */
export type Versioned = Pick<AccountState, 'features'>;

const PREFIX = 'version';

/** The stored and announced form of a version. */
export function namesOfVersion(version: number): readonly string[] {
  return [`${PREFIX}${version}`];
}

/** The version of an account, or of a node's release. Without a name `versionN`, it counts as 1. */
export function clusterVersionOf({ features = [] }: Versioned): number {
  const latest = features.findLast((name) => name.startsWith(PREFIX));
  return latest === undefined ? 1 : Number(latest.slice(PREFIX.length));
}

/** For a setting that an older node would ignore. @throws DatabaseError `Conflict` */
export function demandClusterVersion(account: Versioned, version: number, setting: string): void {
  if (clusterVersionOf(account) < version)
    throw new DatabaseError('Conflict', `Set ${setting} once all nodes of the cluster are upgraded.`);
}
