import { expect, test } from 'vitest';
import { LocalNodes } from './local-nodes.ts';
import { PROBE_TIMEOUT_MS } from './workspace.ts';

test.each([
  ['late late ready late late', 'ready'],
  ['late late late', 'down'],
  ['refused', 'down'],
])('after the health checks "%s", a ready node is %s', async (answers, health) => {
  let [nowMs, answer] = [0, ''];
  const probe = async () => {
    if (answer === 'late') nowMs += PROBE_TIMEOUT_MS;
    return answer === 'ready';
  };
  const nodes = new LocalNodes({ runtime: { monotonicMs: () => nowMs }, probe });
  nodes.all.push({ ports: {}, health: 'ready', timeouts: 0 });
  for (answer of answers.split(' ')) await nodes.checkHealth();
  expect(nodes.all[0].health).toBe(health);
});
