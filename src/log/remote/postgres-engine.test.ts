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

test("a commit that can wait for the primary's zone alone gets a warning", () => {
  const warningsOf = (standbys: string, zone = 'a', memberZones = 'pg-1=a, pg-2=b, pg-3=a') =>
    postgresHealth(
      { streamingStandbys: 2, snapshotAge: 0, zone, memberZones, standbys },
      'majority',
      3,
    ).warnings.join();
  for (const safe of ['"pg-2"', '2 ("pg-2","pg-3")', '*', '']) expect(warningsOf(safe), safe).toBe('');
  for (const near of ['"pg-3"', 'ANY 1 ("pg-2", "pg-3")'])
    expect(warningsOf(near), near).toContain("standby pg-3 is in the primary's zone a");
  expect(warningsOf('"pg-3"', 'b')).toBe('');
  expect(warningsOf('"pg-3"', '')).toContain('set both');
});
