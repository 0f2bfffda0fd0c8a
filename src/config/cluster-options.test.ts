import { expect, test } from 'vitest';
import { NODE_OPTIONS, readClusterFlags } from './index.ts';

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
