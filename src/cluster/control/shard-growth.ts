import { type Directory, servingRegions, shardCountOf } from '../../account/index.ts';
import type { Growth } from '../../api/management/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Members } from '../members.ts';

export interface ShardGrowthOptions {
  readonly directory: Directory;
  readonly members: Members;
  readonly isTenant: boolean;
}

/** Adds shards to a running account. One command records them, and nodes open them when they hear of it. */
export class ShardGrowth implements Growth {
  readonly #options: ShardGrowthOptions;

  constructor(options: ShardGrowthOptions) {
    this.#options = options;
  }

  async add(count: number): Promise<number[]> {
    const { directory, isTenant } = this.#options;
    if (isTenant)
      throw new DatabaseError(
        'BadRequest',
        'This account has the shards of the default account; add them there.',
      );
    const first = shardCountOf(directory.state);
    await directory.execute({ kind: 'addShards', count: first + count, isOnline: true });
    return Array.from({ length: count }, (_, index) => first + index);
  }

  isLed(shard: number): boolean {
    const { directory, members } = this.#options;
    return servingRegions(directory.state).every(({ origin }) => members.leaderOf(origin, shard));
  }
}
