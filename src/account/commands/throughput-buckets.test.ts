import { expect, test } from 'vitest';
import { initialAccountState } from '../initial-state.ts';
import { applyCommand } from './apply-command.ts';

const throughput = { kind: 'manual', throughput: 400 };
const buckets = [{ id: 1, maxThroughputPercentage: 10 }];
const consistency = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 };
const plan = { id: 'a', tokenSecret: 's', regions: ['A'], multipleWriteRegions: false, consistency };
const { state } = applyCommand(initialAccountState(plan), {
  kind: 'createDatabase',
  id: 'd',
  throughput,
  timeMs: 0,
});
const [shared] = Object.values(state.offers);
const replace = { kind: 'replaceOffer', rid: shared.rid, throughput, buckets, timeMs: 0 };

test("a database's throughput has no buckets", () => {
  expect(() => applyCommand(state, replace)).toThrow("a container's own throughput");
  expect(applyCommand(state, { ...replace, buckets: [] }).result).not.toHaveProperty('buckets');
});

test('beside nodes of version 3, the account takes neither buckets nor per-partition failover', () => {
  const offers = { [shared.rid]: { ...shared, resourceRid: 'a container' } };
  for (const command of [replace, { kind: 'changePerPartitionFailover', isOn: true }]) {
    expect(() => applyCommand({ ...state, offers, features: ['version3'] }, command)).toThrow('are upgraded');
    expect(() => applyCommand({ ...state, offers }, command)).not.toThrow();
  }
});
