import {
  type AccountState,
  type ContainerRecord,
  clusterVersionOf,
  mergesAll,
  roleOf,
} from '../../account/index.ts';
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

/** The cluster version from which every region can decide the conditions of all APIs. */
const CONDITIONS_VERSION = 4;

/** A cache of the last answer, because every write asks. */
let last: { readonly account: AccountState; readonly hasRivals: boolean } | undefined;

/** Whether several regions have a write role. One that is offline counts, since it may not know that. */
export function hasRivalWriters(account: AccountState): boolean {
  if (!account.multipleWriteRegions) return false;
  if (last?.account !== account)
    last = {
      account,
      hasRivals: account.regions.filter((one) => roleOf(account, one) !== 'read').length > 1,
    };
  return last.hasRivals;
}

/**
 * Whether one region decides the container's writes that have a condition (decision 198). Each API marks
 * those `isSerial`. `record` is undefined for a container that a write is going to create.
 */
export function decidesConditions(account: AccountState, record: ContainerRecord | undefined): boolean {
  if (!hasRivalWriters(account) || clusterVersionOf(account) < CONDITIONS_VERSION) return false;
  return record === undefined || (hasDefaultPolicy(record.definition) && !mergesAll(account, record));
}
