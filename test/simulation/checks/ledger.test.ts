import { expect, test } from 'vitest';
import { hybridTime, VersionVector } from '../../../src/causality/index.ts';
import type { Put } from '../../../src/merge/index.ts';
import { SeededRandom } from '../environment/seeded-random.ts';
import { START_UNIX_MS } from '../environment/simulated-runtime.ts';
import { drawSwarm, SCALES } from '../workloads/swarm.ts';
import { inspectedLog } from './inspected-log.ts';
import { Ledger } from './ledger.ts';
import { Lifetimes } from './lifetimes.ts';
import { Violations } from './violations.ts';

function putOf(n: number): Put {
  const time = hybridTime(START_UNIX_MS + n);
  const body = Buffer.from(JSON.stringify({ value: `v${n}` }));
  const context = new VersionVector([[1, n - 1]]);
  return { kind: 'put', dot: { origin: 1, n }, context, time, incarnation: 7, priority: undefined, body };
}

test('who follows a log while another does takes no entry for a second one', async () => {
  const lifetimes = new Lifetimes(drawSwarm(new SeededRandom(1), SCALES.small));
  const violations = new Violations(() => 0);
  const ledger = new Ledger({ violations, lifetimes, isTimeCausal: true, nowMs: () => 0 });
  const log = inspectedLog('k', [putOf(1), putOf(2), putOf(3)]);
  const follow = () => ledger.follow({ region: 'A', origin: 9 }, log);
  await Promise.all([follow(), follow()]);
  expect(violations.list).toEqual([]);
  expect(ledger.log('A', 0).entries.map(({ dot }) => dot.n)).toEqual([1, 2, 3]);
});
