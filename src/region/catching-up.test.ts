import { expect, test } from 'vitest';
import type { Runtime } from '../runtime/index.ts';
import { catchUp, type Progress } from './catching-up.ts';

/** Time passes by sleeping only; `onTick` sees each new reading. */
function runtimeOf(onTick: (nowMs: number) => void): Runtime {
  let nowMs = 0;
  const after = (ms: number, call: () => void) => {
    queueMicrotask(() => {
      nowMs += ms;
      onTick(nowMs);
      call();
    });
    return () => undefined;
  };
  return { monotonicMs: () => nowMs, after } as unknown as Runtime;
}

function at(...vector: [number, number][]): Progress {
  return inRange('0', vector);
}

function inRange(pkRangeId: string, vector: [number, number][]): Progress {
  const figures = {
    lsn: 0,
    applied: 0,
    bytes: 0,
    siblings: 0,
    tombstones: 0,
    conflicts: 0,
    lag: {},
    lease: { held: false, expiresInMs: 0 },
  };
  return { partitions: [{ container: 'c', pkRangeId, vector, ...figures }] };
}

test('a region has caught up once it has all writes that the others had', async () => {
  let own = at([1, 3]);
  let doneAtMs = 0;
  const runtime = runtimeOf((nowMs) => {
    if (nowMs >= 100) own = at([1, 3], [2, 5]);
    doneAtMs = nowMs;
  });
  await catchUp({
    runtime,
    own: () => own,
    others: async () => [at([1, 3], [2, 4]), undefined, at([2, 5])],
    epoch: () => 1,
  });
  expect(doneAtMs).toBe(100);
});

test('catching up stops waiting for writes that only a lost region had', async () => {
  let epoch = 1;
  let others = [at([1, 3]), at([1, 3], [2, 7])];
  const runtime = runtimeOf((nowMs) => {
    if (nowMs !== 200) return;
    others = [at([1, 3]), at([4, 1])];
    epoch = 2;
  });
  await catchUp({ runtime, own: () => at([1, 3], [4, 1]), others: async () => others, epoch: () => epoch });
  expect(runtime.monotonicMs()).toBeLessThan(1_000);
});

test('after a split, the children must reach the position of their parent', async () => {
  let others = at([1, 3]);
  let own = inRange('1', []);
  const runtime = runtimeOf((nowMs) => {
    if (nowMs === 200) others = inRange('1', [[1, 4]]);
    if (nowMs === 400) own = inRange('1', [[1, 4]]);
  });
  await catchUp({ runtime, own: () => own, others: async () => [others], epoch: () => 1 });
  expect(runtime.monotonicMs()).toBe(400);
});

test('catching up does not wait forever for writes that only a silent region has', async () => {
  const runtime = runtimeOf(() => undefined);
  const others = async () => [at([1, 3]), runtime.monotonicMs() < 100 ? at([2, 7]) : undefined];
  await catchUp({ runtime, own: () => at([1, 3]), others, epoch: () => 1 });
  expect(runtime.monotonicMs()).toBeLessThan(10_000);
});

test('catching up aims at a fixed position, however far the others advance meanwhile', async () => {
  const runtime = runtimeOf(() => undefined);
  const own = () => at([1, 1 + runtime.monotonicMs()]);
  const others = async () => [at([1, 700_000 + runtime.monotonicMs()])];
  await catchUp({ runtime, own, others, epoch: () => 1 });
  expect(runtime.monotonicMs()).toBe(700_000);
});

test('a region that is stopped while catching up fails, and does not count as caught up', async () => {
  let asked = 0;
  const runtime = runtimeOf(() => undefined);
  const waiting = catchUp({
    runtime,
    own: () => at(),
    others: async () => (++asked === 1 ? [at([1, 1])] : []),
    epoch: () => runtime.monotonicMs(),
    isWanted: () => asked < 2,
  });
  await expect(waiting).rejects.toMatchObject({ code: 'ServiceUnavailable' });
});
