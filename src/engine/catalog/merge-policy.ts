import type { AccountState } from '../../account/index.ts';
import type { ContainerDefinition } from '../../resource/index.ts';

/**
 * Whether the latest write wins and losers are discarded, which is the default conflict resolution policy.
 */
export function hasDefaultPolicy({ conflictResolutionPolicy: policy }: ContainerDefinition): boolean {
  const ranksByTime = policy.conflictResolutionPath === '' || policy.conflictResolutionPath === '/_ts';
  return policy.mode !== 'Custom' && policy.loserRetentionSeconds === undefined && ranksByTime;
}

/**
 * Whether regions merge concurrent updates of an item by running their operators again in one agreed order
 * (decision 054). Otherwise they merge the resulting edits, path by path.
 */
export function replaysUpdates(account: AccountState, definition: ContainerDefinition): boolean {
  const hasRivals = account.multipleWriteRegions && account.regions.length > 1;
  return hasRivals && hasDefaultPolicy(definition) && definition.model?.mergeRule !== 'cells';
}

/**
 * Whether writes record what it takes to correct a race for a unique value, or a retry in another region
 * (decisions 063 and 132). After a forced failover, an account with one write region has both too.
 */
export function correctsRaces(account: AccountState, definition: ContainerDefinition): boolean {
  const isAutomatic = definition.conflictResolutionPolicy.mode !== 'Custom';
  return account.regions.length > 1 && isAutomatic;
}
