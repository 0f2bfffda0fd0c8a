import { expect, test } from 'vitest';
import { normalizeContainer } from '../../resource/index.ts';
import { AccountView } from '../account-view.ts';
import { applyCommand } from '../commands/apply-command.ts';
import { initialAccountState } from '../initial-state.ts';
import { balancingMove, gatheringMove } from './balance.ts';
import { shardsOf } from './shard-state.ts';

const UNSHARDED = { paths: ['/_partitionKey'], kind: 'Hash', systemKey: true };

/** An account of two shards. Each database has unsharded collections, in the shards that are given. */
function accountWith(databases: Record<string, (number | undefined)[]>, throughput?: object) {
  const consistency = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 };
  let state = initialAccountState({
    id: 'a',
    tokenSecret: 's',
    regions: ['A'],
    multipleWriteRegions: false,
    consistency,
  });
  const apply = (command) => {
    const applied = applyCommand(state, { timeMs: 0, ...command });
    state = applied.state;
    return applied.result;
  };
  apply({ kind: 'addShards', count: 2 });
  for (const [id, shards] of Object.entries(databases)) {
    const databaseRid = apply({ kind: 'createDatabase', id }).rid;
    for (const [at, shard] of shards.entries()) {
      const definition = {
        ...normalizeContainer({ id: `${id}${at}`, partitionKey: UNSHARDED }),
        model: { api: 'mongo' },
      };
      const record = apply({ kind: 'createContainer', databaseRid, definition, throughput });
      // As an older release has placed it.
      const containers = { ...state.containers, [record.rid]: { ...record, shards: [shard] } };
      if (shard !== undefined) state = { ...state, containers };
    }
  }
  return {
    apply,
    containers: () => Object.values(state.containers),
    placement: () => Object.values(state.containers).flatMap(shardsOf).join(''),
    /** Completes the moves that the balancer would begin, and counts them. */
    settle() {
      for (let count = 0; ; count++) {
        const command = gatheringMove(new AccountView(state)) ?? balancingMove(new AccountView(state));
        if (command === undefined) return count;
        expect(count).toBeLessThan(20);
        const copy = apply(command).copy.number;
        for (const step of ['copying', 'sealing', 'draining'])
          apply({ kind: 'reportMove', copy, step, origin: 1 });
      }
    },
  };
}

test('the collections of a database are created together, and databases spread', () => {
  const account = accountWith({ a: [undefined, undefined, undefined], b: [undefined] });
  expect([account.placement(), account.settle()]).toEqual(['0001', 0]);
});

test('collections that an older release has spread go to the shard that has most of them', () => {
  const account = accountWith({ a: [0, 1, 1, 0, 1] });
  expect([account.settle(), account.placement()]).toEqual([2, '11111']);
});

test('the balancer moves a database as a whole', () => {
  const account = accountWith({ a: [0, 0, 0], b: [0, 0] });
  account.settle();
  expect(['00011', '11100']).toContain(account.placement());
});

test('the ranges of an unsharded collection are created together, and follow one that moves', () => {
  const account = accountWith({ a: [undefined] }, { kind: 'manual', throughput: 18_000 });
  expect([account.placement(), account.settle()]).toEqual(['0', 0]);
  const containerRid = account.containers()[0].rid;
  const copy = account.apply({ kind: 'beginMove', containerRid, rangeId: '1', to: 1 }).copy.number;
  for (const step of ['copying', 'sealing', 'draining'])
    account.apply({ kind: 'reportMove', copy, step, origin: 1 });
  expect([account.settle(), account.placement()]).toEqual([2, '1']);
});
