/**
 * The rules for changing a region's role. A change has two steps, and the coordinator waits between them: for
 * the other regions to replicate the writes of a region that stops writing, or to learn of one that begins.
 */
import { DatabaseError } from '../../errors/index.ts';
import type { AccountState, RegionRecord, RegionRole } from '../state.ts';
import { findRegion, inOrder, roleOf, servingRegions, withRole } from '../topology/region-roles.ts';
import { type Decision, step } from './decision.ts';

export type RoleCommand =
  /** A region that loses its write role refuses writes from now on. One that gains it does not write yet. */
  | { readonly kind: 'beginRoleChange'; readonly region: string; readonly role: RegionRole }
  | { readonly kind: 'completeRoleChange'; readonly region: string }
  | { readonly kind: 'cancelRoleChange'; readonly region: string };

export function decideRole(state: AccountState, command: RoleCommand): Decision<undefined> {
  const record = findRegion(state, command.region);
  if (record === undefined)
    throw new DatabaseError('NotFound', `The account has no region '${command.region}'.`);
  const changed = changedRecord(state, record, command);
  const regions = inOrder(
    state.regions.map((one) => (one === record ? changed : one)),
    state,
  );
  // The epoch rises when the hub changes.
  const epoch = state.epoch + (regions[0]?.name === state.regions[0]?.name ? 0 : 1);
  return { change: { ...step(state), fields: { regions, epoch } }, result: undefined };
}

function changedRecord(state: AccountState, record: RegionRecord, command: RoleCommand): RegionRecord {
  const { nextRole, ...settled } = record;
  if (command.kind === 'cancelRoleChange') return settled;
  const role = command.kind === 'beginRoleChange' ? command.role : nextRole;
  if (role === undefined) throw new DatabaseError('Conflict', 'No change of role is in progress.');
  checkRole(state, record, role);
  return command.kind === 'beginRoleChange' ? { ...settled, nextRole: role } : withRole(settled, role);
}

function checkRole(state: AccountState, record: RegionRecord, role: RegionRole): void {
  const { name, phase } = record;
  if (phase !== undefined) throw new DatabaseError('Conflict', `The region '${name}' is ${phase}.`);
  if (state.handover !== null)
    throw new DatabaseError('Conflict', 'A failover is in progress; try again when it ends.');
  const others = servingRegions(state).filter((one) => one !== record);
  if (role !== 'read-write' && others.every((one) => roleOf(state, one) === role)) {
    const needed = role === 'read' ? 'write' : 'read';
    throw new DatabaseError(
      'BadRequest',
      `'${name}' is the last ${needed} region; give another region that role first.`,
    );
  }
  if (role !== 'read' && !state.multipleWriteRegions && record !== state.regions[0])
    throw new DatabaseError('BadRequest', 'The account has a single write region.');
}
