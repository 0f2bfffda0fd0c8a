import { expect, test } from 'vitest';
import { normalizeContainer } from '../../resource/index.ts';
import { applyCommand } from '../commands/apply-command.ts';
import { initialAccountState } from '../initial-state.ts';
import { shardOf, shardState } from '../shards/shard-state.ts';
import { deciderOf } from './decider.ts';
import { namedHomes } from './homes.ts';
import { pendingTerms } from './terms.ts';

/** Regions A, B and C, and the database `d` with the containers `c` and `other`. */
function account({ multipleWriteRegions = true, shards = 1, model = undefined } = {}) {
  const consistency = { level: 'Session', stalenessOperations: 100, stalenessSeconds: 5 };
  const it = {
    state: initialAccountState({
      id: 'a',
      tokenSecret: 's',
      regions: ['A', 'B', 'C'],
      multipleWriteRegions,
      consistency,
    }),
    run(kind, fields = {}) {
      it.state = applyCommand(it.state, { kind, timeMs: 0, ...fields }).state;
      return it;
    },
    record: (id) =>
      Object.values({ ...it.state.databases, ...it.state.containers }).find(
        (one) => (one.definition ?? one).id === id,
      ),
    create: (id) =>
      it.run('createContainer', {
        databaseRid: it.record('d').rid,
        definition: { ...normalizeContainer({ id, partitionKey: { paths: ['/id'] } }), model },
        throughput: { kind: 'manual', throughput: 12_000 },
      }),
    home: (id, region) => it.run('setHome', { rid: it.record(id).rid, region }),
    open() {
      for (const { term, rids } of pendingTerms(it.state))
        it.run('openTerm', { revision: term.revision, rids });
      return it;
    },
    /** For a client of C. */
    decider(id = 'c', write = {}, state = it.state) {
      const { kind, region, awaited } = deciderOf(state, { region: 'C', container: it.record(id), ...write });
      return `${kind} ${region}${awaited.length > 0 ? ` after ${awaited}` : ''}`;
    },
  };
  if (shards > 1) it.run('addShards', { count: shards });
  return it.run('createDatabase', { id: 'd' }).create('c').create('other');
}

test('a first home waits for all write regions, and a move or removal for the former home', () => {
  const it = account();
  expect(it.home('c', 'B').decider()).toBe('home B after A,B,C');
  expect(it.decider('other')).toBe('writer C');
  expect(it.open().decider()).toBe('home B');
  expect(it.home('c', 'A').decider()).toBe('home A after B');
  expect(it.open().home('c', null).decider()).toBe('home A after A');
  expect(it.open().decider()).toBe('writer C');
});

test('a cancelled change needs no region', () => {
  const it = account();
  const cancelled = (region) => it.home('c', region).run('endHomeChange', { isCancelled: true }).decider();
  expect(cancelled('B')).toBe('writer C');
  it.home('c', 'B').open();
  expect([cancelled('A'), cancelled(null)]).toEqual(['home B', 'home B']);
});

test('a container inherits the home of its database, unless it has its own', () => {
  const it = account().home('c', 'A').home('d', 'B').open().create('later');
  expect(['c', 'other', 'later'].map((id) => it.decider(id))).toEqual(['home A', 'home B', 'home B']);
  expect(it.home('c', null).decider()).toBe('home B after A');
});

test('a container that merges has no home, whatever its database has', () => {
  const it = account().home('d', 'B').open();
  expect(it.home('c', false).decider()).toBe('home A after B');
  expect(['c', 'other'].map((id) => it.open().decider(id))).toEqual(['writer C', 'home B']);
  expect(namedHomes(it.state)).toEqual([{ database: 'd', region: 'B' }]);
  expect(it.home('c', 'A').run('endHomeChange', { isCancelled: true }).record('c').home).toBe(false);
  expect(it.home('d', false).home('c', 'A').open().decider()).toBe('home A');
});

test('a home orders the lightweight transactions of its table, and hands them back', () => {
  const it = account({ model: { api: 'cassandra' } })
    .home('c', 'B')
    .open();
  expect(['c', 'other'].map((id) => it.decider(id, { isSerial: true }))).toEqual(['home B', 'serial A']);
  expect(it.home('c', null).decider()).toBe('home A after B');
});

test('with one write region a home is stored, and takes effect when its region writes', () => {
  const it = account({ multipleWriteRegions: false }).home('c', 'B');
  expect(it.decider('c', { isForwardable: true })).toBe('writer A');
  for (const kind of ['beginWriteModeChange', 'changeWriteMode', 'cancelHandover'])
    it.run(kind, { isMultiple: true, keepsRoles: true });
  expect(it.decider()).toBe('home A');
  for (const kind of ['beginRoleChange', 'completeRoleChange'])
    it.run(kind, { region: 'B', role: 'read-write' });
  expect(it.decider()).toBe('home B after A');
});

test.each([
  [['takeOffline'], 'A'],
  [['beginRemoval', 'completeRemoval'], 'A'],
  [['beginRoleChange', 'completeRoleChange'], 'A'],
  [['beginRoleChange', 'cancelRoleChange'], 'B'],
])('after %j of the home B, it is %s', (kinds, region) => {
  const it = account().home('d', 'B').open();
  for (const kind of kinds) it.run(kind, { region: 'B', role: 'read' });
  expect(namedHomes(it.state)).toEqual([{ database: 'd', region }]);
  expect(it.decider()).toBe(region === 'A' ? 'home A after B' : 'home B');
});

test('another region stands in for a shard that is offline in the home', () => {
  const it = account({ shards: 2 }).home('c', 'B').open();
  it.run('inShard', { shard: 1, command: { kind: 'takeOffline', region: 'B' } }).open();
  const keyIn = (shard) =>
    it.record('c').partitions.find((one) => shardOf(it.record('c'), one) === shard).range.min;
  expect([0, 1].map((shard) => it.decider('c', { key: keyIn(shard) }))).toEqual(['home B', 'home A']);
  expect(it.decider('c', {}, shardState(it.state, 1))).toBe('home A');
  expect(it.decider('other', { region: 'B', key: keyIn(1), shard: 1 })).toBe('writer A');
});

test('a truncation, a rename and a replacement by a copy keep the home', () => {
  const it = account().home('c', 'B').open();
  const rid = (id) => it.record(id).rid;
  expect(it.run('truncateContainer', { rid: rid('c') }).decider()).toBe('home B');
  expect(it.run('renameContainer', { rid: rid('c'), id: 'parked', deletedRids: [] }).decider('parked')).toBe(
    'home B',
  );
  it.run('renameContainer', { rid: rid('other'), id: 'c', deletedRids: [rid('parked')] });
  expect(it.decider()).toBe('home B after A,B,C');
});

test('a home is refused in a read region, and beside an offline write region', () => {
  const it = account();
  for (const kind of ['beginRoleChange', 'completeRoleChange']) it.run(kind, { region: 'C', role: 'read' });
  expect(() => it.home('c', 'C')).toThrow("'C' only reads");
  expect(() => it.run('takeOffline', { region: 'B' }).home('d', 'A')).toThrow("'B', which is offline");
});

test.each([
  ['B', 'home B'],
  ['C', 'home B after C'],
])('a copy that %s has filled waits for no other region', (filledBy, decider) => {
  const it = account().home('c', 'B').open();
  it.run('renameContainer', {
    rid: it.record('other').rid,
    id: 'c',
    deletedRids: [it.record('c').rid],
    filledBy,
  });
  expect(it.decider()).toBe(decider);
});

test('the command that takes a shard of the home offline reports its stand-in', () => {
  const it = account({ shards: 2 }).home('c', 'B').open();
  it.run('inShard', { shard: 1, command: { kind: 'takeOffline', region: 'B', estimate: { writes: 3 } } });
  expect(it.state.failovers).toMatchObject([{ writes: 3, homes: [{ container: 'c', region: 'A' }] }]);
});
