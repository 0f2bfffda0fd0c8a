import { DatabaseError } from '../../errors/index.ts';
import type { AccountChange } from '../directory/account-change.ts';
import type { AccountState } from '../state.ts';
import type { Command, CommandResults } from './command.ts';

/** A command's effect and its answer. */
export interface Decision<R = CommandResults[Command['kind']]> {
  readonly change: AccountChange;
  readonly result: R;
}

/** What every change has. */
export function step(state: AccountState): { readonly revision: number } {
  return { revision: state.revision + 1 };
}

/** The next of numbers that never repeat, if there is one. @throws DatabaseError `Forbidden` */
export function allot(number: number, max: number): number {
  if (number <= max) return number;
  throw new DatabaseError('Forbidden', `The account has used up its ${max} numbers of this kind.`);
}
