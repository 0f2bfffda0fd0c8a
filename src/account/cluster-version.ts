/**
 * The cluster version is one number for all that nodes store and send (decision 155). An account's version
 * rises once every node announces a higher one, and from then on keeps older nodes out. So code writes a new
 * format only if `clusterVersionOf(account)` has reached the version that introduced it.
 *
 * Accounts and nodes carry their version as a list of names, because a node of version 1 refuses an account
 * that has a name which it does not know.
 */
import { assert } from '../base/index.ts';
import type { AccountState } from './state.ts';

/** This release's version, and the minor number of the package. */
export const CLUSTER_VERSION = 3;
/** The oldest version of a node that this release runs beside, and of an account that it serves. */
export const CLUSTER_VERSION_MIN = 2;

/** An account, or a node's record. */
export type Versioned = Pick<AccountState, 'features'>;

/** Version 0 lacks some of these. Each later version N adds the name `versionN`. */
const NAMES_OF_VERSION_1 = [
  'retryRecords',
  'sessionRouting',
  'mongoCatalog',
  'mergingUpserts',
  'divisibleUpserts',
  'attemptFences',
  'logLimit',
  'exactPatches',
  'exactIntegers',
  'largeItems',
  'cqlSchemas',
  'jointCommits',
  'jointSnapshots',
  'sortedIndexes',
  'elementEdits',
  'controlPlane',
  'releaseGate',
  'tenants',
  'shardGrowth',
  'objectRows',
  'logGroups',
  'hiddenCollections',
  'mergedMoves',
  'spanningCollections',
  'shardBudgets',
  'registrars',
  'reservations',
  'wideFeeds',
];
const PREFIX = 'version';

/** The stored and announced form of a version. */
export function namesOfVersion(version: number): readonly string[] {
  assert(version >= 1, 'version 0 has no one list of names');
  const later = Array.from({ length: version - 1 }, (_, index) => `${PREFIX}${index + 2}`);
  return [...NAMES_OF_VERSION_1, ...later];
}

/** Every update asks for its account's version. */
const versions = new WeakMap<readonly string[], number>();

/** The version of an account, or of a node's release. */
export function clusterVersionOf({ features = [] }: Versioned): number {
  const known = versions.get(features);
  if (known !== undefined) return known;
  const version = versionOfNames(features);
  versions.set(features, version);
  return version;
}

function versionOfNames(features: readonly string[]): number {
  const latest = features.findLast((name) => name.startsWith(PREFIX));
  if (latest !== undefined) return Number(latest.slice(PREFIX.length));
  return NAMES_OF_VERSION_1.every((name) => features.includes(name)) ? 1 : 0;
}
