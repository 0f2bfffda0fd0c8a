import type { SeededRandom } from '../environment/seeded-random.ts';
import { type Excerpt, includes } from '../runner/excerpt.ts';
import { type Fault, needsLeases, type Ordeal } from '../workloads/swarm.ts';
import { OldDisks } from './old-disks.ts';
import { afflict, type StrikeContext, strike } from './strikes.ts';

/** Cut after cut can keep the last region from ever serving, and requests from ending. */
const UNPACED_MS_MAX = 400_000;

export interface NemesisOptions extends Omit<StrikeContext, 'oldDisks'> {
  readonly random: SeededRandom;
  readonly excerpt: Excerpt;
  /** Gets the name of each strike. */
  readonly acts: string[];
  /** Which share of the planned requests was made: from 0 to 1, or more. */
  readonly progress: () => number;
}

/** Lets each fault of the swarm strike at its own random moments, and undoes it after a while. */
export class Nemesis {
  readonly #options: NemesisOptions;
  readonly #strikes = new Map<string, number>();
  readonly #context: StrikeContext;
  #ordeal: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: NemesisOptions) {
    this.#options = options;
    this.#context = { ...options, oldDisks: new OldDisks(options) };
  }

  /** How often each fault struck. */
  get strikes(): ReadonlyMap<string, number> {
    return this.#strikes;
  }

  /** How often any fault struck. */
  get count(): number {
    let count = 0;
    for (const strikes of this.#strikes.values()) count += strikes;
    return count;
  }

  start(): void {
    const { faults, ordeal } = this.#options.swarm;
    for (const [fault, meanMs] of faults) void this.#haunt(fault, meanMs);
    if (ordeal !== undefined) this.#ordeal = this.#endure(ordeal);
  }

  async #endure(ordeal: Ordeal): Promise<void> {
    const { runtime, random, excerpt, acts } = this.#options;
    const act = 'ordeal.0';
    await runtime.sleep(ordeal.atMs, act);
    const undo = includes(excerpt, act) ? afflict(ordeal, this.#context, random.split(act)) : undefined;
    if (undo === undefined) return;
    this.#strikes.set(`long ${ordeal.kind}`, 1);
    acts.push(act);
    await runtime.sleep(ordeal.ms, act);
    runtime.note(`long ${ordeal.kind} ends`);
    undo();
  }

  /**
   * No new strikes; puts everything right: links (all, or enough of them), disks, machines, power. Resolves
   * when every region does its part again, with the moment from which healing counts: the end of the faults,
   * and later by as long as the changes of regions took that were still under way. Those are faults too.
   */
  async stop(): Promise<number> {
    if (this.#ordeal !== undefined) await this.#ordeal;
    this.#isStopped = true;
    const { network, swarm, driver, runtime } = this.#options;
    runtime.note('faults end');
    const healedAtMs = runtime.elapsedMs;
    network.healAll();
    network.setAllLinks(swarm.link);
    // A region that is yet to be removed may be the only way to another one.
    const isLeaving = swarm.faults.has('removeRegion');
    // Leases are not relayed: who has lost its link to those who give them for good gets none.
    const leavesLinksCut = swarm.leavesLinksCut && !needsLeases(swarm);
    if (leavesLinksCut && !isLeaving) this.#cutToTree();
    for (const name of driver.names) {
      const machine = driver.life(name)?.machine;
      machine?.resume();
      machine?.setDrift(0);
      driver.recover(name);
    }
    await Promise.all(driver.names.map((name) => driver.start(name)));
    const startedAtMs = runtime.elapsedMs;
    await driver.churn.settle();
    if (leavesLinksCut && isLeaving) this.#cutToTree();
    return healedAtMs + runtime.elapsedMs - startedAtMs;
  }

  /** Cuts about half of the links that are not needed to get from every region to every other. */
  #cutToTree(): void {
    const { driver, random, runtime, network } = this.#options;
    const chance = random.split('tree');
    const names = chance.shuffled(driver.names);
    for (const [place, name] of names.entries()) {
      const before = names.slice(0, place);
      const parent = before.length > 0 ? chance.pick(before) : undefined;
      for (const other of before) {
        if (other === parent || chance.chance(0.5)) continue;
        runtime.note(`${name} and ${other} stay apart`);
        network.cut(name, other);
        network.cut(other, name);
      }
    }
  }

  /** Where requests come slowly, faults wait for them. */
  get #isDue(): boolean {
    const { swarm, progress, runtime } = this.#options;
    if (swarm.strikes === Number.POSITIVE_INFINITY) return runtime.elapsedMs < UNPACED_MS_MAX;
    return this.count <= swarm.strikes * progress();
  }

  async #haunt(fault: Fault, meanMs: number): Promise<void> {
    const { runtime, swarm, random, excerpt, acts } = this.#options;
    for (let number = 0; ; number++) {
      const act = `${fault}.${number}`;
      const chance = random.split(act);
      const wait = (mean: number) => runtime.sleep(-Math.log(1 - chance.next()) * mean, fault);
      await wait(meanMs);
      if (this.#isStopped) return;
      if (!this.#isDue) continue;
      const undo = includes(excerpt, act) ? strike(fault, this.#context, chance.split('strike')) : undefined;
      if (undo !== undefined) {
        this.#strikes.set(fault, (this.#strikes.get(fault) ?? 0) + 1);
        acts.push(act);
      }
      await wait(swarm.faultMs);
      // Whatever it was, stopping has undone it.
      if (this.#isStopped) return;
      if (undo === undefined) continue;
      runtime.note(`${fault} ends`);
      undo();
    }
  }
}
