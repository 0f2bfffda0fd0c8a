import { DatabaseError } from '../../errors/index.ts';
import { checkResourceId, SCRIPTS_MAX, type ScriptDefinition } from '../../resource/index.ts';
import type { AccountView } from '../account-view.ts';
import type { AccountChange } from '../directory/account-change.ts';
import { hasFeature } from '../features.ts';
import type { ContainerRecord } from '../state.ts';
import type { Command } from './command.ts';
import { type Decision, find, nameTaken, stamp, step } from './decision.ts';

const SCRIPT_KINDS = Object.keys(SCRIPTS_MAX) as ScriptDefinition['kind'][];

type Removal = Pick<AccountChange, 'containers' | 'offers' | 'scripts'>;

/** The edits that delete containers with their offers and scripts. */
export function removalOf(view: AccountView, rids: readonly string[]): Removal {
  const scripts = rids.flatMap((rid) => SCRIPT_KINDS.flatMap((kind) => view.scriptsOf(rid, kind)));
  return {
    containers: { removed: rids },
    offers: { removed: rids.flatMap((rid) => view.offerFor(rid)?.rid ?? []) },
    scripts: { removed: scripts.map(({ rid }) => rid) },
  };
}

/** Logs and stores know a container by its rid, so a rename moves no data. */
export function renameContainer(
  view: AccountView,
  command: Extract<Command, { kind: 'renameContainer' }>,
): Decision<ContainerRecord> {
  const { state } = view;
  if (!hasFeature(state, 'mongoCatalog'))
    throw new DatabaseError('NotImplemented', 'A container can be renamed once every node is upgraded.');
  const old = find(state.containers, command.rid);
  const id = checkResourceId(command.id);
  const deleted = command.deletedRids.map((rid) => find(state.containers, rid).rid);
  if (deleted.includes(old.rid))
    throw new DatabaseError('BadRequest', 'A rename cannot delete the renamed container.');
  const holder = view.containersOf(old.databaseRid).find(({ definition }) => definition.id === id);
  if (holder !== undefined && !deleted.includes(holder.rid)) throw nameTaken();
  // `ts` stays: a MongoDB collection that was never altered takes it for its creation time.
  const result = { ...old, etag: stamp(state, command).etag, definition: { ...old.definition, id } };
  const change = {
    ...step(state),
    ...removalOf(view, deleted),
    containers: { removed: deleted, put: [result] },
  };
  return { change, result };
}
