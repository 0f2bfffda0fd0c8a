/**
 * A shard logs each change of the account before it acts on it, so that it never restarts with an older
 * account. With many shards, most changes concern only others, and logging them everywhere would be wasteful.
 * This file tells the two kinds apart.
 */
import { isDeepStrictEqual } from 'node:util';
import type { AccountChange, Edits } from '../directory/account-change.ts';
import type { AccountState } from '../state.ts';
import { moveOf } from './moves.ts';
import { shardsOf } from './shard-state.ts';

/**
 * The fields that only the directory reads, or of which `concernsShard` compares only the shard's own part.
 */
const DIVISIBLE_FIELDS = ['next', 'shards', 'move', 'moves'];

/**
 * False if a change from `before` to `after` only affects other shards, so that this one may restart without
 * it. The shard then uses the change only for routing. When in doubt, it returns true.
 */
export function concernsShard(
  shard: number,
  change: AccountChange,
  before: AccountState,
  after: AccountState,
): boolean {
  if (before.shards === undefined || before.shards.length !== after.shards?.length) return true;
  if (!isDeepStrictEqual(before.shards[shard], after.shards[shard])) return true;
  if (moveOf(before, shard) !== undefined || moveOf(after, shard) !== undefined) return true;
  const { revision: _revision, atMs: _atMs, shards: _shards, fields = {}, ...edits } = change;
  if (Object.keys(fields).some((name) => !DIVISIBLE_FIELDS.includes(name))) return true;
  const isForeign = (rid: string | undefined) => {
    const records = [before, after].flatMap(({ containers }) => containers[rid ?? ''] ?? []);
    return records.length > 0 && records.every((record) => !shardsOf(record).includes(shard));
  };
  const uncounted = ({ databases }: AccountState, rid: string) => ({ ...databases[rid], containersMade: 0 });
  const isForeignEdit: Record<string, ((rid: string) => boolean) | undefined> = {
    containers: isForeign,
    offers: (rid) => isForeign((after.offers[rid] ?? before.offers[rid])?.resourceRid),
    scripts: (rid) => isForeign((after.scripts[rid] ?? before.scripts[rid])?.containerRid),
    databases: (rid) => isDeepStrictEqual(uncounted(before, rid), uncounted(after, rid)),
  };
  return Object.entries(edits).some(([kind, edit]) =>
    ridsOf(edit).some((rid) => !isForeignEdit[kind]?.(rid)),
  );
}

function ridsOf({ put = [], removed = [] }: Edits<{ readonly rid: string }> = {}): string[] {
  return [...put.map(({ rid }) => rid), ...removed];
}
