import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { COORDINATOR_LEASE_MS } from './coordinator.ts';
import { WRITE_LEASE_MS } from './write-lease.ts';

const UNIT = readFileSync(new URL('../../deploy/systemd/orrery-etcd.service', import.meta.url), 'utf8');
const setting = (name: string) => new RegExp(`^Environment=.*ETCD_${name}=(\\S+)`, 'm').exec(UNIT)?.[1];

test('the shipped etcd has timing for several continents, and elects within the write lease', () => {
  const [heartbeatMs, electionMs] = ['HEARTBEAT_INTERVAL', 'ELECTION_TIMEOUT'].map(setting).map(Number);
  expect(heartbeatMs).toBeGreaterThanOrEqual(200);
  expect(electionMs).toBeGreaterThanOrEqual(10 * heartbeatMs);
  expect(setting('PRE_VOTE')).toBe('true');
  // A follower waits for up to twice the timeout, and a new coordinator then waits for the old one's lease.
  expect(2 * electionMs + COORDINATOR_LEASE_MS).toBeLessThan(WRITE_LEASE_MS);
});
