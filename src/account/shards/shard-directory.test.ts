import { expect, test } from 'vitest';
import { normalizeContainer } from '../../resource/index.ts';
import { AccountView } from '../account-view.ts';
import { decide } from '../commands/apply-command.ts';
import { withChanges } from '../directory/account-change.ts';
import { editedRids } from '../directory/edited-records.ts';
import { initialAccountState } from '../initial-state.ts';
import { shardDirectory } from './shard-directory.ts';
import { shardState } from './shard-state.ts';

test("a shard's containers follow the account's, and tell which few records have changed", () => {
  const consistency = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 };
  const options = { id: 'a', tokenSecret: 's', regions: ['A'], multipleWriteRegions: false, consistency };
  const account = new AccountView(initialAccountState(options));
  const apply = (command) => {
    const { change, result } = decide(account, { timeMs: 0, ...command });
    account.moveTo(withChanges(account.state, [change]), change);
    return result;
  };
  apply({ kind: 'addShards', count: 2 });
  const databaseRid = apply({ kind: 'createDatabase', id: 'd' }).rid;
  const shards = [0, 1].map((shard) => shardDirectory(account, shard));
  /** The number of records that each shard finds edited by the step. */
  const editsOf = (step) => {
    const before = shards.map(({ state }) => state.containers);
    step();
    return shards.map(({ state: { containers } }, shard) => {
      expect(Object.entries(containers)).toEqual(Object.entries(shardState(account.state, shard).containers));
      return editedRids(before[shard], containers)?.size;
    });
  };
  const create = (id) => {
    const definition = normalizeContainer({ id, partitionKey: { paths: ['/k'] } });
    return apply({ kind: 'createContainer', databaseRid, definition });
  };
  const edit = (containers) => {
    const change = { revision: account.state.revision + 1, containers };
    account.moveTo(withChanges(account.state, [change]), change);
  };
  const [first, second] = ['a', 'b', 'c', 'd'].map(create);
  expect(editsOf(() => create('e'))).toEqual([1, 0]);
  expect(editsOf(() => edit({ removed: [second.rid] }))).toEqual([0, 1]);
  // The oldest container takes its place before the others of its new shard.
  expect(editsOf(() => edit({ put: [{ ...first, shards: [1] }] }))).toEqual([1, undefined]);
});
