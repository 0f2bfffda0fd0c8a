import { expect, test } from 'vitest';
import { AccountView } from '../account-view.ts';
import { decide } from '../commands/apply-command.ts';
import { withChanges } from '../directory/account-change.ts';
import { encodeChange } from '../directory/directory-log.ts';
import { applyCommand, chooseLogGroups, initialAccountState, logGroupsOf, SHARDS_MAX } from '../index.ts';

function accountOf(count: number) {
  const state = initialAccountState({
    id: 'a',
    tokenSecret: 's',
    regions: ['A', 'B', 'C'],
    multipleWriteRegions: false,
    consistency: { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 },
  });
  const logGroups = Array.from({ length: count - 1 }, (_, index) =>
    index < 63 ? 'default' : `g${(index + 1) >> 6}`,
  );
  return count === 1 ? state : grown(state, count, { logGroups });
}

const grown = (state, count, more = {}) => applyCommand(state, { kind: 'addShards', count, ...more }).state;
const changeOf = (state, command) => decide(new AccountView(state), command).change;
const SHRINK = { kind: 'changeQuorum', expectedEpoch: 1, origins: [1, 2] };
const IN_SHARD = { kind: 'inShard', shard: 1, command: SHRINK };

test("the entry of one shard's change is as large with 4,096 shards as with 2", () => {
  const [few, many] = [2, SHARDS_MAX].map((count) => encodeChange(changeOf(accountOf(count), IN_SHARD)));
  expect(many.length).toBe(few.length);
  expect(many.length).toBeLessThan(500);
});

test('adding a shard logs only its record', () => {
  const change = changeOf(accountOf(40), { kind: 'addShards', count: 41 });
  expect([Object.keys(change.shards), change.fields.shards]).toEqual([['40'], undefined]);
});

test('a logged change of one shard leaves the others as they were', () => {
  const state = accountOf(3);
  const { shards } = withChanges(state, [JSON.parse(JSON.stringify(changeOf(state, IN_SHARD)))]);
  expect(shards.map(({ quorum }) => quorum.origins.length)).toEqual([3, 2, 3]);
});

test('a running account gains no shard during a failover, or past the limit', () => {
  const online = { isOnline: true };
  const { state } = applyCommand(accountOf(2), { kind: 'beginHandover', to: 'B' });
  expect(() => grown(state, 3, online)).toThrow('A failover is in progress');
  expect(() => grown(accountOf(2), SHARDS_MAX + 1, online)).toThrow('from 2 to 4096 shards');
});

test('a quorum change that was sent before the account grew changes only shard 0', () => {
  const { shards } = applyCommand(accountOf(2), SHRINK).state;
  expect(shards.map(({ quorum }) => quorum.origins.length)).toEqual([2, 3]);
});

test('new shards even out the log groups, and keep their group through every change', () => {
  const logGroups = chooseLogGroups(accountOf(2), ['default', 'b', 'c'], 5);
  expect(logGroups).toEqual(['b', 'c', 'b', 'c', 'default']);
  let state = grown(accountOf(2), 7, { logGroups });
  for (const command of [
    { ...IN_SHARD, shard: 2 },
    { kind: 'takeOffline', region: 'C' },
  ])
    state = applyCommand(state, command).state;
  expect(logGroupsOf(state)).toEqual(['default', 'default', ...logGroups]);
});

test('a log group takes 64 shards', () => {
  expect(() => grown(accountOf(64), 65)).toThrow("'default' would have 65 shards");
  expect(() => grown(accountOf(2), 67, { logGroups: Array(65).fill('b') })).toThrow("'b' would have 65");
});
