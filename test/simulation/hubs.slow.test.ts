import { afterEach, expect, test, vi } from 'vitest';
import { type AccountState, type Directory, findRegion, hubOf } from '../../src/account/index.ts';
import { type Dot, StabilityTracker, type VersionVector } from '../../src/causality/index.ts';
import type { Log } from '../../src/log/index.ts';
import { decodeEntry } from '../../src/partition/index.ts';
import { seeds } from '../kit/properties.ts';
import { PATH, RegionDeployment } from '../kit/region-deployment.ts';
import { expectRefusal, haunt } from '../kit/troubles.ts';
import { wrapped } from '../kit/wrapped.ts';
import { nameOf } from './checks/model-item.ts';
import type { SimulatedMachine } from './environment/simulated-runtime.ts';

/*
 * I15 for the hub. Priorities change and regions go offline while all write the same few items, links and
 * machines fail, and each region hears of the account's changes late: so for a while two take themselves
 * for the hub. Their decisions have to form one sequence all the same, in the order of their epochs.
 */

const LIFE_MS = 30_000;
const KEYS = ['x', 'y'];

const HIGHER_WINS = `function resolver(incoming, existing, isTombstone, conflicting) {
  var other = existing || conflicting[0];
  if (incoming.value < other.value) return;
  __.replaceDocument(other._self, { id: other.id, pk: 'p', value: incoming.value });
}`;

/** An entry that ends conflicts or refers them to people, as its maker's log took it. */
interface Decision {
  readonly region: string;
  readonly dot: Dot;
  readonly context: VersionVector;
  readonly conflicts: readonly string[];
  /** The account, as far as the region had heard. */
  readonly state: AccountState;
}

/** Tells of each change `delayMs` late, and of none while the machine stands still. */
function heardLate(directory: Directory, machine: SimulatedMachine, delayMs: number): Directory {
  type Listener = Parameters<Directory['onChange']>[0];
  const listeners = new Set<Listener>();
  const unheard: Parameters<Listener>[] = [];
  let { state } = directory;
  const hearNext = () => {
    const [change] = unheard.splice(0, 1);
    if (change === undefined) return;
    [state] = change;
    for (const listener of listeners) listener(...change);
  };
  directory.onChange((...change) => {
    unheard.push(change);
    machine.after(delayMs, hearNext);
  });
  return {
    ...directory,
    get state() {
      return state;
    },
    onChange: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
  };
}

function decisionsIn(entries: readonly Uint8Array[], region: string, state: AccountState): Decision[] {
  return entries.flatMap((bytes) =>
    decodeEntry(bytes).changes.flatMap(({ operation }) => {
      if (operation.kind !== 'settle' && operation.kind !== 'refer') return [];
      const { dot, context, conflicts } = operation;
      const isOwn = dot.origin === findRegion(state, region)?.origin;
      return isOwn ? [{ region, dot, context, conflicts: conflicts.map(nameOf), state }] : [];
    }),
  );
}

async function openDeployment(seed: number, durable: Decision[]): Promise<RegionDeployment> {
  const deployment = await RegionDeployment.open({
    seed,
    regions: ['A', 'B', 'C', 'D', 'E'].slice(0, 2 + (seed % 4)),
    multipleWriteRegions: true,
    link: { delayMs: 5 + (seed % 7) * 20, jitterMs: (seed % 3) * 30 },
    container: { conflictResolutionPolicy: { mode: 'Custom', conflictResolutionProcedure: 'resolver' } },
    interpose: (own, region, machine) => {
      const directory = heardLate(own.directory, machine, 1_500 * machine.random() ** 2);
      const append: Log['append'] = async (partition, tail, entries) => {
        const decisions = decisionsIn(entries, region, directory.state);
        const lsn = await own.log.append(partition, tail, entries);
        durable.push(...decisions);
        return lsn;
      };
      return { directory, log: wrapped(own.log, { append }) };
    },
  });
  const scripts = deployment.region('A').engine.scripts;
  await deployment.until(
    scripts.create({ ...PATH, kind: 'storedProcedure' }, { id: 'resolver', body: HIGHER_WINS }),
  );
  await deployment.run(2_000);
  return deployment;
}

async function writeAlong(deployment: RegionDeployment, region: string, endMs: number): Promise<void> {
  const chance = deployment.random.split(`writer ${region}`);
  while (deployment.runtime.elapsedMs < endMs) {
    await deployment.runtime.sleep(chance.between(0, 1_000), 'think');
    const [key = ''] = chance.shuffled(KEYS);
    const value = chance.next();
    deployment.machine(region).schedule(0, 'request', () => {
      deployment.write(region, key, value).catch(expectRefusal);
    });
  }
}

async function moveHub(deployment: RegionDeployment, endMs: number): Promise<void> {
  const { runtime, changes, directory } = deployment;
  const chance = deployment.random.split('move');
  while (runtime.elapsedMs < endMs) {
    await runtime.sleep(chance.between(50, 4_000), 'stay');
    if (chance.chance(0.8)) {
      await directory.execute({ kind: 'changePriorities', regions: chance.shuffled(deployment.names) });
      continue;
    }
    const { region } = hubOf(directory.state);
    await changes.takeOffline(region);
    await runtime.sleep(chance.between(100, 3_000), 'away');
    await changes.bringOnline(region).catch(expectRefusal);
    while (directory.state.regions.some(({ phase }) => phase !== undefined) && runtime.elapsedMs < endMs)
      await runtime.sleep(100, 'return');
  }
}

/** The decisions in the order in which they became durable. In the end all regions agree, on everything. */
async function live(seed: number): Promise<Decision[]> {
  const decisions: Decision[] = [];
  const deployment = await openDeployment(seed, decisions);
  const endMs = deployment.runtime.elapsedMs + LIFE_MS;
  const writers = deployment.names.map((region) => writeAlong(deployment, region, endMs));
  await deployment.until(Promise.all([...writers, haunt(deployment, endMs), moveHub(deployment, endMs)]));
  deployment.heal();
  await deployment.run(30_000);
  const outcomeIn = async (region: string) => ({
    values: await Promise.all(KEYS.map((key) => deployment.read(region, key))),
    open: deployment.region(region).status().partitions[0]?.conflicts,
    forPeople: (await deployment.region(region).engine.conflicts.list(PATH)).length,
  });
  const [first, ...others] = await deployment.until(Promise.all(deployment.names.map(outcomeIn)));
  for (const other of others) expect(other).toEqual(first);
  expect(first?.open).toBe(first?.forPeople);
  await deployment.close();
  expect(deployment.failures).toEqual([]);
  return decisions;
}

function violationIn(decisions: readonly Decision[]): string | undefined {
  const decided = new Set<string>();
  for (const [place, { region, dot, context, conflicts, state }] of decisions.entries()) {
    const made = `${nameOf(dot)} of ${region} in epoch ${state.epoch}`;
    if (hubOf(state).region !== region) return `${made} is no decision of the hub`;
    const before = decisions[place - 1];
    if (before !== undefined && before.dot.origin !== dot.origin) {
      if (before.state.epoch >= state.epoch) return `${made} follows one in epoch ${before.state.epoch}`;
      if (!context.covers(before.dot)) return `${made} knows nothing of ${nameOf(before.dot)}`;
    }
    if (conflicts.some((conflict) => decided.has(conflict))) return `${made} decides ${conflicts} again`;
    for (const conflict of conflicts) decided.add(conflict);
  }
  return undefined;
}

const SEEDS = seeds(12);
/** Seed 6 shows the planted bug. The others are tried only if a change of the product alters its history. */
const SEARCHED_SEEDS = Array.from({ length: 12 }, (_, index) => 6 + index);

afterEach(() => {
  vi.restoreAllMocks();
});

test('hubs decide one after the other, each knowing what those before it decided', async () => {
  let successions = 0;
  for (const seed of SEEDS) {
    const decisions = await live(seed);
    expect(violationIn(decisions), `seed ${seed}`).toBeUndefined();
    successions += decisions.filter(
      ({ region }, place) => region !== (decisions[place - 1]?.region ?? region),
    ).length;
  }
  expect(successions).toBeGreaterThan(SEEDS.length);
});

test('a hub that does not wait to have heard of all regions is found', async () => {
  vi.spyOn(StabilityTracker.prototype, 'hasHeardAll').mockReturnValue(true);
  let violation: string | undefined;
  for (const seed of SEARCHED_SEEDS) violation ??= violationIn(await live(seed));
  expect(violation).toMatch(/knows nothing|follows one/);
});
