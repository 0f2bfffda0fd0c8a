import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { CLUSTER_VERSION, clusterVersionOf, namesOfVersion } from './cluster-version.ts';

test('the names of a version give that version, and include those of all earlier ones', () => {
  for (let version = 1; version <= 12; version++) {
    expect(clusterVersionOf({ features: namesOfVersion(version) })).toBe(version);
    expect(namesOfVersion(version + 1).slice(0, -1)).toEqual(namesOfVersion(version));
  }
});

test('an account that lacks one of the 28 names of version 1 has version 0', () => {
  const names = namesOfVersion(1);
  expect(names).toHaveLength(28);
  expect(clusterVersionOf({})).toBe(0);
  for (const lacked of names)
    expect(clusterVersionOf({ features: names.filter((name) => name !== lacked) })).toBe(0);
});

test("the cluster version is the package's minor number", () => {
  const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
  expect(Number(version.split('.')[1])).toBe(CLUSTER_VERSION);
});
