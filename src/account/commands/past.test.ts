import { expect, test } from 'vitest';
import { normalizeContainer } from '../../resource/index.ts';
import { initialAccountState } from '../initial-state.ts';
import { KEPT_DATABASE, periodsOf } from '../restore-window.ts';
import { drainingMove } from '../shards/removal.ts';
import { applyCommand } from './apply-command.ts';

const HOUR_MS = 3_600_000;
const consistency = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 };

/** An account with a database and a window of `keepMs`. Commands are a second apart. */
function accountKeeping(keepMs) {
  const plan = { id: 'a', tokenSecret: 's', regions: ['A'], multipleWriteRegions: false, consistency };
  const account = {
    state: initialAccountState(plan),
    timeMs: Date.UTC(2027, 0, 1),
    do(kind, fields = {}) {
      account.timeMs += 1000;
      const { state, result } = applyCommand(account.state, { kind, timeMs: account.timeMs, ...fields });
      account.state = state;
      return result;
    },
    create: (id, fields = {}) =>
      account.do('createContainer', {
        databaseRid: account.database.rid,
        definition: { ...normalizeContainer({ id, partitionKey: { paths: ['/k'] } }), ...fields },
      }),
    kept: () =>
      Object.values(account.state.containers)
        .filter(({ databaseRid }) => databaseRid === KEPT_DATABASE.rid)
        .map(({ rid }) => rid),
  };
  account.database = account.do('createDatabase', { id: 'd' });
  if (keepMs > 0) account.do('moveRestoreWindow', { keepMs });
  return account;
}

test('without a window, a drop keeps nothing', () => {
  const account = accountKeeping(0);
  account.do('deleteContainer', { rid: account.create('c').rid });
  expect([account.state.containers, account.state.past]).toEqual([{}, undefined]);
});

test('each dropped container is freed when the window has passed its drop', () => {
  const account = accountKeeping(HOUR_MS);
  const [early, late] = [account.create('early'), account.create('late')];
  account.do('deleteContainer', { rid: early.rid });
  account.timeMs += HOUR_MS / 2;
  account.do('deleteDatabase', { rid: account.database.rid });
  account.do('moveRestoreWindow');
  expect(account.kept()).toEqual([early.rid, late.rid]);
  account.timeMs += HOUR_MS / 2;
  account.do('moveRestoreWindow');
  expect(account.kept()).toEqual([late.rid]);
  account.timeMs += HOUR_MS / 2;
  account.do('moveRestoreWindow');
  expect(account.state).toEqual(expect.objectContaining({ containers: {}, databases: {}, past: {} }));
});

test('a longer window does not reach back to what was freed, and a length of 0 frees all', () => {
  const account = accountKeeping(HOUR_MS);
  account.timeMs += 5 * HOUR_MS;
  account.do('truncateContainer', { rid: account.create('c').rid });
  account.do('moveRestoreWindow', { keepMs: 24 * HOUR_MS });
  expect(account.state.restoreWindow.sinceMs).toBe(account.timeMs - HOUR_MS);
  expect(account.kept()).toHaveLength(1);
  account.do('moveRestoreWindow', { keepMs: 0 });
  expect([account.kept(), account.state.past]).toEqual([[], {}]);
});

test('a MongoDB collection is kept when its change streams have ended', () => {
  const account = accountKeeping(HOUR_MS);
  const { rid } = account.create('c', { model: { api: 'mongo' }, accountHistoryMinutes: 60 });
  account.do('deleteContainer', { rid });
  expect(account.kept()).toEqual([]);
  account.do('purgeDropped', { isUrgent: true });
  expect(account.kept()).toEqual([rid]);
});

test('the periods have the definitions of their time, and progress begins none', () => {
  const account = accountKeeping(HOUR_MS);
  const { rid, definition } = account.create('c');
  account.do('replaceContainer', { rid, definition: { ...definition, defaultTtl: 5 } });
  account.do('reportIndexGap', { rid, region: 'A' });
  account.do('renameContainer', { rid, id: 'b', deletedRids: [] });
  account.do('deleteContainer', { rid });
  const shown = Array.from(periodsOf(account.state, 0), ({ definitions }) =>
    Object.values(definitions.containers)
      .filter(({ databaseRid }) => databaseRid === account.database.rid)
      .map((one) => `${one.definition.id} ${one.definition.defaultTtl}`),
  );
  expect(shown).toEqual([[], ['b 5'], ['c 5'], ['c undefined'], []]);
});

test('a kept container leaves a shard that is being removed', () => {
  const account = accountKeeping(HOUR_MS);
  account.do('addShards', { count: 2 });
  const { rid } = [account.create('a'), account.create('b')].find(({ shards }) => shards[0] === 1);
  account.do('deleteContainer', { rid });
  account.do('removeShards', { count: 1 });
  const move = drainingMove({ state: account.state, offerFor: () => undefined }, () => true);
  expect(account.do(move.kind, move)).toMatchObject({ containerRid: rid, from: 1, to: 0 });
});
