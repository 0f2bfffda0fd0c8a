import { expect, test } from 'vitest';
import { VersionVector } from '../../causality/index.ts';
import { ReplicationLag } from './replication-lag.ts';

test('the unconfirmed items add up across a repair of the partition', () => {
  const vector = new VersionVector();
  const instanceFrom = (ownItemWrites) => ({ vector, ownItemWrites, knownOf: () => undefined });
  let instance = instanceFrom(500);
  const lag = new ReplicationLag({
    runtime: { monotonicMs: () => 0 },
    self: 1,
    table: { get: () => instance },
    reports: { knownCount: () => 0 },
    nowMs: () => 0,
    heardBefore: () => 0,
  });
  const write = (items) => {
    vector.advance(1, vector.get(1) + 1);
    instance.ownItemWrites += items;
    lag.durable(7, vector.get(1));
  };
  lag.opened(7, 0, undefined);
  write(16);
  instance = instanceFrom(0);
  write(1);
  write(16);
  expect(lag.unconfirmed(7, [1, 2])).toEqual([{ entries: 3, operations: 33, ms: 0 }]);
});
