import { DatabaseError } from '../../errors/index.ts';
import { checkResourceId } from '../../resource/index.ts';
import type { AccountView } from '../account-view.ts';
import type { ContainerRecord } from '../state.ts';
import { takesWrites } from '../topology/region-roles.ts';
import type { Command } from './command.ts';
import { type Decision, nameTaken, stamp, step } from './decision.ts';
import { endNames, findLive } from './former-names.ts';

/** Logs and stores know a container by its rid, so a rename moves no data. */
export function renameContainer(
  view: AccountView,
  command: Extract<Command, { kind: 'renameContainer' }>,
): Decision<ContainerRecord> {
  const { state } = view;
  const old = findLive(state, command.rid);
  const id = checkResourceId(command.id);
  const deleted = command.deletedRids.map((rid) => findLive(state, rid).rid);
  if (deleted.includes(old.rid))
    throw new DatabaseError('BadRequest', 'A rename cannot delete the renamed container.');
  const holder = view.containersOf(old.databaseRid).find(({ definition }) => definition.id === id);
  if (holder !== undefined && !deleted.includes(holder.rid)) throw nameTaken();
  // A copy takes the home of what it replaces: its original, or else the former holder of the name.
  const replaced = deleted.filter((rid) => rid !== holder?.rid).map((rid) => findLive(state, rid));
  const home = [old, ...replaced, holder].find((one) => one?.home !== undefined)?.home;
  // The region that has filled a copy has in effect been its home, so the handover needs no other.
  const { filledBy } = command;
  const hasOneWriter = typeof home === 'string' && filledBy !== undefined && takesWrites(state, filledBy);
  const term = old.term ?? (hasOneWriter && { region: filledBy, ...step(state), predecessors: [] });
  // Keep `ts`: a MongoDB collection that was never altered uses it as its creation time.
  const record = {
    ...old,
    etag: stamp(state, command).etag,
    ...(home !== undefined && { home }),
    ...(term && { term }),
  };
  const change = { ...step(state), ...endNames(view, deleted, command.timeMs, { record, id }) };
  return { change, result: change.containers?.put?.at(-1) as ContainerRecord };
}
