/**
 * Lets the code of a region run one shard as if that were the whole account. The state that it sees is the
 * shard's *account view*: the shard's containers, write region and quorum set. Its commands about failovers
 * and the quorum set are wrapped so that they apply to this shard only.
 */
import { isDeepStrictEqual } from 'node:util';
import { AccountView } from '../account-view.ts';
import type { Command, CommandResult } from '../commands/command.ts';
import { type AccountChange, withEdits } from '../directory/account-change.ts';
import type { Directory } from '../directory/directory.ts';
import { editedRids } from '../directory/edited-records.ts';
import type { AccountState, ContainerRecord } from '../state.ts';
import { SHARD_COMMANDS } from './shard-commands.ts';
import { hasShard, isSeenBy, shardLogOf, shardState } from './shard-state.ts';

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
    const log = shardLogOf(account.state, shard);
    const stopFollowing = account.onChange((state, previous, change) => {
      // A retired shard keeps its last view until it closes.
      if (!hasShard(state, log)) stopFollowing();
      else if (state.shards === undefined) this.moveTo(state, change);
      else this.#follow(state, this.#containersAfter(previous, state), change);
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

  /**
   * The shard's containers, from the few records that have changed. Undefined if only a pass over all of the
   * account's containers can tell them, or their order.
   */
  #containersAfter(before: AccountState, after: AccountState): AccountState['containers'] | undefined {
    const rids = editedRids(before.containers, after.containers);
    if (rids === undefined || this.state.shard === undefined) return undefined;
    const seen = this.state.containers;
    const put: ContainerRecord[] = [];
    const removed: string[] = [];
    for (const rid of rids) {
      const record = after.containers[rid];
      if (record === undefined || !isSeenBy(this.#shard, record)) {
        if (rid in seen) removed.push(rid);
      } else if (rid in seen || !(rid in before.containers)) put.push(record);
      else return undefined;
    }
    return withEdits(seen, { put, removed });
  }

  #follow(
    state: AccountState,
    containers: AccountState['containers'] | undefined,
    change: AccountChange,
  ): void {
    const next = shardState(state, this.#shard, containers);
    // Listeners recognise unchanged parts by their identity.
    const parts = ['regions', 'quorum', 'fencing', 'handover'] as const;
    for (const name of containers === undefined ? ([...parts, 'containers'] as const) : parts)
      if (isDeepStrictEqual(next[name], this.state[name])) Object.assign(next, { [name]: this.state[name] });
    const put = (change.containers?.put ?? []).flatMap(({ rid }) => next.containers[rid] ?? []);
    this.moveTo(next, { ...change, containers: { ...change.containers, put } });
  }
}
