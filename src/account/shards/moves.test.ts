import { expect, test } from 'vitest';
import { normalizeContainer } from '../../resource/index.ts';
import { AccountView } from '../account-view.ts';
import {
  applyCommand,
  balancingMove,
  gatheringMove,
  initialAccountState,
  movesOf,
  partsOf,
  shardOf,
} from '../index.ts';

/** An account of two regions whose containers, with these numbers of ranges, were all created in shard 0. */
function grownAccount(rangeCounts, shards, more = {}) {
  const consistency = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 };
  let state = initialAccountState({
    id: 'a',
    tokenSecret: 's',
    regions: ['A', 'B'],
    multipleWriteRegions: false,
    consistency,
  });
  const run = (command) => {
    const applied = applyCommand(state, { timeMs: 0, ...command });
    state = applied.state;
    return applied.result;
  };
  const databaseRid = run({ kind: 'createDatabase', id: 'd' }).rid;
  const rids = rangeCounts.map((count, index) => {
    const definition = {
      ...normalizeContainer({ id: `c${index}`, partitionKey: { paths: ['/id'] } }),
      ...more,
    };
    const { rid: containerRid } = run({ kind: 'createContainer', databaseRid, definition });
    for (let range = 0; range < count - 1; range++)
      for (const kind of ['beginSplit', 'finishSplit']) run({ kind, containerRid, rangeId: String(range) });
    return containerRid;
  });
  run({ kind: 'addShards', count: shards });
  const finish = ({ copy }) => {
    for (const step of ['copying', 'sealing', 'draining'])
      for (const origin of [1, 2]) run({ kind: 'reportMove', copy: copy.number, step, origin });
  };
  const begin = (fields = {}) =>
    run({ kind: 'beginMove', containerRid: rids[0], rangeId: '1', to: 1, ...fields });
  const balance = () => {
    const next = () => balancingMove(new AccountView(state));
    for (let command = next(); command !== undefined; command = next()) finish(run(command));
    return Object.values(state.containers).map((one) =>
      one.partitions
        .map((partition) => shardOf(one, partition))
        .sort()
        .join(''),
    );
  };
  const merge = (rangeId) => {
    const containerRid = rids[0];
    const { id: mergeId, epoch } = run({ kind: 'beginMerge', containerRid, rangeId });
    for (const round of ['heard', 'told', 'reached'])
      for (const origin of [1, 2])
        run({ kind: 'reportMerge', containerRid, mergeId, epoch, round, origin, positions: {} });
    return mergeId;
  };
  return { run, begin, finish, merge, balance, rid: rids[0], state: () => state };
}

test('the balancer evens out each container and the totals, and then stops', () => {
  expect(grownAccount([6], 3).balance()).toEqual(['001122']);
  expect(grownAccount([1, 1, 1], 3).balance().sort()).toEqual(['0', '1', '2']);
  expect(grownAccount([2, 2], 2).balance()).toEqual(['01', '01']);
  expect(grownAccount([1], 4).balance()).toEqual(['0']);
});

test('the balancer leaves pinned ranges where they are', () => {
  const { begin, finish, balance } = grownAccount([2], 2);
  for (const rangeId of ['1', '2']) finish(begin({ rangeId, isPinned: true }));
  expect(balance()).toEqual(['11']);
});

test('a sharded MongoDB collection spreads, and an unsharded one never', () => {
  const model = { api: 'mongo' };
  expect(grownAccount([2], 2, { model }).balance()).toEqual(['01']);
  const partitionKey = { paths: ['/_partitionKey'], kind: 'Hash', systemKey: true };
  expect(grownAccount([3], 2, { model, partitionKey }).balance()).toEqual(['000']);
});

test('impossible moves are refused with their reason', () => {
  const { begin, run } = grownAccount([2], 2);
  expect(() => begin({ to: 0 })).toThrow('already in shard 0');
  for (const to of [2, -1, 0.5]) expect(() => begin({ to })).toThrow(`no shard ${to}`);
  expect(() => begin({ rangeId: '0' })).toThrow('does not exist');
  begin();
  expect(() => begin({ rangeId: '2' })).toThrow('another move');
  run({ kind: 'takeOffline', region: 'B' });
  expect(begin).toThrow("'B' is offline");
});

test.each([
  { kind: 'beginSplit', rangeId: '1' },
  { kind: 'beginMerge', rangeId: '1' },
  { kind: 'deleteContainer' },
  { kind: 'addRegion', region: 'C' },
  { kind: 'renewOrigin', region: 'B' },
  { kind: 'beginHandover', to: 'B' },
  { kind: 'inShard', shard: 1, command: { kind: 'takeOffline', region: 'B' } },
])('$kind aborts a move', (command) => {
  const { begin, finish, run, rid } = grownAccount([2], 2);
  const move = begin();
  run({ rid, containerRid: rid, ...command });
  expect(() => finish(move)).toThrow('The move has ended');
});

test('each shard takes part in one move, and an obstacle aborts only its own', () => {
  const { begin, finish, run, state } = grownAccount([4], 4);
  const [first, second, third] = ['3', '4', '5'];
  finish(begin({ rangeId: second, to: 2 }));
  const earlier = begin({ rangeId: first, to: 1 });
  expect(() => begin({ rangeId: third, to: 3 })).toThrow('another move');
  expect(() => begin({ rangeId: second, to: 1 })).toThrow('another move');
  const later = begin({ rangeId: second, to: 3 });
  expect(movesOf(state())).toEqual([earlier, later]);
  run({ kind: 'inShard', shard: 3, command: { kind: 'takeOffline', region: 'B' } });
  expect(movesOf(state())).toEqual([earlier]);
  finish(earlier);
  expect(movesOf(state())).toEqual([]);
});

test('the balancer moves between separate pairs of shards at once, and avoids a shard that is not served', () => {
  const { run, finish, balance, state } = grownAccount([16], 4);
  balance();
  run({ kind: 'addShards', count: 9 });
  const next = () => balancingMove(new AccountView(state()), (shard) => shard !== 8);
  const rounds = [];
  while (next() !== undefined) {
    for (let command = next(); command !== undefined; command = next()) run(command);
    rounds.push(movesOf(state()).length);
    for (const move of movesOf(state())) finish(move);
  }
  const [container] = Object.values(state().containers);
  const shards = container.partitions.map((partition) => shardOf(container, partition));
  expect(shards.sort().join('')).toBe('0011223344556677');
  expect(rounds).toEqual([4, 4]);
});

test('the partitions of a merged range have their own copies and goals, and switch together', () => {
  const { begin, merge, run, state, rid } = grownAccount([2], 2);
  const { next } = state();
  const { copy } = begin({ rangeId: merge('1') });
  const report = (step, origin, more = {}) =>
    run({ kind: 'reportMove', copy: copy.number, step, origin, ...more });
  const container = () => state().containers[rid];
  const shards = () => container().partitions.map((one) => shardOf(container(), one));
  for (const origin of [1, 2]) report('copying', origin);
  for (const origin of [1, 2])
    report('sealing', origin, { sealedAt: [[origin, 5]], othersSealedAt: [[[1, 10 * origin]]] });
  expect(partsOf(movesOf(state())[0]).map(({ goal }) => Object.fromEntries(goal))).toEqual([
    { 1: 5, 2: 5 },
    { 1: 20 },
  ]);
  report('draining', 1);
  expect(shards()).toEqual([0, 0]);
  report('draining', 2);
  expect(shards()).toEqual([1, 1]);
  expect(container().partitions.map(({ number }) => number)).toEqual([next.partition, next.partition + 1]);
  expect(state().next.partition).toBe(next.partition + 2);
});

test('the balancer counts a merged range once, and moves it', () => {
  const { merge, balance } = grownAccount([4], 2);
  for (const rangeId of ['3', '5']) merge(rangeId);
  expect(balance()).toEqual(['0011']);
  const uneven = grownAccount([4], 2);
  uneven.merge(uneven.merge('3'));
  expect(uneven.balance()).toEqual(['0001']);
});

test('a split aborts the move of a merged range, and ends its pin', () => {
  const { begin, finish, merge, run, balance, rid } = grownAccount([2], 2);
  const rangeId = merge('1');
  finish(begin({ rangeId, isPinned: true }));
  const back = begin({ rangeId, to: 0 });
  run({ kind: 'beginSplit', containerRid: rid, rangeId });
  expect(() => finish(back)).toThrow('The move has ended');
  expect(balance()).toEqual(['01']);
});

/** Three containers that share their database's throughput, created in an account of three shards. */
function sharingAccount(more = {}) {
  const account = grownAccount([], 3);
  const throughput = { kind: 'manual', throughput: 400 };
  const databaseRid = account.run({ kind: 'createDatabase', id: 'shared', throughput }).rid;
  const [first] = ['a', 'b', 'c'].map((id) => {
    const definition = { ...normalizeContainer({ id, partitionKey: { paths: ['/id'] } }), ...more };
    return account.run({ kind: 'createContainer', databaseRid, definition });
  });
  return { ...account, move: () => account.begin({ containerRid: first.rid, rangeId: '0', to: 2 }) };
}

test('containers with shared throughput spread', () => {
  expect(sharingAccount().balance()).toEqual(['0', '1', '2']);
});

test('tables that share the throughput of a keyspace stay together until an operator moves one', () => {
  const { balance, move, finish } = sharingAccount({ model: { api: 'cassandra' } });
  expect(balance()).toEqual(['0', '0', '0']);
  finish(move());
  expect(balance()).toEqual(['2', '0', '0']);
});

test('unsharded MongoDB collections with shared throughput stay together, and follow the one that moves', () => {
  const partitionKey = { paths: ['/_partitionKey'], kind: 'Hash', systemKey: true };
  const { balance, move, finish, run, state } = sharingAccount({ model: { api: 'mongo' }, partitionKey });
  expect(balance()).toEqual(['0', '0', '0']);
  finish(move());
  const next = () => gatheringMove(new AccountView(state()));
  while (next() !== undefined) finish(run(next()));
  expect(balance()).toEqual(['2', '2', '2']);
});

test('the only move of an account below cluster version 1 goes on', () => {
  const { begin, state } = grownAccount([2], 2);
  const move = begin();
  const stored = { ...state(), move, moves: undefined };
  const { state: later } = applyCommand(stored, { kind: 'extendMove', copy: move.copy.number });
  expect([later.move, movesOf(later)]).toEqual([null, [{ ...move, heartbeats: 1 }]]);
});
