import { expect, test } from 'vitest';
import { LocalNodes } from './local-nodes.ts';
import { PROBE_TIMEOUT_MS } from './workspace.ts';

/** The probes that pass, or the time after which none has answered. */
const ANSWERS = {
  ready: ['/writable', '/ready', '/alive'],
  unready: ['/alive'],
  stopping: [],
  refused: 0,
  late: PROBE_TIMEOUT_MS,
  overslept: 3 * PROBE_TIMEOUT_MS,
};

test.each([
  ['late', {}, 'down'],
  ['late late ready late late', { lease: 6_000 }, 'ready'],
  ['late late late', { lease: 6_000 }, 'down'],
  ['late late', { other: 'down' }, 'ready'],
  ['overslept', {}, 'ready'],
  ['refused', { other: 'down' }, 'down'],
  ['unready', {}, 'alive'],
  ['refused unready', {}, 'changing'],
  ['stopping', {}, 'changing'],
])('after the health checks "%s" with %j, a ready node is %s', async (answers, given, health) => {
  const { lease = 2_000, other = 'ready' } = given;
  let [nowMs, answer] = [0, undefined];
  const statusOf = async (_address, path) => {
    if (Array.isArray(answer)) return answer.includes(path) ? 200 : 503;
    nowMs += answer;
  };
  const nodes = new LocalNodes({
    runtime: { monotonicMs: () => nowMs },
    options: { flags: { values: { lease } } },
    programs: { get: () => ({ pid: 1 }) },
    statusOf,
  });
  nodes.all.push({ ports: {}, health: 'ready' }, { ports: {}, health: other });
  for (answer of answers.split(' ').map((name) => ANSWERS[name])) await nodes.check(nodes.all[0]);
  expect(nodes.all[0].health).toBe(health);
});
