import { afterEach, expect, test, vi } from 'vitest';
import type { Invariant } from './checks/violations.ts';
import { expectSoundWithout, firstViolation, SEEDS_MAX, uproot } from './faults/planted-faults.ts';
import type { Swarm } from './workloads/swarm.ts';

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

/** Replaces methods of a class of the product. */
function plantMethods(module: string, name: string, methods: object): void {
  vi.doMock(module, async (original) => {
    const exported = await original<Record<string, { prototype: object }>>();
    Object.assign(exported[name]?.prototype ?? {}, methods);
    return exported;
  });
}

async function expectBroken(invariant: Invariant, adjust: (swarm: Swarm) => Swarm): Promise<void> {
  expect((await firstViolation({}, SEEDS_MAX, adjust))?.invariant).toBe(invariant);
}

test('operations have no deadline', async () => {
  const endless = { begin: () => ({ end: () => true }) };
  plantMethods('../../src/engine/requests/deadlines.ts', 'Deadlines', endless);
  const waiting = (swarm: Swarm): Swarm => ({ ...boundedEverywhere(swarm), account: 'strong' });
  await expectBroken('operations end in time', (swarm) => ({ ...waiting(swarm), hasFileLogs: true }));
});

test('one of several write regions reads without a lease', async () => {
  plantMethods('../../src/replication/consistency/levels.ts', 'Levels', { holdsLease: () => true });
  await expectBroken('I16 what the level promises', boundedEverywhere);
});

test('deletes at Strong do not wait for other regions', async () => {
  vi.doMock('../../src/engine/consistency/level-items.ts', async (original) => {
    type Shell = { delete: (target: unknown) => Promise<unknown> };
    const { LevelItems, ...others } = await original<{ LevelItems: new (...all: unknown[]) => Shell }>();
    return {
      ...others,
      LevelItems: class extends LevelItems {
        constructor(inner: Shell, options: unknown) {
          super(inner, options);
          this.delete = (target) => inner.delete(target);
        }
      },
    };
  });
  await expectBroken('I16 what the level promises', deletingAtStrong);
});

test('filters of patches always hold', async () => {
  plantMethods('../../src/engine/items/patch-condition.ts', 'PatchCondition', { require: () => undefined });
  const filtering = (swarm: Swarm): Swarm => ({
    ...swarm,
    hasPatchShapes: true,
    mix: { ...swarm.mix, patch: 1 },
  });
  await expectBroken('filters hold at the origin', filtering);
});

test('nothing planted, nothing found', async () => {
  await expectSoundWithout();
});
