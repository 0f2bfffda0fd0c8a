import { DatabaseError } from '../../../src/errors/index.ts';
import { isRefusal, type OperationRecord, type Outcome } from '../checks/client-history.ts';
import { valueIn } from '../checks/item-value.ts';
import type { QueryRecord } from '../checks/query-history.ts';
import type { Violations } from '../checks/violations.ts';
import { type DeploymentDriver, type RegionLife, textOf } from '../environment/deployment-driver.ts';
import type { ClientRequest, ClientResult, RegionUnderTest } from '../environment/region-under-test.ts';
import type { SeededRandom } from '../environment/seeded-random.ts';
import type { SimulatedRuntime } from '../environment/simulated-runtime.ts';
import { type Excerpt, includes, lastRequest } from '../runner/excerpt.ts';
import { elementsIn } from './lists.ts';
import type { People } from './people.ts';
import { type Client, nameOf, RequestDraws } from './request-draws.ts';
import type { Story } from './story.ts';
import type { Swarm } from './swarm.ts';

export interface WorkloadOptions {
  readonly swarm: Swarm;
  readonly driver: DeploymentDriver;
  readonly runtime: SimulatedRuntime;
  readonly random: SeededRandom;
  readonly violations: Violations;
  readonly people: People;
  readonly excerpt: Excerpt;
  /** Takes down what clients ask and hear. */
  readonly story: Story;
  /** Whether as much went wrong as should: requests go on until then, within reason. */
  readonly hadEnough: () => boolean;
}

type OpenLife = RegionLife & { readonly region: RegionUnderTest };

/** Clients give up after this long. */
const TIMEOUT_MS = 15_000;
/** The five seconds that operations have, by a clock whose pace may change meanwhile. */
const DEADLINE_MS = 5_150;
const GRACE_MS = 1;
/** Requests go on for so many times what was planned at the most. */
const PATIENCE_REQUESTS = 10;
/** When nothing is left to be made, and more faults are to come, clients think so many times longer. */
const UNHURRIED = 8;
/** Of requests, at regions that were added. */
const NEWCOMER_SHARE = 0.2;
/** Of writes that go where the client last knew a region to write, in worlds where that moves. */
const OUTDATED_SHARE = 0.1;

/** Of a lone writer: enough for the hub to end a chain of runs. */
const LONE_WRITES = 100;

/** Storms of writes and reads on a few hot items, by several clients in each region. */
export class Workload {
  readonly records: OperationRecord[];
  readonly queries: QueryRecord[];
  readonly #options: WorkloadOptions;
  readonly #draws: RequestDraws;
  #requestsLeft: number;
  #isDone = false;
  #made = 0;

  constructor(options: WorkloadOptions) {
    this.#options = options;
    this.records = options.story.records;
    this.queries = options.story.queries;
    this.#draws = new RequestDraws(options.swarm);
    this.#requestsLeft = options.swarm.requests;
  }

  /**
   * Before anything goes wrong: counters and lists of the logical partitions, known to every region. Where
   * several regions write, two make each counter at once: counting begins while the loser is still kept.
   */
  async makeShared(): Promise<void> {
    const { driver, runtime, swarm } = this.#options;
    const first = this.#writing();
    if (first?.region === undefined) return;
    const { region: maker } = first;
    const rival =
      swarm.account === 'multi' ? driver.open().find(({ name }) => name !== first.name) : undefined;
    for (const request of this.#draws.shared()) {
      const making = [this.#perform(first, maker, [request])];
      if (rival !== undefined) making.push(this.#perform(rival, rival.region, [this.#draws.again(request)]));
      await Promise.all(making);
      const { partition, key } = maker.locate(request.item);
      const isKnown = ({ region }: OpenLife) =>
        (region.partition(partition)?.lookup(key)?.state.siblings.length ?? 0) > 0 &&
        driver.open().every((other) => {
          const theirs = other.region.partition(partition)?.vector;
          return theirs !== undefined && region.partition(partition)?.vector.coversAll(theirs);
        });
      while (!driver.open().every(isKnown)) await runtime.sleep(20, 'counters');
    }
  }

  /**
   * Before anything goes wrong, too: one conflict, and then one region writes the item several times in each
   * round trip. Whatever the merge procedure writes meets one of these writes, and so causes another run.
   */
  async writeAlone(): Promise<void> {
    const { driver, runtime, swarm } = this.#options;
    const [hub, other] = driver.open();
    if (!swarm.hasLoneWriter || hub === undefined || other === undefined) return;
    const write = (life: OpenLife) => this.#perform(life, life.region, [this.#draws.plainUpsert()]);
    await Promise.all([write(hub), write(other)]);
    for (let count = 0; count < LONE_WRITES; count++) {
      await write(other);
      await runtime.sleep(swarm.link.delayMs, 'think');
    }
  }

  /** Resolves when all requests were made and answered or given up. */
  async run(): Promise<void> {
    const { driver, swarm } = this.#options;
    const clients: Promise<void>[] = [];
    for (const region of driver.names) {
      for (let count = 0; count < swarm.clients; count++) {
        clients.push(this.#run(this.#draws.newClient(clients.length, region)));
      }
    }
    await Promise.all(clients);
    this.#isDone = true;
  }

  /** Which share of the planned requests was made: from 0 to 1, and more while faults are waited for. */
  get progress(): number {
    return 1 - this.#requestsLeft / this.#options.swarm.requests;
  }

  get #isOver(): boolean {
    const { swarm, hadEnough } = this.#options;
    if (this.#isDone) return true;
    if (this.#requestsLeft > 0) return false;
    return hadEnough() || this.#requestsLeft < (1 - PATIENCE_REQUESTS) * swarm.requests;
  }

  /** Has regions collect while requests last: the more often, the more harm from collecting too early. */
  async collect(): Promise<void> {
    const { runtime, swarm, driver, violations } = this.#options;
    while (!this.#isOver) {
      await runtime.sleep(swarm.collectEveryMs, 'collect');
      for (const life of driver.open()) {
        const { machine, region, name } = life;
        const onFailed = (error: unknown) => {
          if (!machine.isHalted && !driver.expectsFailure(life))
            violations.report('the process goes on', `${name} could not collect: ${textOf(error)}`);
        };
        machine.schedule(0, 'collect', () => void region.collect().catch(onFailed));
      }
    }
  }

  async #run(client: Client): Promise<void> {
    const { swarm, runtime, random, excerpt, story } = this.#options;
    const last = lastRequest(excerpt, client.number);
    for (let number = 0; number <= last && !this.#isOver; number++) {
      const act = `${client.number}.${number}`;
      const chance = random.split(act);
      const meanMs = swarm.thinkMs * (this.#requestsLeft > 0 ? 1 : UNHURRIED);
      await runtime.sleep(-Math.log(1 - chance.next()) * meanMs, 'think');
      // At once when one opens: where power fails again and again, whoever thinks first never finds one.
      let life = this.#serving(client.region, chance);
      while (life?.region === undefined) {
        await this.#options.driver.opened();
        life = this.#serving(client.region, chance);
      }
      this.#requestsLeft -= 1;
      if (!includes(excerpt, act)) continue;
      story.acts.push(act);
      if (await this.#act(client, { ...life, region: life.region }, chance)) this.#made += 1;
      // Nobody was there to take it, or it was people's work: no request of those that were planned.
      else this.#requestsLeft += 1;
    }
  }

  /** Whether a client's request was made and, if it was a query, answered. */
  async #act(client: Client, life: OpenLife, chance: SeededRandom): Promise<boolean> {
    const { region } = life;
    if (chance.chance(this.#options.swarm.withQuery)) return this.#query(life, region);
    if (!this.#wantsSettling(chance))
      return this.#request(client, life, this.#draws.next(client, region, chance));
    await this.#settle(life, region, chance);
    return false;
  }

  /** Requests so far, those of `makeShared` apart; a transaction is one. */
  get made(): number {
    return this.#made;
  }

  #wantsSettling(chance: SeededRandom): boolean {
    const { conflicts, withSettle } = this.#options.swarm;
    return conflicts !== 'lastWriter' && chance.chance(withSettle);
  }

  async #settle(life: RegionLife, region: RegionUnderTest, chance: SeededRandom): Promise<void> {
    const { people, runtime } = this.#options;
    runtime.record(`somebody looks at the conflicts of ${life.name}`);
    const settled = new Promise<void>((resolve) => {
      life.machine.schedule(0, 'settle', () => {
        people.dealWithOne(region, chance).then(resolve, (error: unknown) => {
          this.#failure(life, error);
          resolve();
        });
      });
    });
    await Promise.race([settled, life.ended]);
  }

  /** One request, or several that are one transaction. */
  async #request(client: Client, life: RegionLife, requests: readonly ClientRequest[]): Promise<boolean> {
    const isWrite = requests.length > 1 || requests.some(({ kind }) => kind !== 'read');
    const there = isWrite ? this.#takingWrites(life) : life;
    if (there?.region === undefined) return false;
    const records = await this.#perform(there, there.region, requests);
    for (const record of records) this.#draws.learn(client, record);
    return true;
  }

  #takingWrites(life: RegionLife): RegionLife | undefined {
    const { driver, swarm, random } = this.#options;
    if (swarm.account !== 'multi') {
      const chance = random.split(`outdated ${this.records.length}`);
      const isOutdated = driver.churn.moves > 0 && chance.chance(OUTDATED_SHARE);
      return isOutdated ? life : this.#writing();
    }
    const isFit = ({ name }: RegionLife) => !driver.isResting(name) && !driver.isReadRegion(name);
    if (isFit(life)) return life;
    const isOutdated = random.split(`outdated ${this.records.length}`).chance(OUTDATED_SHARE);
    if (isOutdated && !driver.isResting(life.name)) return life;
    return driver.serving().find(isFit) ?? life;
  }

  /** The only region that takes writes, unless it is down. */
  #writing(): RegionLife | undefined {
    const [writer] = this.#options.driver.names;
    return writer === undefined ? undefined : this.#options.driver.life(writer);
  }

  /** The client's own region; another one when that is down, as the official clients do. */
  #serving(name: string, random: SeededRandom): RegionLife | undefined {
    const open = this.#options.driver.serving();
    // Those that came later have no clients of their own.
    const newcomers = open.filter((life) => !this.#options.swarm.regions.includes(life.name));
    const visit = random.split('visit');
    if (newcomers.length > 0 && visit.chance(NEWCOMER_SHARE)) return visit.pick(newcomers);
    return open.find((life) => life.name === name) ?? (open.length > 0 ? random.pick(open) : undefined);
  }

  async #perform(
    life: RegionLife,
    region: RegionUnderTest,
    requests: readonly ClientRequest[],
  ): Promise<OperationRecord[]> {
    const { runtime } = this.#options;
    const records = requests.map((request) => this.#open(life, region, request));
    let cancel: () => void = () => undefined;
    const late = new Promise<Outcome>((resolve) => {
      const giveUp = () => resolve({ kind: 'unknown', reason: 'too late' });
      cancel = runtime.schedule({ delayMs: TIMEOUT_MS, label: 'patience' }, giveUp);
    });
    const ended = life.ended.then((): Outcome => ({ kind: 'unknown', reason: 'crash' }));
    const outcomes = await Promise.race([this.#call(life, region, requests), ended, late]);
    cancel();
    for (const [place, record] of records.entries()) {
      const outcome = Array.isArray(outcomes) ? outcomes[place] : (outcomes as Outcome);
      record.outcome = outcome;
      record.tailAfter = region.partition(record.partition)?.tail() ?? 0;
      record.completedAtMs = runtime.elapsedMs;
      runtime.record(`#${record.number} ${JSON.stringify(outcome)}`);
    }
    return records;
  }

  #open(life: RegionLife, region: RegionUnderTest, request: ClientRequest): OperationRecord {
    const { runtime, driver } = this.#options;
    const { partition, key, rangeId } = region.locate(request.item);
    const record: OperationRecord = {
      number: this.records.length + 1,
      region: life.name,
      wipes: driver.wipes(life.name),
      isVoid: driver.isOutdated(life.name),
      request,
      partition,
      key,
      rangeId,
      invokedAtMs: runtime.elapsedMs,
      tailBefore: region.partition(partition)?.tail() ?? 0,
      tailAfter: 0,
      completedAtMs: 0,
      outcome: undefined,
    };
    this.records.push(record);
    const { kind, item, value } = request;
    runtime.record(`#${record.number} ${life.name} ${kind} ${nameOf(item)} ${value ?? ''}`);
    return record;
  }

  async #query(life: RegionLife, region: RegionUnderTest): Promise<boolean> {
    const { driver, runtime } = this.#options;
    const tails = () =>
      new Map(
        [...region.partitionNumbers()].map((number) => [number, region.partition(number)?.tail() ?? 0]),
      );
    const tailsBefore = tails();
    const sinceMs = runtime.elapsedMs;
    const found = new Promise<string[] | undefined>((resolve) => {
      life.machine.schedule(0, 'query', () => {
        region.find().then(resolve, (error: unknown) => {
          // Refusals are judged for single items.
          this.#failure(life, error);
          resolve(undefined);
        });
      });
    });
    const bodies = await Promise.race([found, life.ended.then(() => undefined)]);
    if (bodies === undefined) return false;
    const values = bodies.map(valueIn);
    const number = this.queries.length + 1;
    runtime.record(`query #${number} ${life.name} ${values.join(' ')}`);
    const wipes = driver.wipes(life.name);
    this.queries.push({
      number,
      region: life.name,
      wipes,
      sinceMs,
      atMs: runtime.elapsedMs,
      tailsBefore,
      tailsAfter: tails(),
      values,
    });
    return true;
  }

  /**
   * The request is served in an event of the region's machine, so not while it is paused or after it
   * crashed.
   */
  #call(life: RegionLife, region: RegionUnderTest, requests: readonly ClientRequest[]): Promise<Outcome[]> {
    const [first] = requests;
    return new Promise((resolve) => {
      life.machine.schedule(0, 'request', () => {
        const inTime = this.#watchDeadline(life, first);
        const answer = (outcomes: Outcome[]) => {
          inTime();
          resolve(outcomes);
        };
        const isBatch = first === undefined || requests.length > 1;
        const answers = isBatch
          ? region.batch?.(requests)
          : region.call(first).then((answer): readonly ClientResult[] => [answer]);
        answers?.then(
          (all) => answer(all.map(outcomeOf)),
          (error: unknown) => {
            const failure = this.#failure(life, error);
            answer(requests.map(({ kind }) => (isBatch && kind === 'read' ? NOT_READ : failure)));
          },
        );
      });
    });
  }

  /** With a timer of the machine: while that is paused, neither it nor the region's own goes off. */
  #watchDeadline(life: RegionLife, request: ClientRequest | undefined): () => void {
    const { violations, runtime } = this.#options;
    const sinceMs = runtime.elapsedMs;
    const report = () => {
      const what = `${request?.kind} ${request?.value ?? ''} in ${life.name}`;
      violations.report('operations end in time', `${what} has no answer since ${sinceMs.toFixed(0)} ms`);
    };
    // In two steps: after a pause all timers are due at once, and the region's may come second.
    let cancel = life.machine.after(DEADLINE_MS, () => {
      cancel = life.machine.after(GRACE_MS, report);
    });
    return () => cancel();
  }

  #failure(life: RegionLife, error: unknown): Outcome {
    const { violations, driver } = this.#options;
    // A region that is dead, or whose disk has failed, gives what answers it can.
    if (life.machine.isHalted) return { kind: 'unknown', reason: 'crash' };
    if (driver.expectsFailure(life)) return { kind: 'unknown', reason: 'failing disk' };
    if (!(error instanceof DatabaseError)) {
      violations.report('the process goes on', `${life.name} failed a request: ${textOf(error)}`);
      return { kind: 'unknown', reason: 'failure' };
    }
    if (error.code === 'InternalServerError') {
      violations.report('the process goes on', `${life.name} answered 500: ${textOf(error)}`);
    }
    return isRefusal(error.code)
      ? { kind: 'refused', code: error.code }
      : { kind: 'unknown', reason: error.code };
  }
}

/** A batch that was refused says nothing of what its reads would have found. */
const NOT_READ: Outcome = { kind: 'unknown', reason: 'the batch was refused' };

function outcomeOf({ etag, body, sessionToken }: ClientResult): Outcome {
  const value = body === undefined ? undefined : valueIn(body);
  const answer = { kind: 'ok', etag, value, token: sessionToken } as const;
  return body?.includes('"list":') === true ? { ...answer, list: elementsIn(body) } : answer;
}
