/** Shards keep their logs in one or more PostgreSQL groups, which have the same names in all regions. */
import { DatabaseError } from '../../errors/index.ts';
import type { AccountState } from '../state.ts';

/** The group of a node's `--log`. */
export const DEFAULT_LOG_GROUP = 'default';
/** Each shard takes up to six connections to its group's primary. */
const GROUP_SHARDS_MAX = 64;

/** The group of each shard. */
export function logGroupsOf({ shards }: AccountState): string[] {
  return shards?.map(({ logGroup }) => logGroup ?? DEFAULT_LOG_GROUP) ?? [DEFAULT_LOG_GROUP];
}

/** The groups for `count` new shards: each goes to the one of `names` that has the fewest. */
export function chooseLogGroups(state: AccountState, names: readonly string[], count: number): string[] {
  const sizes = sizesOf(logGroupsOf(state));
  const sizeOf = (name: string) => sizes.get(name) ?? 0;
  return Array.from({ length: count }, () => {
    const chosen = names.reduce((least, name) => (sizeOf(name) < sizeOf(least) ? name : least));
    sizes.set(chosen, sizeOf(chosen) + 1);
    return chosen;
  });
}

/** `groups` has the group of each shard. @throws DatabaseError `BadRequest` */
export function demandRoomInGroups(groups: readonly string[]): void {
  for (const [name, size] of sizesOf(groups)) {
    if (size > GROUP_SHARDS_MAX)
      throw new DatabaseError(
        'BadRequest',
        `The log group '${name}' would have ${size} shards, and takes at most ${GROUP_SHARDS_MAX}; ` +
          'give the nodes another with --log-group.',
      );
  }
}

function sizesOf(groups: readonly string[]): Map<string, number> {
  const sizes = new Map<string, number>();
  for (const name of groups) sizes.set(name, (sizes.get(name) ?? 0) + 1);
  return sizes;
}
