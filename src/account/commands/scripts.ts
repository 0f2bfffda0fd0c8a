/** The rules for a container's stored procedures, triggers and functions. */
import { DatabaseError } from '../../errors/index.ts';
import { childRid, SCRIPTS_MAX, type ScriptDefinition } from '../../resource/index.ts';
import { type AccountView, own } from '../account-view.ts';
import type { AccountState, ScriptRecord } from '../state.ts';
import type { Command } from './command.ts';
import { checkMatch, type Decision, find, nameTaken, stamp, step } from './decision.ts';

type Of<K extends Command['kind']> = Extract<Command, { kind: K }>;

export function createScript(view: AccountView, command: Of<'createScript'>): Decision<ScriptRecord> {
  const { state } = view;
  const { containerRid, definition } = command;
  if (own(state.containers, containerRid) === undefined) {
    throw new DatabaseError('OwnerNotFound', 'Owner resource does not exist');
  }
  checkScriptName(view, containerRid, definition);
  const most = SCRIPTS_MAX[definition.kind];
  if (view.scriptsOf(containerRid, definition.kind).length >= most) {
    throw new DatabaseError('Forbidden', `A container has at most ${most} scripts of this kind.`);
  }
  const rid = childRid(definition.kind, containerRid, state.next.script);
  const result: ScriptRecord = { containerRid, rid, ...stamp(state, command), definition };
  const next = { ...state.next, script: state.next.script + 1 };
  return { change: { ...step(state), fields: { next }, scripts: { put: [result] } }, result };
}

export function replaceScript(view: AccountView, command: Of<'replaceScript'>): Decision<ScriptRecord> {
  const { state } = view;
  const old = find(state.scripts, command.rid);
  checkMatch(old, command.ifMatch);
  const { definition } = command;
  if (definition.kind !== old.definition.kind || definition.id !== old.definition.id) {
    throw new DatabaseError('BadRequest', 'The id of a script cannot be changed.');
  }
  const result: ScriptRecord = { ...old, ...stamp(state, command), definition };
  return { change: { ...step(state), scripts: { put: [result] } }, result };
}

export function deleteScript(state: AccountState, command: Of<'deleteScript'>): Decision<undefined> {
  const script = find(state.scripts, command.rid);
  checkMatch(script, command.ifMatch);
  return { change: { ...step(state), scripts: { removed: [script.rid] } }, result: undefined };
}

function checkScriptName(view: AccountView, containerRid: string, { kind, id }: ScriptDefinition): void {
  if (view.findScript(containerRid, kind, id)?.definition.id === id) throw nameTaken();
}
