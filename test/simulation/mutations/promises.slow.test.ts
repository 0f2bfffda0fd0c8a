import { afterEach, expect, test } from 'vitest';
import type { Swarm } from '../workloads/swarm.ts';
import {
  breaks,
  expectFound,
  expectSoundWithout,
  loadSimulation,
  plant,
  plantMethods,
  uproot,
} from './planted-faults.ts';

/* Faults that one checker each is there for: it has to be the one that finds it. See planted-faults.ts. */

afterEach(uproot);

const PLAIN = { conflicts: 'lastWriter', uniqueValues: 0, defaultTtl: undefined } as const;

const deletingAtStrong = (swarm: Swarm): Swarm => ({
  ...swarm,
  ...PLAIN,
  account: 'strong',
  mix: { ...swarm.mix, delete: 0.3 },
});

/** Regions are cut off for longer than the bound, and nothing else goes wrong. */
const boundedEverywhere = (swarm: Swarm): Swarm => ({
  ...swarm,
  ...PLAIN,
  ...{ account: 'multi', level: 'BoundedStaleness', withToken: 0, tokens: 'anybody' },
  ...{ faults: new Map([['isolate', 2_000]]), faultMs: 10_000 },
});

test('operations have no deadline', async () => {
  const endless = { begin: () => ({ end: () => true }) };
  plantMethods('engine/requests/deadlines.ts', 'Deadlines', endless);
  const waiting = (swarm: Swarm): Swarm => ({ ...boundedEverywhere(swarm), account: 'strong' });
  await expectFound('operations end in time', {}, (swarm) => ({ ...waiting(swarm), hasFileLogs: true }));
});

test('one of several write regions reads without a lease', async () => {
  plantMethods('replication/consistency/levels.ts', 'Levels', { holdsLease: () => true });
  await expectFound('I16 what the level promises', {}, boundedEverywhere);
});

test('each write region takes all of K', async () => {
  plant('region/account-facts.ts', async (original) => {
    const facts = await original();
    return { ...facts, levelDemand: (state) => ({ ...facts.levelDemand(state), sharers: [] }) };
  });
  const busy = (swarm: Swarm): Swarm => ({
    ...boundedEverywhere(swarm),
    ...{ requests: 1_200, thinkMs: 15 * swarm.clients, throughput: 400, hasFileLogs: false },
    faults: new Map([['isolate', 300]]),
  });
  await expectFound('I16 what the level promises', {}, busy);
});

test('deletes at Strong do not wait for other regions', async () => {
  plant('engine/consistency/consistency-layer.ts', async (original) => {
    const { withConsistency } = await original();
    return {
      withConsistency: (inner, ...rest) => ({ ...withConsistency(inner, ...rest), delete: inner.delete }),
    };
  });
  await expectFound('I16 what the level promises', {}, deletingAtStrong);
});

test('filters of patches always hold', async () => {
  plant('sql/execution/resource-query.ts', async (original) => ({
    ...(await original()),
    matchesCondition: () => true,
  }));
  const filtering = (swarm: Swarm): Swarm => ({
    ...swarm,
    hasPatchShapes: true,
    mix: { ...swarm.mix, patch: 1 },
  });
  await expectFound('filters hold at the origin', {}, filtering);
});

test('a mock that merely throws breaks no invariant', async () => {
  plantMethods('partition/partition.ts', 'Partition', {
    write: () => Promise.reject(new TypeError('a broken mock')),
  });
  const violations = await (await loadSimulation({}))(0);
  expect(breaks(violations, /a broken mock/)).toBe(true);
  for (const { invariant } of violations) expect(breaks(violations, invariant), invariant).toBe(false);
});

test('nothing planted, nothing found', async () => {
  await expectSoundWithout();
});
