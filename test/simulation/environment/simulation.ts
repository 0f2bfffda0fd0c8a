import type { OperationRecord } from '../checks/client-history.ts';
import { judgeClients } from '../checks/client-verdicts.ts';
import { Ledger } from '../checks/ledger.ts';
import { Lifetimes } from '../checks/lifetimes.ts';
import { Observer } from '../checks/observer.ts';
import { judgeRestores } from '../checks/restores.ts';
import { type Invariant, type Violation, Violations } from '../checks/violations.ts';
import { Nemesis } from '../faults/nemesis.ts';
import type { Excerpt } from '../runner/excerpt.ts';
import { Bank } from '../workloads/bank.ts';
import { People } from '../workloads/people.ts';
import { type Story, writeStory } from '../workloads/story.ts';
import { drawSwarm, isTimeCausal, levelOf, SCALES, type Scale, type Swarm } from '../workloads/swarm.ts';
import { Tailers } from '../workloads/tailers.ts';
import { Workload } from '../workloads/workload.ts';
import { DeploymentDriver, type RegionLife, textOf, whileAlive } from './deployment-driver.ts';
import type { DeploymentUnderTest } from './region-under-test.ts';
import { SeededRandom } from './seeded-random.ts';
import { SimulatedNetwork } from './simulated-network.ts';
import { SimulatedRuntime } from './simulated-runtime.ts';
import { Trace } from './trace.ts';
import type { World } from './world.ts';

/** What a deployment is made of in a simulation. */
export interface DeploymentContext {
  readonly runtime: SimulatedRuntime;
  readonly network: SimulatedNetwork;
  readonly random: SeededRandom;
  readonly swarm: Swarm;
}

export type MakeDeployment = (context: DeploymentContext) => Promise<DeploymentUnderTest>;

export interface SimulationOptions {
  readonly seed: number;
  readonly makeDeployment: MakeDeployment;
  /** Default: the small one. */
  readonly scale?: Scale;
  /** Default: everything happens. */
  readonly excerpt?: Excerpt;
  /** Changes the world that the seed draws: for tests of one thing. */
  readonly adjust?: (swarm: Swarm) => Swarm;
  readonly traceSink?: (line: string) => void;
}

export interface SimulationResult {
  readonly seed: number;
  readonly violations: readonly Violation[];
  /** Hash of all that happened: equal for two runs of one seed, or something real leaked in. */
  readonly digest: string;
  /** How often each thing happened: kinds of faults, outcomes of requests, states that were judged. */
  readonly counts: ReadonlyMap<string, number>;
  readonly simulatedMs: number;
  /** Names of the requests and strikes that happened, in order: see Excerpt. */
  readonly acts: readonly string[];
  /** What clients and faults did, one line each, in order. */
  readonly story: () => string[];
  readonly recentLines: readonly string[];
}

/** From the end of all faults: by when vectors are equal (I2), and siblings and marks are gone (I20). */
const HEAL_MS_MAX = 30_000;
const SETTLE_MS_MAX = 60_000;
const OBSERVE_EVERY_MS = 500;
const SIMULATED_MS_MAX = 3_600_000;

/** The world that a seed draws. */
export function swarmOf(seed: number, scale: Scale): Swarm {
  return drawSwarm(new SeededRandom(seed).split('swarm'), scale);
}

/** One seed, from the start of all regions to the judgement. */
export async function simulate(options: SimulationOptions): Promise<SimulationResult> {
  const trace = new Trace(options.traceSink);
  const random = new SeededRandom(options.seed);
  const runtime = new SimulatedRuntime({ random: random.split('runtime'), trace });
  const network = new SimulatedNetwork({ runtime, random: random.split('network') });
  const { scale = SCALES.small, excerpt = {} } = options;
  const drawn = swarmOf(options.seed, scale);
  const adjusted = options.adjust?.(drawn) ?? drawn;
  const swarm = { ...adjusted, regions: adjusted.regions.slice(0, excerpt.regions) };
  network.setAllLinks(swarm.link);
  const violations = new Violations(() => runtime.elapsedMs);
  const counts = new Map<string, number>();
  const story: Story = { notes: runtime.notes, records: [], queries: [], acts: [] };
  const world = { runtime, network, swarm, violations, random, counts, excerpt, story };

  let isDone = false;
  let phase = '';
  const enter = (name: string) => {
    phase = `${name}, which began at ${runtime.elapsedMs.toFixed(0)} ms`;
  };
  const fail = (error: unknown) => violations.report('the process goes on', textOf(error));
  process.on('unhandledRejection', fail);
  try {
    void live(world, options.makeDeployment, enter)
      .catch(fail)
      .finally(() => {
        isDone = true;
      });
    await runtime.run({ untilMs: SIMULATED_MS_MAX, isDone: () => isDone });
    if (!isDone) violations.report('the process goes on', `a standstill in ${phase}`);
  } catch (error) {
    fail(error);
  } finally {
    process.off('unhandledRejection', fail);
  }
  for (const [name, count] of Object.entries(network.counts)) counts.set(`frames ${name}`, count);
  return {
    seed: options.seed,
    violations: violations.list,
    digest: trace.digest(),
    counts,
    simulatedMs: runtime.elapsedMs,
    acts: story.acts,
    story: () => writeStory(story, violations.list),
    recentLines: trace.recent(60),
  };
}

/** `enter` is told of each phase, so that a standstill can name the one that never ended. */
async function live(
  world: World,
  makeDeployment: MakeDeployment,
  enter: (phase: string) => void,
): Promise<void> {
  const { runtime, network, swarm, violations, random, counts, story } = world;
  enter('the start');
  const deployment = await makeDeployment({ runtime, network, random: random.split('planet'), swarm });
  const ledger = new Ledger({
    violations,
    lifetimes: new Lifetimes(swarm),
    nowMs: () => runtime.elapsedMs,
    isTimeCausal: isTimeCausal(swarm),
    isUnique: swarm.uniqueValues > 0,
  });
  deployment.onChange?.(() => ledger.fence(deployment.fences?.() ?? []));
  const onWiped = (region: string) => ledger.forget(region);
  deployment.onSeeded?.((region, lastWrite) => ledger.noteSeed(region, lastWrite));
  // What it promised is judged by what it wrote.
  const onRemoved = (life: RegionLife) => observer.follow(life);
  const driver = new DeploymentDriver({ ...world, deployment, skewMs: swarm.skewMs, onWiped, onRemoved });
  const observer = new Observer({ ...world, driver, ledger });
  const progress = () => workload.progress;
  const chance = random.split('nemesis');
  const nemesis = new Nemesis({ ...world, driver, acts: story.acts, random: chance, progress });
  const hadEnough = () => nemesis.count >= swarm.strikesMin;
  const people = new People({ ...world, driver, ledger });
  const workload = new Workload({ ...world, driver, people, random: random.split('workload'), hadEnough });

  const tailers = new Tailers({ ...world, deployment, driver, ledger, random: random.split('tailers') });
  const bank = new Bank(world, driver);

  await Promise.all(driver.names.map((name) => driver.start(name)));
  await workload.makeShared();
  await workload.writeAlone();
  enter('the workload');
  nemesis.start();
  const tailing = tailers.run();
  const banking = bank.run();
  const observing = observer.run(OBSERVE_EVERY_MS);
  await Promise.all([workload.run(), workload.collect()]);
  enter('the end of the faults');
  bank.stop();
  const healedAtMs = await nemesis.stop();
  observer.stop();
  tailers.stop();
  await observing;
  enter('the healing');
  const isHealed = await heals(world, { observer, people }, healedAtMs);
  enter('the last requests of tailers and bank');
  // Not before: a reader may rest for longer than healing is allowed to take.
  await tailing;
  await banking;
  if (isHealed) {
    enter('the judgement of the bank');
    await bank.judgeEnd();
    enter('the last reading of logs, queries and change feeds');
    await readsAll(world, { driver, observer, tailers });
    tailers.judgeEnd();
    judgeClients(world, { driver, ledger, workload, observer, deployment });
    enter('the restores');
    for (const { region } of driver.open().slice(0, 1))
      await judgeRestores({ ...world, deployment, ledger, bank }, region);
  }
  enter('the closing of regions');
  for (const life of driver.open()) await whileAlive(life, () => life.region.close());

  countAll(world, { driver, ledger, observer, workload, tailers, nemesis, people });
  for (const [what, count] of deployment.tally?.() ?? []) counts.set(what, count);
  countOutcomes(workload.records, counts);
}

interface Cast {
  readonly driver: DeploymentDriver;
  readonly ledger: Ledger;
  readonly observer: Observer;
  readonly workload: Workload;
  readonly tailers: Tailers;
  readonly nemesis: Nemesis;
  readonly people: People;
}

/** How much of everything there was. */
function countAll(world: World, cast: Cast): void {
  const { counts } = world;
  const { driver, ledger, observer, workload, tailers, nemesis, people } = cast;
  countWorld(world, ledger);
  counts.set('states judged', observer.judged);
  counts.set('answers of change feeds', tailers.answers);
  counts.set('changes shown', tailers.changes);
  counts.set('queries judged', observer.queries + workload.queries.length);
  counts.set('requests', workload.made);
  counts.set('operations', workload.records.length + workload.queries.length);
  counts.set('strikes', nemesis.count);
  counts.set('conflicts in the feed at the end', people.found);
  counts.set('conflicts dealt with', people.dealt);
  for (const [change, count] of driver.churn.counts) counts.set(change, count);
  counts.set('regions removed unread', driver.removedUnread);
  counts.set('regions removed whose heir was lost', driver.disinherited);
  if (world.swarm.account === 'strong') counts.set('quorum sets lost whole', Number(driver.hasLostQuorum));
  counts.set('disks found damaged', driver.replaced);
  counts.set('disks found outdated', driver.foundOutdated);
  counts.set('views made anew for an older disk', driver.remembered);
  for (const [fault, strikes] of nemesis.strikes) counts.set(`fault ${fault}`, strikes);
}

/** What kind of world it was. */
function countWorld({ swarm, counts }: World, ledger: Ledger): void {
  counts.set('entries', sum(ledger.partitions().map((number) => ledger.universe(number).size)));
  counts.set(`account ${swarm.account}`, 1);
  counts.set(`level ${levelOf(swarm)}, ${swarm.account === 'multi' ? 'several write' : 'one writes'}`, 1);
  counts.set(`topology ${swarm.topology}`, 1);
  counts.set(`conflicts ${swarm.conflicts}`, 1);
  if (swarm.uniqueValues > 0) {
    counts.set('items that gave way', ledger.countGivenWay());
    counts.set(`unique keys, conflicts ${swarm.conflicts}`, 1);
  }
  if (swarm.defaultTtl !== undefined) counts.set('worlds with a time to live', 1);
  if (swarm.defaultTtl !== undefined && swarm.uniqueValues === 0) {
    counts.set('items taken away after their time', countExpiries(ledger));
  }
}

function countOutcomes(records: readonly OperationRecord[], counts: Map<string, number>): void {
  const add = (name: string) => counts.set(name, (counts.get(name) ?? 0) + 1);
  for (const { outcome, request } of records) {
    add(`${request.kind} ${outcome?.kind === 'refused' ? outcome.code : (outcome?.kind ?? 'pending')}`);
    if (outcome?.kind === 'ok' && request.level !== undefined) add(`read relaxed to ${request.level}`);
    if (outcome?.kind === 'ok' && request.shape !== undefined) add(`patch that does ${request.shape}`);
    if (outcome?.kind === 'unknown') add(`unknown: ${outcome.reason}`);
  }
}

/** I2 and I20, both counted from the end of all faults. Whether vectors became equal at all. */
async function heals(
  world: World,
  cast: Pick<Cast, 'observer' | 'people'>,
  healedAtMs: number,
): Promise<boolean> {
  const { runtime, counts, violations } = world;
  const { observer, people } = cast;
  const judgeTime = (what: string, invariant: Invariant, msMax: number) => {
    const ms = Math.ceil(runtime.elapsedMs - healedAtMs);
    counts.set(`longest ms until ${what}`, ms);
    if (ms > msMax) violations.report(invariant, `it took ${ms} ms until ${what}`);
  };
  if (!(await becomesQuiet(world, observer))) return false;
  judgeTime('vectors are equal', 'I2 quiet regions have equal vectors', HEAL_MS_MAX);
  await people.compareAll(() => observer.observe(), healedAtMs + SETTLE_MS_MAX);
  await becomesSettled(world, observer, people);
  judgeTime('nothing is left over', 'I20 siblings and marks go away', SETTLE_MS_MAX);
  return true;
}

/** I2: once nothing is in the way any more, all regions reach the same vectors. */
async function becomesQuiet({ runtime, violations }: World, observer: Observer): Promise<boolean> {
  const deadlineMs = runtime.elapsedMs + HEAL_MS_MAX;
  for (;;) {
    await observer.observe();
    const differences = observer.differences();
    if (differences.length === 0) return true;
    if (runtime.elapsedMs >= deadlineMs) {
      violations.report('I2 quiet regions have equal vectors', differences.slice(0, 5).join('; '));
      return false;
    }
    await runtime.sleep(100, 'heal');
  }
}

/**
 * All logs are read to their ends. A region may go down meanwhile: to install a seed, or because this reading
 * is the first to find its log damaged. Then all is read once more, when the region has its data again.
 */
async function readsAll(
  world: World,
  { driver, observer, tailers }: Pick<Cast, 'driver' | 'observer' | 'tailers'>,
): Promise<void> {
  for (;;) {
    const lives = driver.open();
    await observer.judgeEnd();
    // The end of an item that has expired meanwhile may be on its way to regions where readers look for it.
    if (!(await becomesQuiet(world, observer))) return;
    await tailers.catchUp();
    const hasReadAll = lives.filter(({ machine }) => !machine.isHalted).length === driver.names.length;
    if (hasReadAll || !(await becomesQuiet(world, observer))) return;
  }
}

/** I20: and then, as people deal with what is for them, forget what nobody needs any more. */
async function becomesSettled(
  { runtime, violations }: World,
  observer: Observer,
  people: People,
): Promise<void> {
  const deadlineMs = runtime.elapsedMs + SETTLE_MS_MAX;
  for (;;) {
    const unsettled = observer.unsettled();
    if (unsettled.length === 0) return;
    if (runtime.elapsedMs >= deadlineMs) {
      violations.report('I20 siblings and marks go away', `still there: ${unsettled.slice(0, 5).join('; ')}`);
      return;
    }
    await people.dealWithAll();
    await runtime.sleep(250, 'settle');
    await observer.observe();
  }
}

function countExpiries(ledger: Ledger): number {
  const changes = ledger.partitions().flatMap((number) => [...ledger.changes(number)]);
  return changes.filter(({ operation }) => operation.kind === 'expire').length;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
