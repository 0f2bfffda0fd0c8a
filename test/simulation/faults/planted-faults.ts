import { expect, vi } from 'vitest';
import type { Violation } from '../checks/violations.ts';
import type { ProductDeploymentOptions } from '../environment/product-deployment.ts';
import type { DeploymentContext } from '../environment/simulation.ts';
import { SCALES, type Scale, type Swarm } from '../workloads/swarm.ts';

/*
 * The product with one fault planted in it, over the same seeds as ever: a simulation that lets it pass is
 * blind to that kind of fault. Faults are planted in the faces of modules, so that the product's code stays
 * as it is.
 */

export const SEEDS_MAX = 200;

/**
 * Which seed is known to notice a fault, by the name of its test, where it is not the first one: it is tried
 * before all others. When the product has changed since and another one finds it, the test says which.
 */
const KNOWN_SEEDS: Readonly<Record<string, number>> = {
  'the winner is decided on arrival': 20,
  'winners are found by whole seconds, then by arrival': 2,
  "a child begins before its parent's last write is in it": 4,
  'the store does not say which items it is about': 1,
  'a reader is taken to have seen whatever its region had': 12,
  'losers are dropped before they are stable': 12,
  'nobody goes back when a region is lost': 52,
  'a delete ends what its origin saw, and nothing else': 12,
  'a put of a deleted incarnation is ignored altogether': 19,
  'tombstones are dropped by their age': 41,
  'a restart forgets losers and marks': 20,
  'the hybrid clock ignores what it receives': 14,
  'each region passes on its own entries only': 11,
  'a split forgets tombstones and losers': 2,
  'a merge does not wait until all regions have what older tokens name': 3,
  'one is listed before it has caught up': 1,
  'children number new items as if each were alone': 12,
  'what waits for other regions is let go when its range is split': 20,
  'one is removed before the others have what it wrote': 20,
  'regions write that are not to': 12,
  'refusals tell of writes that other regions do not have yet': 102,
  'tokens say the same version whatever the members are': 6,
  'a region with an empty disk answers before it has caught up': 8,
  'a region with an empty disk goes on under its old origin': 8,
  'nobody remembers what others had, and a region does not mind who has unknown writes of it': 8,
  'a region does not mind that others know it to have had more': 6,
  'nobody remembers what others had, and views take in what they have forgotten too much for': 34,
  'entries are delivered without what they saw': 8,
  'who reads is not kept waiting for what is not durable yet': 2,
  'what was seen to lose comes back with the next write': 9,
  'increments are overwritten': 22,
  'items that lost their values stay visible': 4,
  'what gives way for its unique values has not lost': 9,
  'a restart forgets conflicts, and that they were for people': 6,
  'marks of conflicts that were dealt with are dropped, stable or not': 7,
  'items lose to items that have lost themselves': 2,
  'a merge procedure that throws over what has changed meanwhile is believed': 28,
  'the store keeps its position and loses an item': 7,
  'nobody remembers what others had: nothing is found, for views are made anew': 34,
  'tombstones are dropped, stable or not': 2,
  'stable is what all members reported, whatever is still under way': 7,
  'operations have no deadline': 4,
  'one of several write regions reads without a lease': 1,
  'deletes at Strong do not wait for other regions': 6,
  'what comes to the store after its time is not noticed': 1,
  'a write forgets what its origin saw lose': 2,
};

export { wrapped } from '../../kit/wrapped.ts';

/** The product is whole again. */
export function uproot(): void {
  vi.resetModules();
  vi.doUnmock('../../../src/merge/index.ts');
  vi.doUnmock('../../../src/causality/index.ts');
  vi.doUnmock('../../../src/replication/pull/pull-session.ts');
  vi.doUnmock('../../../src/replication/pull/causal-buffer.ts');
  vi.doUnmock('../../../src/replication/consistency/lease-holder.ts');
  vi.doUnmock('../../../src/partition/partition.ts');
  vi.doUnmock('../../../src/engine/conflicts/merge-procedure.ts');
  vi.doUnmock('../../../src/engine/consistency/level-items.ts');
  vi.doUnmock('../../../src/engine/requests/deadlines.ts');
  vi.doUnmock('../../../src/engine/items/patch-condition.ts');
  vi.doUnmock('../../../src/replication/consistency/levels.ts');
  vi.doUnmock('../../../src/partition/ttl/expiry.ts');
  vi.doUnmock('../../../src/partition/ttl/due-items.ts');
  vi.doUnmock('../../../src/partition/write/transaction.ts');
  vi.doUnmock('../../../src/partition/write/delivery.ts');
  vi.doUnmock('../../../src/partition/write/cascaded-deletes.ts');
  vi.doUnmock('../../../src/replication/pull/sent-watermarks.ts');
  vi.doUnmock('../../../src/replication/consistency/commit-positions.ts');
  vi.doUnmock('../../../src/partition/write/applied-position.ts');
  vi.doUnmock('../../../src/replication/pull/reports.ts');
  vi.doUnmock('../../../src/partition/gc/horizon.ts');
  vi.doUnmock('../../../src/engine/change-feed/change-position.ts');
  vi.doUnmock('../../../src/region/catching-up.ts');
  vi.doUnmock('../../../src/account/topology/region-roles.ts');
  vi.doUnmock('../../../src/region/jobs/merges.ts');
  vi.doUnmock('../../../src/causality/merged-token.ts');
  vi.doUnmock('../../../src/scan/joined-source.ts');
}

/** Worlds in which a fault was noticed, as they were changed for its test. */
const noticed: { readonly seed: number; readonly adjust: Adjust; readonly scale: Scale }[] = [];

type Adjust = (swarm: Swarm) => Swarm;

const asDrawn: Adjust = (swarm) => swarm;

/** Runs seeds until one fails, the one that is known to first; its first violation. */
export async function firstViolation(
  options: ProductDeploymentOptions = {},
  seedsMax = SEEDS_MAX,
  adjust: Adjust = asDrawn,
  scale: Scale = SCALES.brief,
): Promise<Violation | undefined> {
  const simulate = await loadSimulation(options);
  const name = expect.getState().currentTestName?.split(' > ').at(-1) ?? '';
  const known = KNOWN_SEEDS[name] ?? 0;
  const others = Array.from({ length: seedsMax }, (_, seed) => seed).filter((seed) => seed !== known);
  for (const seed of [known, ...others.slice(0, seedsMax - 1)]) {
    const [violation] = await simulate(seed, adjust, scale);
    if (violation === undefined) continue;
    if (seed !== known) console.log(`found by seed ${seed}: quicker with '${name}' in KNOWN_SEEDS`);
    noticed.push({ seed, adjust, scale });
    return violation;
  }
  return undefined;
}

/** A planted fault is noticed in time. */
export async function expectFound(
  options?: ProductDeploymentOptions,
  adjust?: Adjust,
  scale?: Scale,
): Promise<void> {
  expect(
    await firstViolation(options, SEEDS_MAX, adjust, scale),
    `${SEEDS_MAX} seeds did not find it`,
  ).toBeDefined();
}

/**
 * With nothing planted nothing is found in the worlds in which faults were noticed: it was the faults that
 * were. Worlds as they are drawn are left to `npm run sim`, which plays these and hundreds more.
 */
export async function expectSoundWithout(): Promise<void> {
  const simulate = await loadSimulation({});
  // One of each kind of world.
  const kinds = new Map(noticed.map((world) => [world.adjust, world]));
  kinds.delete(asDrawn);
  const worlds = [...kinds.values()];
  expect(worlds.length, 'worlds of the tests before this one').toBeGreaterThan(0);
  for (const { seed, adjust, scale } of worlds)
    expect(await simulate(seed, adjust, scale), `seed ${seed}, ${adjust}`).toEqual([]);
}

/** Of the product as it is now, with what is planted in it. */
async function loadSimulation(options: ProductDeploymentOptions) {
  vi.resetModules();
  const { simulate } = await import('../environment/simulation.ts');
  const { makeProductDeployment } = await import('../environment/product-deployment.ts');
  const makeDeployment = (context: DeploymentContext) => makeProductDeployment(context, options);
  // Only the faults that are about checkpoints ask for them.
  return async (seed: number, adjust: Adjust, scale: Scale) =>
    (
      await simulate({
        seed,
        makeDeployment,
        adjust: (swarm) => adjust({ ...swarm, checkpointBytes: 0 }),
        scale,
      })
    ).violations;
}
