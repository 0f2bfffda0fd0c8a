import { isDeepStrictEqual } from 'node:util';
import { AccountView } from '../account-view.ts';
import type { Command, CommandResult } from '../commands/command.ts';
import type { AccountChange } from '../directory/account-change.ts';
import type { Directory } from '../directory/directory.ts';
import type { AccountState } from '../state.ts';
import { SHARD_COMMANDS } from './shard-commands.ts';
import { shardState } from './shard-state.ts';

/**
 * The directory as one shard sees it, for as long as `account` is open. For an account's only shard that is
 * `account` itself, unless the account `mayGrow` meanwhile.
 */
export function shardDirectory(account: Directory, shard: number, mayGrow = false): Directory {
  return account.state.shards === undefined && !mayGrow ? account : new ShardDirectory(account, shard);
}

class ShardDirectory extends AccountView implements Directory {
  readonly closed: Promise<unknown>;
  readonly #account: Directory;
  readonly #shard: number;

  constructor(account: Directory, shard: number) {
    super(shardState(account.state, shard));
    this.#account = account;
    this.#shard = shard;
    this.closed = account.closed;
    account.onChange((state, _previous, change) => {
      if (state.shards === undefined) this.moveTo(state, change);
      else this.#follow(shardState(state, shard), change);
    });
  }

  execute<C extends Command>(command: C): Promise<CommandResult<C>> {
    if (this.state.shard === undefined || !SHARD_COMMANDS.includes(command.kind))
      return this.#account.execute(command);
    return this.#account.execute({ kind: 'inShard', shard: this.#shard, command }) as Promise<
      CommandResult<C>
    >;
  }

  close(): Promise<void> {
    return this.#account.close();
  }

  #follow(next: AccountState, change: AccountChange): void {
    // Listeners recognise unchanged parts by their identity.
    for (const name of ['regions', 'quorum', 'fencing', 'handover', 'containers'] as const)
      if (isDeepStrictEqual(next[name], this.state[name])) Object.assign(next, { [name]: this.state[name] });
    const put = (change.containers?.put ?? []).flatMap(({ rid }) => next.containers[rid] ?? []);
    this.moveTo(next, { ...change, containers: { ...change.containers, put } });
  }
}
