/**
 * Crosses features with events. In each region, one client for each of the seed's `FEATURES` works
 * while each of the `EVENTS` happens once, in a drawn order and often during another. Then the regions must
 * converge, the ledger must account for every write, and each feature's own checks must hold.
 */
import { expect } from 'vitest';
import { takesWrites } from '../../../src/account/index.ts';
import { CREATE_KEYSPACE } from '../../kit/cql-client.ts';
import { SeededRandom } from '../environment/seeded-random.ts';
import { EVENTS } from './event-table.ts';
import { FEATURES } from './feature-table.ts';
import { type NamedFeature, World } from './world.ts';

const REGIONS = ['A', 'B', 'C'];
const THINK_MS_MAX = 1_200;
const ROUND_MS = 1_500;
const STEP_TIMEOUT_MS = 25_000;
const RUN_MS_MAX = 240_000;
const SETTLE_MS = 20_000;
/** These come from a check or a mistake in a feature. Any other error leaves a request's outcome open. */
const OWN_ERRORS = ['AssertionError', 'TypeError', 'ReferenceError'];

export interface Outcome {
  /** Each begins with the name of its feature. */
  readonly violations: string[];
  /** The events and the writes of the features with violations. */
  readonly story: string[];
}

/** Seeds 1 to this number share all features among them, and so does each later group of as many. */
export const SEEDS_IN_GROUP = 5;

function featuresOf(seed: number): string[] {
  const names = new SeededRandom(Math.ceil(seed / SEEDS_IN_GROUP)).shuffled(Object.keys(FEATURES));
  return names.filter((_, at) => at % SEEDS_IN_GROUP === seed % SEEDS_IN_GROUP);
}

/** In every second group of seeds, the containers have homes that keep changing. */
export const drawsHomes = (seed: number): boolean => Math.ceil(seed / SEEDS_IN_GROUP) % 2 === 0;

export async function playCrossing(
  seed: number,
  names = featuresOf(seed),
  hasHomes = false,
): Promise<Outcome> {
  const features = names.map((name) => {
    const [api, make] = FEATURES[name];
    return { name, api, read: ({ all }) => all(), ...make(name, api) };
  });
  const world = await World.open(seed, features, hasHomes);
  try {
    return await world.regions.until(world.within(RUN_MS_MAX, new Run(world).play()));
  } finally {
    world.restores.close();
    await world.regions.close();
  }
}

class Run {
  readonly #world: World;
  readonly #violations = new Set<string>();
  /** By feature and step: true once it has run to its end, and until then its last error. */
  readonly #progress = new Map<string, unknown>();
  #isOver = false;

  constructor(world: World) {
    this.#world = world;
  }

  async play(): Promise<Outcome> {
    const world = this.#world;
    const { features, regions, ledger } = world;
    await (await world.connect({ api: 'cassandra' }, 'A')).cql(CREATE_KEYSPACE);
    for (const feature of features)
      await feature.setUp(this.#actor(feature, await world.connect(feature, 'A'), 'setUp'));
    await regions.runtime.sleep(1_000, 'replication');
    await world.restores.backUp();
    const clients = features.flatMap((feature) =>
      [...REGIONS, 'D'].map((region) => this.#work(feature, region)),
    );
    if (world.homes) {
      await world.homes.setAll();
      world.unfinished.push(world.homes.keepChanging(() => this.#isOver));
    }
    const events = world.random.shuffled(Object.keys(EVENTS));
    while (events.length > 0) await this.#befall(events, world.random.shuffled(REGIONS).slice(1));
    this.#isOver = true;
    await Promise.all([...clients, ...world.unfinished]);
    // The kit starts a restarted region's APIs, and so their background jobs, with its first client.
    for (const region of regions.names) await world.connect({ api: 'mongo' }, region);
    await regions.runtime.sleep(SETTLE_MS, 'convergence');
    for (const feature of features)
      await this.#judge(feature).catch((error) => this.#note(feature.name, error));
    for (const [step, last] of this.#progress) if (last !== true) this.#note(`${step} never succeeds`, last);
    for (const failure of regions.failures) this.#note('a region', failure.stack ?? failure);
    const violations = [...this.#violations];
    const failed = features.filter(({ name }) => violations.some((line) => line.startsWith(name)));
    const writes = failed.flatMap(({ name }) =>
      ledger.writesOf(name).map((write) => `${name} ${ledger.describe(write)}`),
    );
    return { violations, story: [...world.story, ...writes] };
  }

  /** Plays the next event. Another may begin and end during it, as long as a region is left for that one. */
  async #befall(events: string[], [region, ...others]: string[]): Promise<void> {
    const [world, name] = [this.#world, events.pop()];
    world.tell(`${name} begins (${region})`);
    await EVENTS[name](world, region, async () => {
      await world.pause();
      if (events.length > 0 && others.length > 0 && world.random.chance(0.6))
        await this.#befall(events, others);
    });
    world.tell(`${name} ends`);
    if (world.random.chance(0.5)) await world.pause();
  }

  #actor({ name }: NamedFeature, client, step: string, random = undefined) {
    const {
      ledger,
      regions: { runtime },
    } = this.#world;
    const record = (claim, send) =>
      ledger.record({ ...claim, feature: name, step, region: client.region, atMs: runtime.elapsedMs }, send);
    return { ...client, random, record, round: Math.floor(runtime.elapsedMs / ROUND_MS) };
  }

  async #work(feature: NamedFeature, region: string): Promise<void> {
    const world = this.#world;
    const { runtime, directory } = world.regions;
    const random = world.regions.random.split(`${feature.name} ${region}`);
    let client: object | undefined;
    let life: unknown;
    const take = async (step: string) => {
      if (life !== world.regions.region(region)) client = undefined;
      life = world.regions.region(region);
      client ??= await world.connect(feature, region);
      await feature.steps[step](this.#actor(feature, client, step, random));
      if (feature.always && random.chance(0.1)) feature.always(await feature.read(client));
    };
    // A handover is brief, so few features must write more often to meet one.
    const thinkMsMax = THINK_MS_MAX * (world.homes ? Math.min(1, world.features.length / 5) : 1);
    for (; !this.#isOver; await runtime.sleep(random.between(10, thinkMsMax), 'think time')) {
      if (!world.serves(region) || !takesWrites(directory.state, region)) continue;
      const step = random.pick(Object.keys(feature.steps));
      const key = `${feature.name} ${step}`;
      try {
        await world.within(STEP_TIMEOUT_MS, take(step));
        this.#progress.set(key, true);
      } catch (error) {
        if (OWN_ERRORS.includes(error.name))
          this.#note(`${feature.name} in ${region} at ${Math.round(runtime.elapsedMs)} ms`, error);
        if (this.#progress.get(key) !== true) this.#progress.set(key, error);
        client = undefined;
      }
    }
  }

  async #judge(feature: NamedFeature): Promise<void> {
    const { ledger, regions, restores, homes } = this.#world;
    const { name } = feature;
    for (const violation of homes?.judge(name) ?? []) this.#note(name, violation);
    const rows = await this.#converged(feature, name);
    for (const violation of ledger.judge(name, rows)) this.#note(name, violation);
    feature.always?.(rows);
    for (const region of regions.names)
      await feature.finally?.(rows, await this.#world.connect(feature, region), ledger.writesOf(name));
    for (const { as, atMs, isComplete } of restores.done.filter((restore) => restore.name === name)) {
      const restored = await this.#converged(feature, as);
      for (const violation of isComplete ? ledger.judge(name, restored, atMs) : [])
        this.#note(`${name} restored to ${atMs} ms`, violation);
      feature.always?.(restored);
    }
  }

  async #converged(feature: NamedFeature, container: string) {
    const views = [];
    for (const region of this.#world.regions.names)
      views.push(await feature.read(await this.#world.connect(feature, region, container)));
    for (const view of views.slice(1)) {
      expect(view, `${container} in all regions`).toEqual(views[0]);
      expect(JSON.stringify(view), 'the order of fields').toBe(JSON.stringify(views[0]));
    }
    return views[0];
  }

  #note(subject: string, problem): void {
    this.#violations.add(`${subject}: ${problem.message ?? problem}`);
    if (problem.showDiff)
      this.#world.tell(
        `${subject} has ${JSON.stringify(problem.actual)}\nfor ${JSON.stringify(problem.expected)}`,
      );
  }
}
