import { describe, expect, test } from 'vitest';
import { HybridClock } from './hybrid-clock.ts';
import { PeerClocks } from './peer-clocks.ts';

const HOUR = 3_600_000;
const START = Date.UTC(2026, 6, 28);

function open(peers: readonly number[]) {
  const at = { trueMs: 0, skewMs: 0 };
  const clocks = new PeerClocks({ nowMs: () => START + at.trueMs + at.skewMs, monotonicMs: () => at.trueMs });
  const tell = () => {
    for (const [place, skewMs] of peers.entries()) clocks.note(place + 2, START + at.trueMs + skewMs);
  };
  const errorMs = () => clocks.nowMs() - START - at.trueMs;
  tell();
  return { at, clocks, tell, errorMs };
}

describe('a region whose clock is wrong', () => {
  test('trusts its clock while most peers are within half a minute of it', () => {
    const { at, errorMs, clocks } = open([5, -20]);
    at.skewMs = 29_000;
    expect(errorMs()).toBe(29_000);
    expect(clocks.correctionMs).toBe(0);
  });

  test.each([30_000, -30_000])('trusts a skew of %d ms despite late and rounded readings', (skewMs) => {
    for (const errorOfReadingsMs of [1, -2, -1_000]) {
      const { at, errorMs, clocks } = open([errorOfReadingsMs, errorOfReadingsMs]);
      at.skewMs = skewMs;
      expect([errorMs(), clocks.change()]).toEqual([skewMs, undefined]);
    }
  });

  test('at the forward limit is accepted by the hybrid clock of a region at the backward limit', () => {
    const furthest = (lateMs: number, stepMs: number) => {
      const { at, clocks } = open([-lateMs, -lateMs]);
      while (clocks.correctionMs === 0 && Math.abs(at.skewMs) < 60_000) at.skewMs += stepMs;
      at.skewMs -= stepMs;
      return clocks;
    };
    const ahead = new HybridClock(furthest(0, 1));
    expect(new HybridClock(furthest(1_000, -1)).observe(ahead.now())).toBe(true);
  });

  test('corrects a jump of its clock at once, even when no peer is heard any more', () => {
    const { at, errorMs, clocks } = open([5, -20]);
    at.skewMs = HOUR;
    expect(errorMs()).toBeLessThanOrEqual(30_005);
    at.skewMs = -HOUR;
    expect(errorMs()).toBeGreaterThanOrEqual(-30_020);
    at.skewMs = HOUR;
    at.trueMs = 10 * HOUR;
    expect(errorMs()).toBeLessThanOrEqual(30_005);
    expect(clocks.correctionMs).toBeGreaterThan(HOUR - 31_000);
  });

  test('keeps the correction after new readings from its peers', () => {
    const { at, errorMs, tell } = open([5, -20]);
    at.skewMs = HOUR;
    tell();
    expect(errorMs()).toBeLessThanOrEqual(30_005);
  });
});

test('a region with one neighbour learns the other clocks through it', () => {
  const at = { trueMs: 0 };
  const machine = (skewMs: number) =>
    new PeerClocks({ nowMs: () => START + at.trueMs + skewMs, monotonicMs: () => at.trueMs });
  const skews = [5, HOUR, -20];
  const [middle, wrong, right] = skews.map(machine) as [PeerClocks, PeerClocks, PeerClocks];
  for (let round = 0; round < 3; round++) {
    at.trueMs += 250;
    for (const [end, origin] of [
      [wrong, 2],
      [right, 3],
    ] as const) {
      middle.note(origin, START + at.trueMs + (skews[origin - 1] ?? 0));
      end.note(1, START + at.trueMs + 5, middle.heardBeside(origin));
    }
  }
  expect(wrong.nowMs() - START - at.trueMs).toBeLessThanOrEqual(30_005);
  expect([right.correctionMs, middle.correctionMs]).toEqual([0, 0]);
  wrong.retain(new Set([1]));
  expect(wrong.correctionMs, 'of two that disagree nobody can tell').toBe(0);
});

test('a relayed reading replaces the last direct reading of a silent region', () => {
  const { at, clocks } = open([0, -20_000]);
  const hearOfIt = (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      at.trueMs += 1_000;
      clocks.note(2, START + at.trueMs, [{ origin: 3, wallMs: START + at.trueMs }]);
    }
    return clocks.earliestMs() - START - at.trueMs;
  };
  expect(hearOfIt(5)).toBe(-20_000);
  expect(hearOfIt(15)).toBe(0);
  expect(clocks.heardBeside(2), 'nor is the old reading passed on').toEqual([]);
});

test('a clock at the limit is reported wrong once, and right again when well within it', () => {
  const { at, clocks, tell } = open([0, 0]);
  const changes: unknown[] = [];
  const look = (skewMs: number) => {
    at.skewMs = skewMs;
    at.trueMs += 1_000;
    tell();
    changes.push(clocks.change());
  };
  for (const skewMs of [30_999, 31_000, 31_001, 31_000, 30_999, 31_001, 26_000]) look(skewMs);
  expect(changes).toEqual([undefined, undefined, 'wrong', ...Array(4).fill(undefined)]);
  changes.length = 0;
  for (const skewMs of [25_000, 29_000, -29_000, -31_001, -29_000, 0]) look(skewMs);
  expect(changes).toEqual(['right', undefined, undefined, 'wrong', undefined, 'right']);
});

test('time that passes between two readings of a clock does not count as skew', () => {
  let readings = 0;
  const clocks = new PeerClocks({ nowMs: () => START + readings++, monotonicMs: () => readings });
  clocks.note(2, START);
  clocks.note(3, START);
  expect(clocks.correctionMs).toBe(0);
  expect(clocks.change()).toBeUndefined();
});

test('a peer that is wrong changes nothing', () => {
  for (const wrong of [HOUR, -HOUR]) {
    const { errorMs } = open([wrong, 0]);
    expect(errorMs()).toBe(0);
  }
});

test('two regions that disagree correct nothing, and report the doubt', () => {
  for (const wrong of [HOUR, -HOUR]) {
    const { at, clocks, errorMs } = open([wrong]);
    expect(errorMs()).toBe(0);
    expect([clocks.change(), clocks.change()]).toEqual(['doubted', undefined]);
    at.skewMs = wrong;
    expect(clocks.change()).toBe('right');
  }
  expect(open([20_000]).clocks.change()).toBeUndefined();
});

describe('the clock that all regions use for expiry', () => {
  /** Regions with these clock errors, after all have exchanged readings. */
  function deployment(skews: readonly number[], lateMs = 0) {
    const at = { trueMs: 0 };
    const machines = skews.map(
      (skewMs) =>
        new PeerClocks({ nowMs: () => START + at.trueMs + skewMs, monotonicMs: () => at.trueMs + skewMs }),
    );
    for (const one of machines) {
      for (const [place, other] of machines.entries()) {
        if (one !== other) one.note(place + 1, other.nowMs() - lateMs);
      }
    }
    return { at, errorsMs: () => machines.map((one) => one.earliestMs() - START - at.trueMs) };
  }

  test('is the earliest in every region', () => {
    const { at, errorsMs } = deployment([20_000, 0, -7_000]);
    expect(errorsMs()).toEqual([-7_000, -7_000, -7_000]);
    at.trueMs = HOUR;
    expect(errorsMs()).toEqual([-7_000, -7_000, -7_000]);
    expect(deployment([0, 600_000]).errorsMs()).toEqual([0, 0]);
  });

  test('does not follow one that is known to be wrong', () => {
    for (const error of deployment([0, 0, -HOUR]).errorsMs()) expect(error).toBe(-31_000);
  });

  test('is not held back by a delayed reading', () => {
    const { at, clocks } = open([0, 0]);
    for (const lateMs of [3_000, 10, 5_000]) {
      at.trueMs += 250;
      clocks.note(2, START + at.trueMs - lateMs);
    }
    expect(clocks.earliestMs()).toBe(START + at.trueMs);
    // A clock that was set back is believed after a while.
    for (let second = 0; second < 30; second++) {
      at.trueMs += 1_000;
      clocks.note(2, START + at.trueMs - 20_000);
    }
    expect(clocks.earliestMs()).toBe(START + at.trueMs - 20_000);
  });
});

test('without peers, or after they left, the wall clock is used uncorrected', () => {
  const { at, clocks, errorMs } = open([0, 0]);
  at.skewMs = HOUR;
  clocks.retain(new Set());
  expect(errorMs()).toBe(HOUR);
  clocks.note(2, Number.NaN);
  expect(errorMs()).toBe(HOUR);
});

test('a clock is not doubted when its only neighbour leaves and a relayed reading remains', () => {
  const { clocks } = open([]);
  clocks.note(2, START, [{ origin: 3, wallMs: START }]);
  clocks.retain(new Set([3]));
  expect(clocks.change()).toBeUndefined();
});
