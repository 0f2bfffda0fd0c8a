/*
 * Transactions across containers (I14). Each transfer changes a balance in two containers, and inserts a
 * booking into both. Bookings never merge, so their sum is always 0; balances add up where no writes merged.
 */
import { type Directory, rangesOf } from '../../../src/account/index.ts';
import type { Items, RequestContext } from '../../../src/engine/index.ts';
import { DatabaseError } from '../../../src/errors/index.ts';
import { normalizeContainer } from '../../../src/resource/index.ts';
import type { DeploymentDriver, RegionLife } from '../environment/deployment-driver.ts';
import type { RegionUnderTest } from '../environment/region-under-test.ts';
import type { SeededRandom } from '../environment/seeded-random.ts';
import type { World } from '../environment/world.ts';

const CONTAINERS = ['checking', 'savings'];
const OWNERS = ['ann', 'bob', 'cy'];
const ACTS = 60;
const RANGES_MAX = 3;
const AGREE_MS_MAX = 30_000;
const WHOLE = 'I14 transactions are whole';
const LOCALLY: RequestContext = { consistency: 'Eventual' };

interface Row {
  readonly id: string;
  readonly pk: string;
  readonly amount: number;
}

const pathOf = (container: string) => ({ database: 'bank', container });
const put = (row: Row) => ({ kind: 'put' as const, body: Buffer.from(JSON.stringify(row)) });
const amountIn = (body: Buffer | undefined): number => (body ? JSON.parse(String(body)).amount : 0);
const isBooking = ({ id }: Row) => id !== 'balance';
const sumOf = (rows: readonly Row[]) => rows.reduce((sum, { amount }) => sum + amount, 0);

export async function createBank(directory: Directory, timeMs: number): Promise<void> {
  const { rid } = await directory.execute({ kind: 'createDatabase', id: 'bank', timeMs });
  for (const id of CONTAINERS) {
    const plain = normalizeContainer({ id, partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 } });
    const definition = { ...plain, model: { api: 'mongo' } };
    await directory.execute({ kind: 'createContainer', databaseRid: rid, definition, timeMs });
  }
}

/** Begins to split a range of the bank, unless it has enough or is busy. `chance`: from 0 to 1. */
export async function splitBank(directory: Directory, chance: number): Promise<void> {
  const container = directory.findContainer('bank', CONTAINERS[chance < 0.5 ? 0 : 1]);
  if (container === undefined || container.splits || container.partitions.length >= RANGES_MAX) return;
  const rangeId = rangesOf(container)[0].id;
  await directory.execute({ kind: 'beginSplit', containerRid: container.rid, rangeId }).catch(ignoreRefusal);
}

export class Bank {
  readonly #world: World;
  readonly #driver: DeploymentDriver;
  readonly #acknowledged: string[] = [];
  #acts = 0;
  #isStopped = false;

  constructor(world: World, driver: DeploymentDriver) {
    this.#world = world;
    this.#driver = driver;
  }

  /** Begins transfers and audits until `stop`, whether or not earlier ones have ended. */
  async run(): Promise<void> {
    const { runtime, swarm, random } = this.#world;
    if (!swarm.hasBank) return;
    const chance = random.split('bank');
    const durationMs = (swarm.thinkMs * swarm.requests) / swarm.regions.length / swarm.clients;
    while (!this.#isStopped) {
      await runtime.sleep(chance.between(0, (2 * durationMs) / ACTS), 'bank');
      const serving = this.#driver.serving();
      const writers = serving.filter(
        ({ name }) => swarm.account === 'multi' || name === this.#driver.names[0],
      );
      if (writers.length > 0)
        this.#begin(chance.pick(writers), (items, id) => this.#transfer(items, id, chance));
      if (serving.length > 0) {
        const life = chance.pick(serving);
        this.#begin(life, (items, id) => this.#audit(life.name, items, id));
      }
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** In a healed world: all regions come to show the same whole bank, with every acknowledged transfer. */
  async judgeEnd(): Promise<void> {
    const { runtime, swarm, violations } = this.#world;
    if (!swarm.hasBank) return;
    const deadlineMs = runtime.elapsedMs + AGREE_MS_MAX;
    for (;;) {
      const lives = this.#driver.open();
      let lacksPart = false;
      const onRefused = (error: Error) => {
        lacksPart ||= error.message.includes('has a part of a transaction');
        return ignoreRefusal(error);
      };
      const views = await Promise.all(
        lives.map(({ region, ended }) =>
          Promise.race([readAll(region.items, LOCALLY).catch(onRefused), ended]),
        ),
      );
      const [rows] = views;
      if (Array.isArray(rows) && views.every((view) => JSON.stringify(view) === JSON.stringify(rows))) {
        this.#judge('the end', rows);
        const lost = this.#acknowledged.filter((id) => !rows.some((row) => row.id === id));
        if (lost.length > 0 && !Number.isFinite(this.#driver.firstLossAtMs))
          violations.report('I19 acknowledged is durable', `the bank lacks the transfers [${lost}]`);
        return;
      }
      // The only region that had the other part is lost, so the refusal is final.
      if (runtime.elapsedMs >= deadlineMs && lacksPart && Number.isFinite(this.#driver.firstLossAtMs))
        return this.#count('banks that lost half a transfer');
      if (runtime.elapsedMs >= deadlineMs)
        return violations.report('I2 quiet regions have equal vectors', 'the regions show different banks');
      await runtime.sleep(500, 'bank');
    }
  }

  async judgeRestored(name: string, { items }: RegionUnderTest): Promise<void> {
    if (!this.#world.swarm.hasBank) return;
    this.#judge(name, await readAll(items, LOCALLY));
    this.#count('restored banks judged');
  }

  #begin(life: RegionLife & { region: RegionUnderTest }, act: (items: Items, id: string) => Promise<void>) {
    const id = `t${++this.#acts}`;
    const onFailed = (error: unknown) => {
      if (!life.machine.isHalted && !this.#driver.expectsFailure(life)) ignoreRefusal(error);
    };
    life.machine.schedule(0, 'request', () => void act(life.region.items, id).catch(onFailed));
  }

  async #transfer(items: Items, id: string, chance: SeededRandom): Promise<void> {
    const amount = chance.integer(1, 1_000);
    // Now and then both sides are in one container.
    const containers = chance.chance(0.8) ? chance.shuffled(CONTAINERS) : [CONTAINERS[0], CONTAINERS[0]];
    const owners = chance.shuffled(OWNERS);
    const sides = [-amount, amount].map((by, side) => ({
      scope: { path: pathOf(containers[side]), partitionKey: [owners[side]] },
      booking: { id, pk: owners[side], amount: by },
      balance: (old: Buffer | undefined) =>
        put({ id: 'balance', pk: owners[side], amount: amountIn(old) + by }),
    }));
    if (chance.chance(0.5)) {
      await items.transactMany({ ...sides[0].scope, others: [sides[1].scope] }, (parts) => {
        for (const [side, part] of parts.entries()) {
          part.write('balance', sides[side].balance(part.get('balance')?.body));
          part.write(id, put(sides[side].booking));
        }
      });
    } else {
      await inSnapshot(items, id, async (open) => {
        for (const { scope, booking, balance } of sides) {
          const keys = [{ partitionKey: scope.partitionKey, id: 'balance' }];
          const { rows } = await items.readMany({ ...open, path: scope.path, keys });
          await items.stage({ ...open, ...scope, id: 'balance' }, balance(rows[0]));
          await items.stage({ ...open, ...scope, id }, put(booking));
          await this.#world.runtime.sleep(chance.between(0, 100), 'bank');
        }
        await items.commitTransaction({ ...open, reads: [] });
      });
    }
    this.#acknowledged.push(id);
    this.#count('transfers committed');
  }

  async #audit(region: string, items: Items, id: string): Promise<void> {
    const pause = () => this.#world.runtime.sleep(100, 'bank');
    const rows = await inSnapshot(items, id, ({ transaction }) => readAll(items, { transaction }, pause));
    this.#judge(`a snapshot of ${region}`, rows);
    this.#count('snapshots of the bank judged');
    // A failover at Strong takes back writes that such reads have seen.
    if (this.#world.swarm.account === 'strong') return;
    const [first, second] = [await readAll(items, LOCALLY), await readAll(items, LOCALLY)];
    const seen = new Set(first.filter(isBooking).map((row) => row.id));
    if (sumOf(second.filter((row) => seen.has(row.id))) !== 0)
      this.#world.violations.report(WHOLE, `${region} shows one side of a transfer, and later not the other`);
  }

  #judge(what: string, rows: readonly Row[]): void {
    const { swarm, violations } = this.#world;
    const bookings = rows.filter(isBooking);
    const single = bookings.filter(({ id }) => bookings.filter((other) => other.id === id).length !== 2);
    if (single.length > 0)
      violations.report(WHOLE, `${what} has one side of the transfers [${single.map(({ id }) => id)}]`);
    const isMerged = swarm.account === 'multi' || (swarm.account !== 'strong' && this.#driver.hasLostWriter);
    const total = sumOf(rows) - sumOf(bookings);
    if (total !== 0 && !isMerged && !this.#driver.hasLostQuorum)
      violations.report(WHOLE, `the balances in ${what} add up to ${total}`);
  }

  #count(name: string): void {
    this.#world.counts.set(name, (this.#world.counts.get(name) ?? 0) + 1);
  }
}

async function inSnapshot<T>(items: Items, transaction: string, work: (open) => Promise<T>): Promise<T> {
  const open = { path: pathOf(CONTAINERS[0]), transaction };
  await items.beginTransaction({ ...open, lifetimeMs: 10_000 });
  try {
    return await work(open);
  } finally {
    await items.endTransaction(open);
  }
}

/** In a fixed order. `pause` comes between the containers. */
async function readAll(items: Items, context: object, pause?: () => Promise<void>): Promise<Row[]> {
  const all: Row[] = [];
  for (const container of CONTAINERS) {
    const rows: string[] = [];
    let continuation: string | undefined;
    do {
      const page = await items.scan({ path: pathOf(container), itemCountMax: 30, continuation, ...context });
      rows.push(...page.rows.map(String));
      continuation = page.continuation;
    } while (continuation !== undefined);
    all.push(...rows.sort().map((text) => JSON.parse(text)));
    await pause?.();
  }
  return all;
}

function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof DatabaseError) || error.code === 'InternalServerError') throw error;
}
