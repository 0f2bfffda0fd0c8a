import { DatabaseError, type ErrorCode } from '../../../src/errors/index.ts';
import type { Ledger } from '../checks/ledger.ts';
import type { Violations } from '../checks/violations.ts';
import { type DeploymentDriver, ENDED, whileAlive } from '../environment/deployment-driver.ts';
import type { Conflict, RegionUnderTest } from '../environment/region-under-test.ts';
import type { SeededRandom } from '../environment/seeded-random.ts';
import type { SimulatedRuntime } from '../environment/simulated-runtime.ts';
import type { Swarm } from './swarm.ts';

export interface PeopleOptions {
  readonly driver: DeploymentDriver;
  readonly ledger: Ledger;
  readonly runtime: SimulatedRuntime;
  readonly swarm: Swarm;
  readonly violations: Violations;
}

const LOOK_EVERY_MS = 250;
/**
 * Somebody was faster; or the entry stays for the next look, because the write region has yet to hear that
 * others have caught up, or is copying a seed. An entry that stays too long violates I20.
 */
const HARMLESS: readonly ErrorCode[] = ['NotFound', 'StalenessBoundReached', 'ServiceUnavailable'];

/** Those who look at the conflicts feed, and deal with what is in it. */
export class People {
  readonly #options: PeopleOptions;
  #dealt = 0;
  #found = 0;

  constructor(options: PeopleOptions) {
    this.#options = options;
  }

  /** How many entries they took away. */
  get dealt(): number {
    return this.#dealt;
  }

  /** How many entries a region showed once the world was quiet. */
  get found(): number {
    return this.#found;
  }

  /** Where one region writes, whatever a failover left behind is there, too. */
  get #hasFeed(): boolean {
    const { conflicts, account, uniqueValues } = this.#options.swarm;
    return conflicts !== 'lastWriter' || account !== 'multi' || uniqueValues > 0;
  }

  /** Somebody takes away one entry that the region shows; rejects as the region does. */
  async dealWithOne(region: RegionUnderTest, chance: SeededRandom): Promise<void> {
    const entries = await feedOf(region);
    if (entries.length > 0) await this.#settle(region, chance.pick(entries));
  }

  /** In a quiet world: all regions come to show the same entries, those that their logs demand. */
  async compareAll(observe: () => Promise<void>, deadlineMs: number): Promise<void> {
    const { runtime, violations } = this.#options;
    if (!this.#hasFeed) return;
    for (;;) {
      await observe();
      const problem = await this.#difference();
      if (problem === undefined) return;
      if (runtime.elapsedMs >= deadlineMs) {
        violations.report('I13 conflicts are what lost and was not dealt with', problem);
        return;
      }
      await runtime.sleep(LOOK_EVERY_MS, 'people');
    }
  }

  /** Somebody takes away whatever any region shows now. */
  async dealWithAll(): Promise<void> {
    if (!this.#hasFeed) return;
    const { driver } = this.#options;
    const open = driver.open();
    // Entries are dealt with where writes are made.
    const writing = open.filter(({ name }) => !driver.isReadRegion(name));
    for (const life of writing) {
      const entries = await whileAlive(life, () => feedOf(life.region));
      if (entries === ENDED) continue;
      for (const entry of entries) await whileAlive(life, () => this.#settle(life.region, entry));
    }
  }

  /** What keeps the feeds from being what logs demand; undefined for nothing. */
  async #difference(): Promise<string | undefined> {
    for (const life of this.#options.driver.open()) {
      const { name, region } = life;
      const entries = await whileAlive(life, () => feedOf(region));
      if (entries === ENDED) return `${name} went down before it showed its feed`;
      const shown = entries.map((entry) => entry.name).sort();
      const expected = this.#demanded(name).sort();
      if (String(shown) !== String(expected)) {
        return `the feed of ${name} shows [${shown}], its logs demand [${expected}]`;
      }
      this.#found = Math.max(this.#found, shown.length);
    }
    return undefined;
  }

  #demanded(region: string): string[] {
    const { ledger, swarm } = this.#options;
    return ledger.partitions().flatMap((number) =>
      [...ledger.log(region, number).items.values()].flatMap((item) => {
        const open = item.conflicts();
        // What the procedure has yet to decide is for nobody else.
        return swarm.conflicts !== 'procedure' ? open : open.filter((one) => item.referred.has(one));
      }),
    );
  }

  async #settle(region: RegionUnderTest, { id }: Conflict): Promise<void> {
    try {
      await region.settle?.(id);
      this.#dealt += 1;
    } catch (error) {
      if (!(error instanceof DatabaseError) || !HARMLESS.includes(error.code)) throw error;
    }
  }
}

function feedOf(region: RegionUnderTest): Promise<Conflict[]> {
  return region.conflicts?.() ?? Promise.resolve([]);
}
