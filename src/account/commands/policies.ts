/** Commands that change the policies of an account: access, geo-fences, throughput, history, writes. */

import { DatabaseError } from '../../errors/index.ts';
import { demandClusterVersion } from '../cluster-version.ts';
import { checkConsistencyPolicy } from '../consistency-policy.ts';
import type { AccountChange } from '../directory/account-change.ts';
import type { GeoFence } from '../security/geo-fence.ts';
import { type MongoAccess, mongoAccessOf } from '../security/mongo-access.ts';
import { type Security, securityOf } from '../security/security.ts';
import type { AccountState } from '../state.ts';
import { roleOf, withRole } from '../topology/region-roles.ts';
import { changeHistory } from './account-history.ts';
import { type Decision, step } from './decision.ts';

export type PolicyCommand =
  /** Replaces the given settings; of `keys`, only the given kinds. */
  | { readonly kind: 'changeSecurity'; readonly security: Partial<Security> }
  /** Existing regions stay, whatever the new fences allow. */
  | { readonly kind: 'changeGeoFences'; readonly geoFences: readonly GeoFence[] }
  | { readonly kind: 'changeThroughputLimit'; readonly limit: number }
  | { readonly kind: 'changeHistory'; readonly minutes: number }
  | { readonly kind: 'changePerPartitionFailover'; readonly isOn: boolean }
  /** Pauses writes by a handover from the first region to itself. `cancelHandover` resumes them. */
  | { readonly kind: 'beginWriteModeChange'; readonly isMultiple: boolean }
  /** Every region gets the role that the new mode implies, unless the command `keepsRoles`. */
  | { readonly kind: 'changeWriteMode'; readonly isMultiple: boolean; readonly keepsRoles?: boolean };

export function decidePolicy(state: AccountState, command: PolicyCommand): Decision<undefined> {
  if (command.kind === 'changeHistory') return changeHistory(state, command.minutes);
  return { change: { ...step(state), fields: fieldsOf(state, command) }, result: undefined };
}

function checkMongoAccess(state: AccountState, { version }: MongoAccess): void {
  if (version !== mongoAccessOf(state).version + 1)
    throw new DatabaseError('PreconditionFailed', 'Another request has changed the MongoDB users or roles.');
}

function fieldsOf(
  state: AccountState,
  command: Exclude<PolicyCommand, { kind: 'changeHistory' }>,
): NonNullable<AccountChange['fields']> {
  if (command.kind === 'changeGeoFences') return { geoFences: command.geoFences };
  if (command.kind === 'changeThroughputLimit') return { totalThroughputLimit: command.limit };
  if (command.kind === 'changePerPartitionFailover') {
    demandClusterVersion(state, 4, 'per-partition failover');
    return { perPartitionFailover: command.isOn };
  }
  if (command.kind === 'changeSecurity') {
    const old = securityOf(state);
    if (command.security.mongo) checkMongoAccess(state, command.security.mongo);
    return { security: { ...old, ...command.security, keys: { ...old.keys, ...command.security.keys } } };
  }
  const { consistency, regions, handover, fencing } = state;
  const multipleWriteRegions = command.isMultiple;
  checkConsistencyPolicy(consistency, { regionCount: regions.length, multipleWriteRegions, isUnsafe: true });
  const fenced = regions.filter(({ origin }) => fencing.origins.includes(origin)).map(({ name }) => name);
  if (multipleWriteRegions && fenced.length > 0) {
    throw new DatabaseError(
      'Conflict',
      `A forced failover at Strong has fenced ${fenced.join(', ')}. Fail over to each of them once first.`,
    );
  }
  const isBeginning = command.kind === 'beginWriteModeChange';
  if (regions.some(({ phase }) => phase !== undefined) || isBeginning !== (handover === null))
    throw new DatabaseError('Conflict', 'To change the write mode, every region must be online.');
  const first = regions[0]?.name ?? '';
  if (isBeginning) return { handover: { from: first, to: first } };
  return {
    multipleWriteRegions,
    regions: regions.map((one) => withRole(one, command.keepsRoles ? roleOf(state, one) : 'read-write')),
  };
}
