/** Stored and replicated formats that older releases cannot read. An account enables each one once. */
import type { Directory } from './directory/directory.ts';
import type { AccountState, Feature } from './state.ts';

/** The features of this release. */
export const FEATURES: readonly Feature[] = [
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

export function hasFeature({ features }: Pick<AccountState, 'features'>, feature: Feature): boolean {
  return features?.includes(feature) === true;
}

/** The account's features that a node lacks; by default, that this release lacks. */
export function lackedFeatures(
  { features = [] }: Pick<AccountState, 'features'>,
  node: Pick<AccountState, 'features'> = { features: FEATURES },
): Feature[] {
  return features.filter((feature) => !hasFeature(node, feature));
}

/** Enables the features that the account lacks and that all `nodes` have. */
export async function enableFeatures(
  directory: Directory,
  nodes: readonly Pick<AccountState, 'features'>[] = [],
): Promise<void> {
  const features = FEATURES.filter(
    (feature) => !hasFeature(directory.state, feature) && nodes.every((node) => hasFeature(node, feature)),
  );
  if (features.length > 0) await directory.execute({ kind: 'enableFeatures', features });
}
