// The work that a large commit across shards does between two offers to yield.
import { afterEach, expect, test, vi } from 'vitest';
import { ByteReader, ByteWriter } from '../../../src/base/index.ts';
import { JointCommit, Transaction } from '../../../src/partition/index.ts';
import { CooperativeScheduler } from '../../../src/runtime/index.ts';
import { add, COMMIT, playTransfers } from './cross-shard-story.ts';
import { connectTo } from './mongo-story.ts';
import { ONE_REGION } from './spanning-story.ts';

const COUNT = 2_400;
const MARK = 'a large commit';
const numbers = [...Array(COUNT).keys()];
const insertAt = (k, count = COUNT) => ({
  insert: 's',
  documents: numbers.slice(0, count).map((n) => ({ _id: `n${n}`, k, mark: MARK })),
});

afterEach(() => vi.restoreAllMocks());

function wrap(owner, method, after) {
  const original = owner[method];
  vi.spyOn(owner, method).mockImplementation(function (...all) {
    return after(original.apply(this, all), all);
  });
}

function beforeTurns(action) {
  for (const method of ['begin', 'beginInBackground', 'beginBlocking'])
    wrap(CooperativeScheduler.prototype, method, (turn) => () => action()?.then(turn) ?? turn());
}

/** Counts the items that are written, encoded and decoded. Call it before the cluster starts. */
function countWork() {
  const work = { stretch: {}, most: {}, total: {} };
  const note = (name) => {
    for (const sums of [work.stretch, work.total]) sums[name] = (sums[name] ?? 0) + 1;
    work.most[name] = Math.max(work.most[name] ?? 0, work.stretch[name]);
  };
  const count = (name, owner, method, bytesOf) =>
    wrap(owner, method, (result, all) => {
      if (Buffer.from(bytesOf(result, all) ?? '').includes(MARK)) note(name);
      return result;
    });
  beforeTurns(() => void Object.assign(work, { stretch: {} }));
  count('written', Transaction.prototype, 'write', (put) => put?.body);
  count('encoded', ByteWriter.prototype, 'bytes', (_, [bytes]) => bytes);
  count('decoded', ByteReader.prototype, 'bytes', (bytes) => bytes);
  const expectSteps = async (names, request) => {
    Object.assign(work, { stretch: {}, most: {}, total: {} });
    await request();
    for (const name of names) {
      // A write's first stretch, in the atomic step, is its longest.
      expect.soft(work.most[name], name).toBeLessThanOrEqual(name === 'written' ? 300 : 64);
      expect.soft(work.total[name], `all ${name}`).toBeGreaterThanOrEqual(COUNT);
    }
  };
  return { note, expectSteps };
}

test('both phases of a transaction run in steps', () => {
  const { expectSteps } = countWork();
  return playTransfers(ONE_REGION, async ({ run, keys, stage }) => {
    const statement = await stage();
    await statement(insertAt(keys[1]));
    await expectSteps(['written', 'encoded', 'decoded'], () => statement(COMMIT));
    expect((await run({ count: 's' })).n).toBe(COUNT + 2);
  });
});

test.each([
  ['both shards', (n) => `k${n % 16}`],
  ['one shard', () => 'k'],
])('a body that writes to %s runs in steps on every node', (_, keyOf) => {
  const { note, expectSteps } = countWork();
  return playTransfers(ONE_REGION, async ({ cluster, record }) => {
    const path = { database: 'mongo', container: 's' };
    const [field] = record().definition.partitionKey.paths;
    const [first, ...others] = [...new Set(numbers.map(keyOf))].map((k) => ({ path, partitionKey: [k] }));
    function* write(parts) {
      for (const n of numbers) {
        const item = { id: `n${n}`, [field.slice(1)]: keyOf(n), mark: MARK };
        parts[n % parts.length].write(item.id, { kind: 'put', body: Buffer.from(JSON.stringify(item)) });
        note('called');
        yield;
      }
    }
    for (const node of ONE_REGION.nodes)
      await expectSteps(['called', 'written'], () =>
        cluster.engine(node).items.transactMany({ others, ...first }, write),
      );
  });
});

/** Runs `action` between two steps of a large prepare. */
function playInterrupted(action, check) {
  let [pending, isRehearsing] = [undefined, false];
  wrap(JointCommit.prototype, 'rehearse', function* (steps) {
    for (let count = 0; ; count++) {
      const step = steps.next();
      if (step.done) return step.value;
      isRehearsing = count > 20;
      yield;
    }
  });
  beforeTurns(() => {
    if (!isRehearsing || pending === undefined) return undefined;
    const world = pending;
    pending = undefined;
    return action(world);
  });
  return playTransfers({ regions: ['A', 'B'], nodes: ['A1', 'A2', 'B1', 'B2'] }, async (world) => {
    const statement = await world.stage();
    await statement(insertAt(world.keys[1], 600));
    pending = world;
    await check(statement(COMMIT), world);
    expect(pending).toBeUndefined();
  });
}

test('a shard that has prepared waits for one that takes longer', () =>
  playInterrupted(
    ({ cluster }) => cluster.sleep(2_500),
    async (committing, { run }) => {
      await committing;
      expect((await run({ count: 's' })).n).toBe(602);
    },
  ));

test("another region's write between the steps of a prepare is a write conflict", () =>
  playInterrupted(
    async ({ cluster, keys }) => {
      await (await connectTo(cluster, 'B1')).run(add(keys[1], 5));
      await cluster.sleep(500);
    },
    async (committing, { balances }) => {
      await expect(committing).rejects.toMatchObject({ errorLabels: ['TransientTransactionError'] });
      expect(await balances()).toEqual([100, 105]);
    },
  ));
