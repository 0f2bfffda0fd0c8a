import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { LeaseHolder } from './lease-holder.ts';
import { assumedMs, boundedLeaseMs, STRONG_LEASE_MS } from './lease-terms.ts';

const lease = (askedAtMs: number, leaseMs: number, revision = 0) => ({ askedAtMs, leaseMs, revision });

test('a region needs a lease from every grantor, and none if there is no grantor', () => {
  const holder = new LeaseHolder();
  holder.need([], 0);
  expect(holder.untilMs).toBe(Number.POSITIVE_INFINITY);
  holder.need([2, 3], 0);
  holder.take(2, lease(100, 2_000));
  expect(holder.untilMs).toBe(Number.NEGATIVE_INFINITY);
  holder.take(3, lease(50, 2_000));
  expect(holder.untilMs).toBe(2_050);
  holder.take(9, lease(0, 1e9));
  expect(holder.untilMs).toBe(2_050);
});

test('a late answer does not shorten a lease; a change of grantor discards it', () => {
  const holder = new LeaseHolder();
  holder.need([2], 0);
  holder.take(2, lease(500, 2_000));
  holder.take(2, lease(100, 2_000));
  expect(holder.untilMs).toBe(2_500);
  holder.need([3], 0);
  holder.need([2], 0);
  expect(holder.untilMs).toBe(Number.NEGATIVE_INFINITY);
});

test('a dropped grantor limits the lease until another grantor renews at the new revision', () => {
  const holder = new LeaseHolder();
  holder.need([2, 3], 0);
  holder.take(3, lease(0, 2_000));
  holder.take(2, lease(1_000, 2_000));
  holder.need([2], 1);
  expect(holder.untilMs).toBe(2_000);
  holder.take(2, lease(1_600, 2_000));
  expect(holder.untilMs).toBe(2_000);
  holder.take(2, lease(1_500, 2_000, 1));
  expect(holder.untilMs).toBe(3_500);
});

test('with any delay and bounded drift, a lease ends before its grantor assumes so', async () => {
  const drift = fc.double({ min: -0.0099, max: 0.0099, noNaN: true });
  const delay = fc.double({ min: 0, max: 5_000, noNaN: true });
  await fc.assert(
    fc.property(drift, drift, delay, delay, (holderDrift, giverDrift, wayThere, startMs) => {
      // Both clocks drift at these rates, and are compared in true time.
      const askedTrueMs = startMs;
      const givenTrueMs = askedTrueMs + wayThere;
      const holderEndTrueMs = askedTrueMs + STRONG_LEASE_MS / (1 + holderDrift);
      const giverEndTrueMs = givenTrueMs + assumedMs(STRONG_LEASE_MS) / (1 + giverDrift);
      expect(holderEndTrueMs).toBeLessThan(giverEndTrueMs);
    }),
  );
});

test('a BoundedStaleness lease ends before a missing write can exceed the time bound', () => {
  expect(boundedLeaseMs(0, 10_000)).toBe(5_000);
  expect(boundedLeaseMs(9_000, 10_000)).toBeLessThan(1_000);
  expect(boundedLeaseMs(9_000, 10_000)).toBeGreaterThan(900);
  expect(boundedLeaseMs(10_000, 10_000)).toBe(0);
  expect(boundedLeaseMs(Number.POSITIVE_INFINITY, 10_000)).toBe(0);
});
