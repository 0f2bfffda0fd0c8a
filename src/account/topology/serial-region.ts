/**
 * One region orders all serial operations, which Cassandra calls lightweight transactions. With several write
 * regions, a successor begins only once it has the writes of its predecessors.
 *
 * Any command that changes the first write region also names the new serial region, and lists its
 * predecessors. The coordinator empties that list once each of them is offline, or knows of the change and
 * has passed on its writes. The list is durable, so a serial region that restarts needs no other region.
 */
import { DatabaseError } from '../../errors/index.ts';
import { traitsOf } from '../../resource/index.ts';
import { type Decision, step } from '../commands/decision.ts';
import type { AccountState, ContainerRecord, SerialTerm } from '../state.ts';
import { takesWrites } from './region-roles.ts';

/** The region that orders serial operations, or will once its predecessors are drained. */
export function serialRegionOf({ multipleWriteRegions, regions, serial }: AccountState): string {
  if (!multipleWriteRegions) return regions[0]?.name ?? '';
  return serial?.region ?? regions.reduce((oldest, one) => (one.origin < oldest.origin ? one : oldest)).name;
}

/** The former serial regions whose writes the present one may lack. */
export function serialPredecessors({ multipleWriteRegions, serial }: AccountState): readonly string[] {
  return (multipleWriteRegions && serial?.predecessors) || [];
}

/** Whether clients can run serial operations on the container. */
export function hasSerialOperations({ definition }: ContainerRecord): boolean {
  return traitsOf(definition.model).hasSerialOperations === true;
}

/** Extends any decision so that the serial region follows the first write region. */
export function movingSerialRegion(state: AccountState, decision: Decision): Decision {
  const { change } = decision;
  if (change.fields === undefined) return decision;
  const next = { ...state, ...change.fields, handover: null };
  if (!next.multipleWriteRegions) return decision;
  const region = next.regions.find(({ name }) => takesWrites(next, name))?.name;
  // A change to several write regions drains the old one, and ends any term from before.
  const isFresh = !state.multipleWriteRegions;
  const present = serialRegionOf(state);
  if (region === undefined || (region === present && region === serialRegionOf(next) && !isFresh))
    return decision;
  // A region sees a table that is created later only after it has seen this change.
  const needsDrain = !isFresh && Object.values(state.containers).some(hasSerialOperations);
  const former = needsDrain ? [...serialPredecessors(state), present] : [];
  const serial: SerialTerm = {
    region,
    revision: change.revision,
    predecessors: former.filter((name) => name !== region),
  };
  return { ...decision, change: { ...change, fields: { ...change.fields, serial } } };
}

/** Lets the serial region of the term that began at `revision` serve. */
export function completeSerialHandover(state: AccountState, revision: number): Decision<undefined> {
  const { serial } = state;
  if (serial?.revision !== revision)
    throw new DatabaseError('Conflict', 'The serial region has moved again.');
  return {
    change: { ...step(state), fields: { serial: { ...serial, predecessors: [] } } },
    result: undefined,
  };
}
