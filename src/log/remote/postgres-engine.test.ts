/** What needs no server. `conformance/cluster/postgres.test.ts` has the rest. */
import { expect, test } from 'vitest';
import { postgresHealth } from './engine-health.ts';
import { loadLogEngine } from './open-engine.ts';

test.each(['sslrootcert', 'sslcert', 'sslkey'])('a missing %s file is named', async (parameter) => {
  const url = `postgres://orrery@127.0.0.1:1,127.0.0.1:2/orrery?sslmode=verify-full&${parameter}=missing.pem`;
  await expect((await loadLogEngine(url))({ stream: 's' }).peek()).rejects.toThrow(/ENOENT.*missing\.pem/);
});

test('every host of the URL but the primary should be a streaming standby', () => {
  const warningsOf = (streamingStandbys: number, hosts: number) =>
    postgresHealth({ streamingStandbys, snapshotAge: 0 }, 'majority', hosts).warnings.join();
  expect([warningsOf(2, 3), warningsOf(2, 1), warningsOf(4, 5)]).toEqual(['', '', '']);
  expect(warningsOf(1, 1)).toContain('1 of 2 standbys');
  expect(warningsOf(3, 5)).toContain('3 of 4 standbys');
});
