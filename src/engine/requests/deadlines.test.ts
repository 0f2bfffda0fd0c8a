import { describe, expect, test } from 'vitest';
import type { Directory } from '../../account/index.ts';
import type { Items } from '../items-interface.ts';
import type { FeedScope, ItemResult, ItemTarget } from '../messages.ts';
import { timedConflicts, withDeadlines } from '../metering/deadline-layer.ts';
import { OperationRunner } from '../metering/operation-runner.ts';
import { Deadlines } from './deadlines.ts';

/** A clock that a test moves. */
function clock() {
  let nowMs = 0;
  let timers: { atMs: number; task: () => void }[] = [];
  const runtime = {
    monotonicMs: () => nowMs,
    after: (delayMs: number, task: () => void) => {
      const timer = { atMs: nowMs + delayMs, task };
      timers.push(timer);
      return () => {
        timers = timers.filter((one) => one !== timer);
      };
    },
  };
  const run = (untilMs: number) => {
    for (;;) {
      const next = timers.filter(({ atMs }) => atMs <= untilMs).sort((a, b) => a.atMs - b.atMs)[0];
      if (next === undefined) break;
      nowMs = next.atMs;
      timers = timers.filter((one) => one !== next);
      next.task();
    }
    nowMs = untilMs;
  };
  return { runtime, run, waiting: () => timers.length };
}

describe('deadlines', () => {
  test('open deadlines fire on time and in order, and ended ones never fire', () => {
    const { runtime, run, waiting } = clock();
    const deadlines = new Deadlines(runtime, 100);
    const late: number[] = [];
    const begun = [0, 10, 10, 30, 90].map((atMs, place) => {
      run(atMs);
      return deadlines.begin(atMs, () => late.push(place));
    });
    expect(waiting()).toBe(1);
    expect(begun[1]?.end()).toBe(true);
    expect(begun[1]?.end()).toBe(false);
    run(105);
    expect(late).toEqual([0]);
    expect(begun[0]?.end()).toBe(false);
    run(129);
    expect(late).toEqual([0, 2]);
    begun[4]?.end();
    run(1_000);
    expect(late).toEqual([0, 2, 3]);
    expect(waiting()).toBe(0);
  });

  test('the first, middle and last deadline can end in any order, and new ones still fire', () => {
    const { runtime, run } = clock();
    const deadlines = new Deadlines(runtime, 100);
    const late: string[] = [];
    const begin = (name: string) => deadlines.begin(runtime.monotonicMs(), () => late.push(name));
    const [a, b, c] = [begin('a'), begin('b'), begin('c')];
    c.end();
    a.end();
    run(50);
    begin('d');
    b.end();
    run(500);
    expect(late).toEqual(['d']);
    begin('e');
    deadlines.stop();
    run(5_000);
    expect(late).toEqual(['d']);
  });
});

test('a deadline with an earlier start fires first, even if it was added later', () => {
  const { runtime, run, waiting } = clock();
  const deadlines = new Deadlines(runtime, 100);
  const late: string[] = [];
  const begin = (startMs: number) =>
    deadlines.begin(startMs, () => late.push(`${startMs} at ${runtime.monotonicMs()}`));
  run(60);
  begin(60);
  begin(20);
  begin(40);
  begin(20).end();
  expect(waiting()).toBe(1);
  run(1_000);
  expect(late).toEqual(['20 at 120', '40 at 140', '60 at 160']);
  begin(950);
  run(1_049);
  expect(late).toHaveLength(3);
  run(1_050);
  expect(late).toHaveLength(4);
});

describe('timed items', () => {
  const answer = { charge: 2.5 } as ItemResult;

  function over(read: () => ItemResult | Promise<ItemResult>) {
    const { runtime, run } = clock();
    const deadlines = new Deadlines(runtime, 5_000);
    const news = { awaited: () => undefined };
    const same = <T>(value: T) => value;
    const ranges = { inward: same, outward: same, outwardFailure: same };
    const options = { runtime, directory: {} as Directory, deadlines, news, ranges };
    const runner = new OperationRunner(options);
    const items = withDeadlines({ read } as unknown as Items, runner);
    return { run, runner, items, read: () => items.read({} as ItemTarget) };
  }

  test('a synchronous answer stays synchronous', () => {
    const { read } = over(() => answer);
    expect(read()).toBe(answer);
  });

  test('a read that never ends times out, and reports that it changed nothing', async () => {
    const { read, run } = over(() => new Promise(() => undefined));
    const reading = Promise.resolve(read());
    run(4_999);
    run(5_001);
    await expect(reading).rejects.toMatchObject({ code: 'RequestTimeout' });
    await expect(reading).rejects.toThrow('it changed nothing');
  });

  test('the calls of one request share its deadline, and none begins after it', async () => {
    let begun = 0;
    const { items, run } = over(() => {
      begun += 1;
      return new Promise(() => undefined);
    });
    const ask = (): Promise<unknown> =>
      (async () => items.read({ path: {}, requestedAtMs: 0 } as unknown as ItemTarget))();
    run(4_000);
    const reading = ask();
    run(5_000);
    await expect(reading).rejects.toMatchObject({ code: 'RequestTimeout' });
    await expect(ask()).rejects.toMatchObject({ code: 'RequestTimeout' });
    const listing = items.list({ path: {}, requestedAtMs: 0 } as unknown as FeedScope);
    await expect(listing).rejects.toThrow('did not begin');
    expect(begun).toBe(1);
  });

  test('calls of the conflicts feed time out too', async () => {
    const { runner, run } = over(() => answer);
    const never = () => new Promise<never>(() => undefined);
    const path = { database: 'd', container: 'c' };
    const stuck = timedConflicts(runner, { list: never, read: never, delete: never });
    const asked = [stuck.list(path), stuck.read(path, 'x'), stuck.delete(path, 'x')];
    run(5_001);
    for (const { status } of await Promise.allSettled(asked)) expect(status).toBe('rejected');
    for (const asking of asked) await expect(asking).rejects.toMatchObject({ code: 'RequestTimeout' });

    const prompt = timedConflicts(runner, { list: async () => [], read: never, delete: never });
    expect(await prompt.list(path)).toEqual([]);
  });
});
