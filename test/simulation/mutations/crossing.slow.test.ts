import { afterEach, expect, test } from 'vitest';
import { plant, seedsToTry, uproot } from './planted-faults.ts';

/* Each test takes one rule out of the product, which the crossing workload has to notice. */

afterEach(uproot);

/** Replaces some exports of a module. `replace` gets the real ones. */
const replaceIn = (module: string, replace) =>
  plant(module, async (original) => {
    const real = await original();
    return { ...real, ...replace(real) };
  });

async function violationsOf(seed: number, feature: string, hasHomes: boolean): Promise<string[]> {
  const { playCrossing } = await import('../crossing/crossing.ts');
  return (await playCrossing(seed, [feature], hasHomes)).violations;
}

/** Some seed must have this violation, and none at all once the fault is gone. */
async function expectFound(feature: string, expected: RegExp, { hasHomes = false } = {}): Promise<void> {
  const { seeds, noteFound } = seedsToTry(100);
  for (const seed of seeds) {
    if (!(await violationsOf(seed, feature, hasHomes)).some((violation) => expected.test(violation)))
      continue;
    noteFound(seed);
    uproot();
    return expect(await violationsOf(seed, feature, hasHomes)).toEqual([]);
  }
  expect.unreachable(`No seed has the violation ${expected}.`);
}

test('a race for a unique value that discards the older item', () => {
  replaceIn('engine/catalog/merge-policy.ts', () => ({ correctsRaces: () => false }));
  return expectFound('mongoNames', /^mongoNames: lost: setUp/);
});

test('a replay that takes an index for a position', () => {
  replaceIn('merge/replay/elements/tracker.ts', () => ({ trackerFor: () => undefined }));
  return expectFound('sqlCarts', /the line that a note was written for/);
});

test('a copy of a collection that asks only the serving regions', () => {
  replaceIn('account/topology/unshared-writes.ts', () => ({ regionsWithOwnWrites: () => [] }));
  return expectFound('mongoCopies', /^mongoCopies: lost: .*acknowledged/);
});

test('a losing create that takes later increments with it', () => {
  replaceIn('merge/replay/base-filter.ts', ({ BaseFilter }) => ({
    BaseFilter: class extends BaseFilter {
      apply(step) {
        return super.apply({ ...step, program: { ...step.program, version: undefined } });
      }
    },
  }));
  return expectFound('sqlCounters', /^sqlCounters: lost: count/);
});

test('combined increments that forget their times', () => {
  const untimed = (step) => ({ ...step, run: step.run && { ...step.run, trail: undefined } });
  replaceIn('merge/replay/parts.ts', ({ partsOf }) => ({
    partsOf: (steps, ...rest) => partsOf(steps.map(untimed), ...rest),
  }));
  return expectFound('sqlResets', /increments since the reset/);
});

test('a handover of a home without its fence', () => {
  replaceIn('account/deciders/decider.ts', ({ deciderOf }) => ({
    deciderOf: (state, write) => ({ ...deciderOf(state, write), awaited: [] }),
  }));
  return expectFound('sqlCounters', /I21 one region decides/, { hasHomes: true });
});

test('a forced move of a home without its takeover', () => {
  replaceIn('account/deciders/takeovers.ts', () => ({ withTakeover: (_before, change) => change }));
  return expectFound('sqlCounters', /I21 one region decides/, { hasHomes: true });
});
