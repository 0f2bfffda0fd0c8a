import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { CLUSTER_VERSION, clusterVersionOf, namesOfVersion } from './cluster-version.ts';

test('the names of a version give that version', () => {
  for (let version = 1; version <= 12; version++)
    expect(clusterVersionOf({ features: namesOfVersion(version) })).toBe(version);
});

test('the longer lists that are stored up to version 3 give their last version', () => {
  expect(clusterVersionOf({ features: ['wideFeeds', 'version2', 'version3'] })).toBe(3);
  expect([{ features: ['wideFeeds'] }, {}].map(clusterVersionOf)).toEqual([1, 1]);
});

test("the cluster version is the package's minor number", () => {
  const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
  expect(Number(version.split('.')[1])).toBe(CLUSTER_VERSION);
});
