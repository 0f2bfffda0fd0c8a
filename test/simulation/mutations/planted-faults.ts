/*
 * Mutation tests run the product with one planted fault. The simulator must report the invariant that the
 * test names, or it is blind to that kind of fault. Faults are module mocks, so the product's code stays.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, vi } from 'vitest';
import type { Invariant, Violation } from '../checks/violations.ts';
import type { ProductDeploymentOptions } from '../environment/product-deployment.ts';
import { SCALES, type Scale, type Swarm } from '../workloads/swarm.ts';

const SEEDS_MAX = 200;
const CRASH = 'the process goes on';
/** The seed that finds each fault, by the name of its test. `ORRERY_SIM_REFRESH` rewrites the file. */
const KNOWN_SEEDS = new URL('known-seeds.json', import.meta.url);

/** An invariant of the checkers, or the message of the product's own check that stops the region first. */
type Expected = Exclude<Invariant, typeof CRASH> | RegExp;
type Adjust = (swarm: Swarm) => Swarm;

const asDrawn: Adjust = (swarm) => swarm;
const mocked: string[] = [];
/** The adjusted worlds in which faults were found, one of each kind. */
const noticed = new Map<Adjust, { readonly seed: number; readonly scale: Scale }>();

/** Mocks a module, given by its path below `src`, until `uproot`. */
export function plant(module: string, factory: Parameters<typeof vi.doMock>[1]): void {
  const path = `../../../src/${module}`;
  mocked.push(path);
  // Test files share their modules, and one that an earlier file has loaded would keep the original.
  vi.resetModules();
  vi.doMock(path, factory);
}

/** Replaces methods of one of the product's classes. */
export function plantMethods(module: string, name: string, methods: object): void {
  plant(module, async (original) => {
    const exported = await original();
    Object.assign(exported[name].prototype, methods);
    return exported;
  });
}

/** Removes all planted faults. */
export function uproot(): void {
  vi.resetModules();
  for (const path of mocked.splice(0)) vi.doUnmock(path);
}

const readKnownSeeds = (): Record<string, number> => JSON.parse(readFileSync(KNOWN_SEEDS, 'utf8'));

export function knownSeed(testName: string): number {
  return readKnownSeeds()[testName] ?? 0;
}

function noteNewSeed(testName: string, seed: number): void {
  if (process.env.ORRERY_SIM_REFRESH !== '1') {
    console.log(`The known seed of '${testName}' is stale. See test/simulation/README.md to renew it.`);
    return;
  }
  const entries = Object.entries({ ...readKnownSeeds(), [testName]: seed }).sort();
  writeFileSync(KNOWN_SEEDS, `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`);
}

/** The seeds for the running test, the known one first. Tell `noteFound` which one finds the fault. */
export function seedsToTry(count: number) {
  const name = expect.getState().currentTestName?.split(' > ').at(-1) ?? '';
  const known = knownSeed(name);
  const noteFound = (seed: number) => seed === known || noteNewSeed(name, seed);
  return { seeds: new Set([known, ...Array(count).keys()]), noteFound };
}

/** Violations after a crash do not count: a mock that merely throws would cause them too. */
export function breaks(violations: readonly Violation[], expected: Expected): boolean {
  const decisive = violations.find(({ invariant }) => invariant === CRASH || invariant === expected);
  if (decisive?.invariant !== CRASH) return decisive !== undefined;
  return expected instanceof RegExp && expected.test(decisive.message);
}

/** Plays seeds, the known one first, until the planted fault breaks `expected`. */
export async function expectFound(
  expected: Expected,
  options: ProductDeploymentOptions = {},
  adjust: Adjust = asDrawn,
  scale: Scale = SCALES.brief,
): Promise<void> {
  const simulate = await loadSimulation(options);
  const { seeds, noteFound } = seedsToTry(SEEDS_MAX);
  const others = new Map<Invariant, string>();
  for (const seed of seeds) {
    const violations = await simulate(seed, adjust, scale);
    if (breaks(violations, expected)) {
      noteFound(seed);
      if (adjust !== asDrawn) noticed.set(adjust, { seed, scale });
      return;
    }
    for (const { invariant, message } of violations) others.set(invariant, `${invariant}: ${message}`);
  }
  expect.unreachable([`None of ${SEEDS_MAX} seeds broke "${expected}".`, ...others.values()].join('\n'));
}

export async function expectNothingFound(
  seeds: readonly number[],
  adjust: Adjust,
  scale?: Scale,
): Promise<void> {
  const simulate = await loadSimulation({});
  for (const seed of seeds) expect(await simulate(seed, adjust, scale), `seed ${seed}`).toEqual([]);
}

/**
 * The control: without the faults, the worlds of the tests before this one break nothing. Unadjusted worlds
 * are left to `npm run sim`.
 */
export async function expectSoundWithout(): Promise<void> {
  const simulate = await loadSimulation({});
  expect(noticed.size, 'worlds of the tests before this one').toBeGreaterThan(0);
  for (const [adjust, { seed, scale }] of noticed)
    expect(await simulate(seed, adjust, scale), `seed ${seed}, ${adjust}`).toEqual([]);
  noticed.clear();
}

/** Loads the product with the faults that are planted now. */
export async function loadSimulation(options: ProductDeploymentOptions) {
  vi.resetModules();
  const { simulate } = await import('../environment/simulation.ts');
  const { makeProductDeployment } = await import('../environment/product-deployment.ts');
  return async (seed: number, adjust = asDrawn, scale: Scale = SCALES.brief) => {
    const { violations } = await simulate({
      seed,
      scale,
      makeDeployment: (context) => makeProductDeployment(context, options),
      // Only the faults that concern checkpoints or the bank ask for them.
      adjust: (swarm) => adjust({ ...swarm, checkpointBytes: 0, hasBank: false }),
    });
    return violations;
  };
}
