import type { Command } from '../commands/command.ts';
import type { Decision } from '../commands/decision.ts';
import type { AccountState } from '../state.ts';
import { removeShards, retireShards } from './removal.ts';
import { addShards } from './shard-commands.ts';

export type Resizing = Extract<Command, { kind: 'addShards' | 'removeShards' | 'retireShards' }>;

/** Whether the command concerns the number of shards. */
export function isResizing(command: Command): command is Resizing {
  return command.kind === 'addShards' || command.kind === 'removeShards' || command.kind === 'retireShards';
}

export function decideResizing(state: AccountState, command: Resizing): Decision<undefined> {
  if (command.kind === 'addShards') return addShards(state, command);
  return command.kind === 'removeShards' ? removeShards(state, command) : retireShards(state, command);
}
