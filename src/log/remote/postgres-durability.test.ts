import { expect, test } from 'vitest';
import { durabilityProblem } from './postgres-durability.ts';

const SOUND = { fsync: 'on', commit: 'on', standbys: 'b' };

test.each([
  ['"postgres-2"', 3, true],
  ['*', 1, true],
  ['ANY 1 (b, "c, d")', 3, true],
  ['first 2 (b,c,d,e)', 5, true],
  ['2 (b,c)', 3, true],
  ['', 1, false],
  ['b,c,d', 1, false],
  ['ANY 1 (b,c,d,e)', 1, false],
  ['b', 5, false],
])("standbys '%s' with %i hosts make a majority: %s", (standbys, hosts, isMajority) => {
  expect(durabilityProblem({ ...SOUND, standbys }, 'majority', hosts) === undefined).toBe(isMajority);
});

test('a managed database needs no standby names, but must flush', () => {
  expect(durabilityProblem({ ...SOUND, standbys: '' }, 'managed', 1)).toBeUndefined();
  const unsynced = { ...SOUND, fsync: 'off', standbys: '' };
  expect(durabilityProblem(unsynced, 'majority', 3)).toBe('fsync is off');
  expect(durabilityProblem(unsynced, 'managed', 1)).toMatch(/^fsync is off; .* managed-no-fsync$/);
  expect(durabilityProblem(unsynced, 'managed-no-fsync', 1)).toBeUndefined();
  expect(durabilityProblem({ ...unsynced, commit: 'off' }, 'managed-no-fsync', 1)).toContain(
    'synchronous_commit',
  );
  for (const commit of ['off', 'local', 'remote_write'])
    expect(durabilityProblem({ ...SOUND, commit }, 'managed', 1)).toContain('synchronous_commit');
});
