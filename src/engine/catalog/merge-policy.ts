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
