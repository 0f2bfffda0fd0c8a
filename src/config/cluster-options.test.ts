import { expect, test } from 'vitest';
import { INIT_OPTIONS, NODE_OPTIONS, readClusterFlags, UP_OPTIONS } from './index.ts';

const read = (argv, env = {}) => readClusterFlags(NODE_OPTIONS, [], argv, env);
const [ONE, TWO] = ['postgres://u:secret@a,b/db?sslmode=require', 'postgresql://c/db'];

test('log groups come from repeated flags, or from one variable', () => {
  const expected = new Map(Object.entries({ one: ONE, two: TWO }));
  expect(read([`--log-group=one=${ONE}`, '--log-group', `two=${TWO}`]).logGroups).toEqual(expected);
  expect(read([], { ORRERY_LOG_GROUP: `one=${ONE} two=${TWO}` }).logGroups).toEqual(expected);
});

test.each([
  [[ONE], 'must be NAME=postgres://'],
  [['one=file'], 'must be NAME=postgres://'],
  [[`a.b=${ONE}`], 'must be NAME=postgres://'],
  [[`default=${ONE}`], 'the group of --log'],
  [[`one=${ONE}`, `one=${TWO}`], 'twice'],
])('the log groups %j are refused without their password', (groups, reason) => {
  const problems = read(groups.map((group) => `--log-group=${group}`));
  expect(problems).toEqual([expect.stringContaining(reason)]);
  expect(problems[0]).not.toContain('secret');
});

test("cluster up gives a region Azure's spelling, and cluster init the one of its credentials", () => {
  const regionsOf = (table, flag) => readClusterFlags(table, [], [flag], {}).start.regions;
  expect(regionsOf(UP_OPTIONS, '--regions=westus')).toEqual(['West US']);
  expect(regionsOf(INIT_OPTIONS, '--region=westus=https://us.example.com')).toEqual(['westus']);
});
