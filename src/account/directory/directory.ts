import type { AccountLookups, ChangeListener } from '../account-view.ts';
import type { Command, CommandResult } from '../commands/command.ts';
import type { AccountState } from '../state.ts';

/**
 * The state machine that owns account metadata. Linearizable: commands apply in a total order, and a change
 * visible in a result or in `state` is never rolled back.
 */
export interface Directory extends AccountLookups {
  /** Immutable: each change produces a new object that shares its unchanged parts with the previous one. */
  readonly state: AccountState;
  /**
   * Resolves once the command is durable and this directory's `state` reflects it. Rejects with the command's
   * own DatabaseError if it is refused, with `ServiceUnavailable` if it was not attempted, or with
   * `RequestTimeout` if its outcome is unknown.
   */
  execute<C extends Command>(command: C): Promise<CommandResult<C>>;
  /**
   * Calls `listener` after each change of `state`, before the command that caused it resolves. Returns a
   * function that unsubscribes.
   */
  onChange(listener: ChangeListener): () => void;
  /** Resolves with the cause once this directory can execute no more commands; `state` then stays frozen. */
  readonly closed: Promise<unknown>;
  /** Completes in-flight commands, then closes. */
  close(): Promise<void>;
}
