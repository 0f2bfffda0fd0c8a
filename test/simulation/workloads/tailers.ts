import { VersionVector } from '../../../src/causality/index.ts';
import { DatabaseError } from '../../../src/errors/index.ts';
import { checkChanges, checkVersions, type ShownChange } from '../../checkers/change-history.ts';
import type { Version } from '../../checkers/session-history.ts';
import { isRewrite, itemValue, valueIn } from '../checks/item-value.ts';
import type { Ledger } from '../checks/ledger.ts';
import type { Violations } from '../checks/violations.ts';
import { isMade } from '../environment/container-under-test.ts';
import { type DeploymentDriver, type RegionLife, textOf } from '../environment/deployment-driver.ts';
import type { ChangePage, DeploymentUnderTest, RegionUnderTest } from '../environment/region-under-test.ts';
import type { SeededRandom } from '../environment/seeded-random.ts';
import type { SimulatedRuntime } from '../environment/simulated-runtime.ts';
import type { Swarm } from './swarm.ts';

export interface TailersOptions {
  readonly swarm: Swarm;
  readonly deployment: Pick<DeploymentUnderTest, 'onChange'>;
  readonly driver: DeploymentDriver;
  readonly ledger: Ledger;
  readonly runtime: SimulatedRuntime;
  readonly random: SeededRandom;
  readonly violations: Violations;
}

interface Kind {
  readonly mode: 'latest' | 'all';
  /** How long it rests between two looks, in milliseconds on average. */
  readonly restMs: number;
  /** How likely it is to look elsewhere next time. */
  readonly hops: number;
}

/** By partition. */
type Vectors = ReadonlyMap<number, VersionVector>;

interface Answer {
  readonly atMs: number;
  readonly changes: readonly ShownChange[];
  /** What the regions had that nobody had given up; undefined when those were all. */
  readonly countedOn: Vectors | undefined;
}

/** Who follows the container's changes, from one region to the next. */
interface Tailer extends Kind {
  readonly name: string;
  readonly chance: SeededRandom;
  readonly answers: Answer[];
  /** What was there when it began, by partition; more than it was told of then, if anything. */
  readonly began: Map<number, VersionVector>;
  region: string;
  place: string | undefined;
  /** See Answer: at every moment since it asked last. */
  countedOn?: Vectors | undefined;
}

type OpenLife = RegionLife & { readonly region: RegionUnderTest };

/** One that is always there, one that comes by now and then, one that stays where it is. */
const KINDS: readonly Kind[] = [
  { mode: 'latest', restMs: 120, hops: 0.5 },
  { mode: 'latest', restMs: 3_000, hops: 1 },
  { mode: 'latest', restMs: 300, hops: 0 },
];
const HISTORIAN: Kind = { mode: 'all', restMs: 400, hops: 0.5 };
/** A healed region shows all that there is within a while. */
const CATCH_UP_MS_MAX = 300_000;
/** Small pages end in many places. Whoever has thousands of changes left to read asks for more at once. */
const PAGE_ITEMS_MAX = 5;
const CATCH_UP_ITEMS_MAX = 50;

/** I17: whoever follows one continuation, in whichever regions, is told of everything, last as it is. */
export class Tailers {
  readonly #options: TailersOptions;
  readonly #tailers: readonly Tailer[];
  #isStopped = false;
  #answers = 0;

  constructor(options: TailersOptions) {
    const { random, deployment, driver, swarm } = options;
    this.#options = options;
    this.#tailers = [...KINDS, ...(swarm.keepsHistory ? [HISTORIAN] : [])].map((kind, place) => {
      const name = `tailer ${place}`;
      const chance = random.split(name);
      const region = chance.pick(driver.names);
      return { ...kind, name, chance, region, answers: [], began: new Map(), place: undefined };
    });
    // While one waits for its answer a region may be given up, or come back, or both.
    deployment.onChange?.(() => {
      const now = this.#countedOn();
      for (const tailer of this.#tailers) tailer.countedOn = common(tailer.countedOn, now);
    });
  }

  /** How many answers they got, and how many changes those showed. */
  get answers(): number {
    return this.#answers;
  }

  get changes(): number {
    return this.#tailers.reduce((sum, { answers }) => sum + changesIn(answers).length, 0);
  }

  async run(): Promise<void> {
    const { runtime } = this.#options;
    const follow = async (tailer: Tailer) => {
      while (!this.#isStopped) {
        await runtime.sleep(-Math.log(1 - tailer.chance.next()) * tailer.restMs, 'tail');
        if (!this.#isStopped) await this.#look(tailer);
      }
    };
    await Promise.all(this.#tailers.map(follow));
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** In a quiet world: reads all that is left. */
  async catchUp(): Promise<void> {
    const { runtime, driver } = this.#options;
    // There is nothing to read where regions have no change feed.
    const [life] = driver.open();
    if (life !== undefined && life.region.changes === undefined) return;
    for (const tailer of this.#tailers) {
      const deadlineMs = runtime.elapsedMs + CATCH_UP_MS_MAX;
      // Once more after the end, perhaps in another region.
      for (let ends = 0; ends < 2 && runtime.elapsedMs < deadlineMs;) {
        const page = await this.#look(tailer, CATCH_UP_ITEMS_MAX);
        if (page?.isModified === false) ends += 1;
        if (page === undefined) await runtime.sleep(100, 'tail');
      }
    }
  }

  /** Judges what each was shown, when all of them have caught up. */
  judgeEnd(): void {
    const { violations } = this.#options;
    for (const tailer of this.#tailers) {
      const [problem] = this.#problemsOf(tailer);
      if (problem !== undefined)
        violations.report('I17 change feeds miss nothing', `${tailer.name} (${tailer.mode}): ${problem}`);
    }
  }

  async #look(tailer: Tailer, itemsMax = PAGE_ITEMS_MAX): Promise<ChangePage | undefined> {
    const { driver, runtime } = this.#options;
    const { chance, name, hops } = tailer;
    const isGone = !driver.names.includes(tailer.region);
    if (chance.chance(hops) || isGone) tailer.region = chance.pick(driver.names);
    const itemCountMax = chance.integer(1, itemsMax);
    const life = driver.serving().find((one) => one.name === tailer.region);
    // A region that does not know yet that its disk is an old one cannot promise anything, and others may ask
    // it.
    const isVoid = () => driver.names.some((one) => driver.isOutdated(one));
    if (life === undefined || isVoid()) return undefined;
    tailer.countedOn = this.#countedOn();
    const asked = this.#ask(life, tailer, itemCountMax);
    const page = await Promise.race([asked, life.ended.then(() => undefined)]);
    if (page === undefined || isVoid()) return undefined;
    this.#answers += 1;
    if (tailer.place === undefined) this.#noteBeginning(tailer);
    tailer.place = page.place;
    const countedOn = common(tailer.countedOn, this.#countedOn());
    const changes = page.items.map(({ key, text = '' }) => ({
      key,
      text,
      version: text === '' ? '' : valueIn(text),
    }));
    if (changes.length > 0 || countedOn !== undefined)
      tailer.answers.push({ atMs: runtime.elapsedMs, changes, countedOn });
    runtime.record(`${name} ${life.name} ${changes.map(({ version }) => version).join(' ')}`);
    return page;
  }

  /** See Answer. */
  #countedOn(): Vectors | undefined {
    const { driver, ledger } = this.#options;
    const names = driver.countedOn();
    if (names.length === driver.names.length) return undefined;
    const vectorOf = (number: number) => {
      const all = new VersionVector();
      for (const name of names)
        all.join(driver.life(name)?.region?.partition(number)?.vector ?? ledger.log(name, number).vector);
      return all;
    };
    return new Map(ledger.partitions().map((number) => [number, vectorOf(number)]));
  }

  #noteBeginning({ began }: Tailer): void {
    for (const [number, there] of this.#options.driver.vectors()) {
      const vector = began.get(number) ?? new VersionVector();
      vector.join(there);
      began.set(number, vector);
    }
  }

  #ask(life: OpenLife, { mode, place }: Tailer, itemCountMax: number): Promise<ChangePage | undefined> {
    const { driver, violations } = this.#options;
    const { machine, region, name } = life;
    return new Promise((resolve) => {
      machine.schedule(0, 'changes', () => {
        const asked = region.changes?.(mode, place, itemCountMax) ?? Promise.resolve(undefined);
        asked.then(resolve, (error: unknown) => {
          const isRefusal = error instanceof DatabaseError && error.code !== 'InternalServerError';
          const isExpected = machine.isHalted || driver.expectsFailure(life);
          if (!isExpected && (!isRefusal || error.code === 'BadRequest'))
            violations.report('the process goes on', `${name} told no changes: ${textOf(error)}`);
          resolve(undefined);
        });
      });
    });
  }

  #problemsOf(tailer: Tailer): string[] {
    const { driver, ledger } = this.#options;
    const [name = ''] = driver.names;
    const region = driver.life(name)?.region;
    if (region?.changes === undefined) return [];
    return ledger.partitions().flatMap((number) => {
      const { vector, items } = ledger.log(name, number);
      const isHere = ({ key }: ShownChange) => items.has(key);
      const final = this.#finalTexts(region, name, number);
      const isLost = this.#lostBeyond(number, vector, tailer.answers);
      const fenced = [...ledger.changes(number)].filter((change) => ledger.isFenced(change));
      const shown = new Set(changesIn(tailer.answers).map(({ version }) => version));
      const isShown = fenced.some(
        ({ operation }) => operation.kind === 'put' && shown.has(itemValue(operation.body)),
      );
      if (isShown && !driver.hasLostQuorum) return ['it was shown a write that is fenced'];
      if (tailer.mode === 'all') {
        const writes = this.#writesSince(number, vector, tailer.began.get(number) ?? new VersionVector());
        return checkVersions(changesIn(tailer.answers).filter(isHere), { isLost, writes, final });
      }
      const versions = this.#versionsIn(number);
      const versionOf = (value: string) => (isMade(value) ? undefined : versions.get(value));
      for (const [key, text] of final) if (text === '') final.delete(key);
      const pages = tailer.answers.map(({ changes, countedOn }) => ({
        changes: changes.filter(isHere),
        there: countedOn && new Map(countedOn.get(number)?.entries()),
      }));
      const written = this.#textsIn(number);
      const isMerged = ({ text }: ShownChange) => !written.has(text);
      return checkChanges(pages, { isLost, versionOf, isMerged, last: new Map(vector.entries()), final });
    });
  }

  /** What each item is, or that it is gone: those of which it can be said. */
  #finalTexts(region: RegionUnderTest, name: string, number: number): Map<string, string> {
    const { ledger, runtime } = this.#options;
    const final = new Map<string, string>();
    for (const [key, { visible }] of ledger.log(name, number).items) {
      if (ledger.lifetimes.mayBeOver(visible, runtime.elapsedMs)) continue;
      const put = region.partition(number)?.lookup(key)?.visible;
      final.set(key, put === undefined ? '' : Buffer.from(put.body).toString());
    }
    return final;
  }

  /** Values that were written after `began`, and are not lost. */
  #writesSince(number: number, last: VersionVector, began: VersionVector): Set<string> {
    const values = new Set<string>();
    const { ledger } = this.#options;
    for (const change of ledger.changes(number)) {
      const { operation } = change;
      if (ledger.isFenced(change)) continue;
      if (operation.kind !== 'put' || !last.covers(operation.dot) || began.covers(operation.dot)) continue;
      values.add(itemValue(operation.body));
    }
    return values;
  }

  /** Tells what is due to no write that is left, in `last`. */
  #lostBeyond(
    number: number,
    last: VersionVector,
    answers: readonly Answer[],
  ): (change: ShownChange) => boolean {
    const { ledger } = this.#options;
    const values = this.#writesSince(number, last, new VersionVector());
    // Ends have no values to be told by: where one of an item was lost, it may be the one that was shown.
    const ends = { kept: new Set<string>(), lost: new Set<string>() };
    for (const { key, operation } of ledger.changes(number)) {
      const isEnd = operation.kind === 'delete' || operation.kind === 'expire' || operation.kind === 'settle';
      if (isEnd) ends[last.covers(operation.dot) ? 'kept' : 'lost'].add(key);
    }
    const isUntold = ({ atMs }: Answer) => ledger.hasUntold(number, { fromMs: atMs, toMs: atMs });
    const untold = new Set(changesIn(answers.filter(isUntold)));
    return (change) => {
      const { key, version } = change;
      if (version !== '') return !values.has(version);
      return !ends.kept.has(key) || ends.lost.has(key) || untold.has(change);
    };
  }

  #textsIn(number: number): Set<string> {
    const texts = new Set<string>();
    for (const { operation } of this.#options.ledger.changes(number))
      if (operation.kind === 'put') texts.add(Buffer.from(operation.body).toString());
    return texts;
  }

  #versionsIn(number: number): Map<string, Version> {
    const versions = new Map<string, Version>();
    const seen = new Set<string>();
    for (const { operation } of this.#options.ledger.changes(number)) {
      if (operation.kind !== 'put') continue;
      const { dot, context, body } = operation;
      // A rewritten value stands for two versions, so it orders nothing.
      if (isRewrite(operation) && seen.has(itemValue(body))) versions.delete(itemValue(body));
      else versions.set(itemValue(body), { ...dot, context: new Map(context.entries()) });
      seen.add(itemValue(body));
    }
    return versions;
  }
}

function changesIn(answers: readonly Answer[]): ShownChange[] {
  return answers.flatMap(({ changes }) => changes);
}

/** What is in both; undefined for all there is. */
function common(one: Vectors | undefined, other: Vectors | undefined): Vectors | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  return new Map([...one].map(([number, vector]) => [number, vector.meet(other.get(number) ?? vector)]));
}
