import { expect, test } from 'vitest';
import { finish, WorkBudget } from '../../base/index.ts';
import { CooperativeScheduler, createNodeRuntime } from '../../runtime/index.ts';
import { MISPLACED, OVERTAKEN } from '../requests/uncommitted.ts';
import { replaySteps } from './draft.ts';
import { modelWrites } from './write-runner.ts';

const path = { database: 'd', container: 'c' };
const runtime = createNodeRuntime();
const options = { runtime, operationTimeoutMs: 60_000 };

/** A remote shard with one counter in each logical partition, and a caller that increments them. */
function open() {
  const counters = new Map(['a', 'b', 'c'].map((key) => [key, 0]));
  const itemOf = (n) => ({ body: Buffer.from(String(n)), etag: `"${n}"`, time: 1 });
  const writes = modelWrites(options, {
    attempt: () => Promise.reject(MISPLACED),
    async replay(scope, attempt) {
      if (++scope.caller.trips > 1 && scope.caller.refusal) throw scope.caller.refusal;
      const [staged, written] = [new Map(), new Map()];
      const parts = [scope, ...(scope.others ?? [])].map(({ partitionKey: [key] }) => ({
        get: () => itemOf(counters.get(key)),
        write: (_, change) => itemOf(staged.set(key, Number(change.body)).get(key)),
      }));
      finish(replaySteps(scope, attempt, parts, written));
      for (const [key, n] of staged) counters.set(key, n);
      return { written };
    },
  });
  const add = (items) => {
    const n = Number(items.get('n')?.body ?? 0);
    items.write('n', { kind: 'put', body: Buffer.from(String(n + 1)) });
  };
  /** Resolves with the number of round trips. */
  async function increment(keys, refusal?) {
    const [first, ...others] = keys.map((key) => ({ path, partitionKey: [key] }));
    const caller = { trips: 0, refusal };
    if (others.length === 0) await writes.transact({ caller, ...first }, add);
    else await writes.transactMany({ caller, others, ...first }, (parts) => parts.map(add));
    return caller.trips;
  }
  return { counters, increment };
}

const SHAPES = ['abc', 'cba', 'bc', 'a', 'ca', 'b'].map((keys) => [...keys]);

test('writers of the same items queue up, in whatever order and combination they name them', async () => {
  const { counters, increment } = open();
  const callers = Array.from({ length: 5 }, () => SHAPES).flat();
  const trips = [];
  await Promise.all(
    callers.map(async (keys) => {
      for (let round = 0; round < 10; round++) trips.push(await increment(keys));
    }),
  );
  expect([...counters.values()]).toEqual([200, 200, 200]);
  expect(Math.max(...trips)).toBeLessThanOrEqual(4);
  // One round trip joins the queue, and one commits on the result of the previous writer.
  expect(trips.filter((count) => count > 2).length).toBeLessThanOrEqual(callers.length);
});

test('a writer that fails at the head of the queue does not block the others', async () => {
  const { counters, increment } = open();
  const refusal = new Error('refused');
  const outcomes = await Promise.allSettled(
    SHAPES.map(async (keys, index) => {
      await increment(keys);
      await increment(keys, index === 1 ? refusal : undefined);
      await increment(keys);
    }),
  );
  expect(outcomes.filter(({ status }) => status === 'rejected')).toHaveLength(1);
  expect([...counters.values()]).toEqual([10, 10, 10]);
});

/** A shard that overtakes every attempt, each of which takes `ms`. */
function overtaking(ms) {
  const clock = { nowMs: 0, attempts: 0 };
  const attempt = async (_, { contender }) => {
    clock.attempts++;
    clock.nowMs += ms;
    contender.lose([]);
    throw OVERTAKEN;
  };
  const timed = { runtime: { ...runtime, monotonicMs: () => clock.nowMs }, operationTimeoutMs: 1_000 };
  return { clock, writes: modelWrites(timed, { attempt }) };
}

test('a write without a budget gives up within its timeout', async () => {
  const { clock, writes } = overtaking(450);
  await expect(writes.transact({ path }, () => 0)).rejects.toMatchObject({ code: 'TooManyRequests' });
  expect(clock.attempts).toBe(2);
});

test('a write with a budget gets its largest allowance, unless its request is over', async () => {
  const { clock, writes } = overtaking(5_000);
  const scheduler = new CooperativeScheduler(runtime);
  const write = (check?) => writes.transact({ path }, () => 0, new WorkBudget(scheduler, check));
  await expect(write()).rejects.toMatchObject({ code: 'TooManyRequests' });
  expect(clock.attempts).toBe(4);
  const killed = new Error('killed');
  await expect(write(() => throwing(killed))).rejects.toBe(killed);
  expect(clock.attempts).toBe(5);
});

/** A long write that is overtaken once, and then runs until `finish` is called. */
function barring() {
  const { promise, resolve: finish } = Promise.withResolvers();
  const order = [];
  const writes = modelWrites(options, {
    async attempt({ name }, { contender }) {
      contender.beginAttempt();
      if (name !== 'long') {
        if (!contender.passes(() => [name[0]])) throw OVERTAKEN;
      } else if (order.push('lost') === 1) {
        contender.add(Infinity);
        contender.lose(['a']);
        throw OVERTAKEN;
      } else await promise;
      order.push(name);
      return {};
    },
  });
  const write = (name, check?) =>
    writes.transact({ path, name }, () => 0, new WorkBudget(new CooperativeScheduler(runtime), check));
  return { order, finish, write };
}

test('short writes of an item wait for an overtaken one that no allowance would carry', async () => {
  const { order, finish, write } = barring();
  const killed = new Error('killed');
  const [long, doomed, short] = [write('long'), write('a1', () => throwing(killed)), write('a2')];
  await write('b');
  await expect(doomed).rejects.toBe(killed);
  expect(order.filter((name) => name !== 'lost')).toEqual(['b']);
  finish();
  await Promise.all([long, short]);
  expect(order.slice(-2)).toEqual(['long', 'a2']);
});

function throwing(error) {
  throw error;
}
