import { REGION_NAMES, type RegionRole } from '../../../src/account/index.ts';
import type { RegionChanges } from '../../../src/deployment/index.ts';
import { DatabaseError } from '../../../src/errors/index.ts';
import type { Violations } from '../checks/violations.ts';
import type { DeploymentUnderTest, RegionPower } from '../environment/region-under-test.ts';
import type { SimulatedRuntime } from '../environment/simulated-runtime.ts';

export interface ChurnOptions {
  readonly deployment: DeploymentUnderTest;
  readonly runtime: SimulatedRuntime;
  readonly violations: Violations;
  readonly power: RegionPower;
}

/** More would make a world slow, and show nothing else. */
const REGIONS_MAX = 7;
const REGIONS_MIN = 2;

/** Regions that come and go, and the write region that moves, while everything else goes on. */
export class Churn {
  readonly #options: ChurnOptions;
  /** Names are used once: what a region promised is judged by its name. */
  readonly #fresh: string[];
  readonly #under = new Set<Promise<void>>();
  /** Those that were told to go, gone or not. */
  readonly #leaving = new Set<string>();
  readonly counts = new Map<string, number>();
  #changes: RegionChanges | undefined;
  readonly #adding = new Set<string>();
  /** When somebody first tried to give a region up; infinite for never. */
  givenUpAtMs = Number.POSITIVE_INFINITY;

  constructor(options: ChurnOptions) {
    this.#options = options;
    const { deployment, power } = options;
    this.#fresh = REGION_NAMES.filter((name) => !deployment.regions.includes(name));
    this.#changes = deployment.changes?.(power);
  }

  /** How often somebody was told that the write region has moved, in any way. */
  get moves(): number {
    return this.#countOf('write regions replaced') + this.#countOf('write regions moved');
  }

  #countOf(name: string): number {
    return this.counts.get(name) ?? 0;
  }

  add(): boolean {
    const { deployment } = this.#options;
    const name = this.#fresh.shift();
    // Changes wait for their turn: those that were asked for count too.
    const regions = new Set([...deployment.regions, ...this.#adding]);
    if (this.#changes === undefined || name === undefined || regions.size >= REGIONS_MAX) return false;
    this.#adding.add(name);
    return this.#attempt('regions added', (changes) =>
      changes.add(name).finally(() => this.#adding.delete(name)),
    );
  }

  /** Whether a region was asked for that may not be there yet. */
  get isAdding(): boolean {
    return this.#adding.size > 0;
  }

  remove(name: string): boolean {
    const others = this.#options.deployment.regions.filter((one) => one !== name && !this.#leaving.has(one));
    if (this.#changes === undefined || others.length < REGIONS_MIN) return false;
    this.#leaving.add(name);
    return this.#attempt('regions removed', (changes) => changes.remove(name, { isForced: false }));
  }

  failOver(name: string): boolean {
    return this.#attempt('write regions moved', (changes) => changes.failOver(name));
  }

  changeRole(name: string, role: RegionRole): boolean {
    return this.#attempt(`regions given the role ${role}`, (changes) => changes.changeRole(name, role));
  }

  /** Gives a region up; what it returns lets it come back. */
  takeOffline(name: string): (() => void) | undefined {
    this.givenUpAtMs = Math.min(this.givenUpAtMs, this.#options.runtime.elapsedMs);
    const isWriter = this.#options.deployment.regions[0] === name;
    const what = isWriter ? 'write regions replaced' : 'regions given up';
    if (!this.#attempt(what, (changes) => changes.takeOffline(name))) return undefined;
    return () => void this.#attempt('regions come back', (changes) => changes.bringOnline(name));
  }

  /** The server ends in the middle of whatever it does, and begins anew. */
  restart(): boolean {
    const { deployment, power } = this.#options;
    if (this.#changes === undefined || this.#under.size === 0) return false;
    this.#under.clear();
    // Who asked for these gets no answer: they are added when the server has resumed, or never.
    const cutShort = [...this.#adding];
    const forget = () => {
      for (const name of cutShort) this.#adding.delete(name);
    };
    this.#changes = deployment.changes?.(power);
    return this.#attempt('changes cut short', (changes) => changes.resume().finally(forget));
  }

  /** Resolves when nothing is under way, and every region does its part again. */
  async settle(): Promise<void> {
    while (this.#under.size > 0) await Promise.all(this.#under);
    const { deployment, runtime } = this.#options;
    for (const name of deployment.regions) {
      if (deployment.serves?.(name) === false)
        this.#attempt('regions come back', (one) => one.bringOnline(name));
    }
    while (this.#under.size > 0) await Promise.all(this.#under);
    while (deployment.regions.some((name) => deployment.serves?.(name) === false))
      await runtime.sleep(50, 'churn');
  }

  #attempt(what: string, change: (changes: RegionChanges) => Promise<unknown>): boolean {
    if (this.#changes === undefined) return false;
    const { violations } = this.#options;
    const attempt = change(this.#changes).then(
      () => void this.counts.set(what, this.#countOf(what) + 1),
      (error: unknown) => {
        // That something cannot be done now is no surprise.
        if (error instanceof DatabaseError) return;
        violations.report('the process goes on', `${what}: ${String(error)}`);
      },
    );
    const under = attempt.finally(() => this.#under.delete(under));
    this.#under.add(under);
    return true;
  }
}
