import { afterEach, beforeEach, expect, test } from 'vitest';
import type { AccountState, Directory } from '../../../src/account/index.ts';
import { RegionDeployment } from '../../kit/region-deployment.ts';

/**
 * Regions in separate processes learn of an account change one after the other. Here the write region A is
 * last.
 */

const LOOSE = { level: 'BoundedStaleness', stalenessOperations: 1_000, stalenessSeconds: 60 } as const;

let deployment: RegionDeployment;
/** The state that A knows, and the changes held back from it. Undefined while changes reach it at once. */
let behind: { readonly state: AccountState; readonly news: (() => void)[] } | undefined;

function late(directory: Directory): Directory {
  return {
    ...directory,
    get state() {
      return behind?.state ?? directory.state;
    },
    onChange: (listener) =>
      directory.onChange((...change) => {
        if (behind === undefined) listener(...change);
        else behind.news.push(() => listener(...change));
      }),
  };
}

beforeEach(async () => {
  deployment = await RegionDeployment.open({
    consistency: LOOSE,
    interpose: (own, region) => (region === 'A' ? { ...own, directory: late(own.directory) } : own),
  });
  behind = { state: deployment.directory.state, news: [] };
  const consistency = { ...LOOSE, stalenessOperations: 2 };
  await deployment.until(
    deployment.directory.execute({ kind: 'changeConsistency', consistency, isUnsafe: true }),
  );
});

afterEach(async () => {
  behind = undefined;
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

test.each([false, true])('a lease under the old bounds is void; restarted: %s', async (restarts) => {
  if (restarts) deployment.crash('C');
  await deployment.start('C');
  await deployment.run(2_000);
  deployment.isolate('C');
  for (let value = 1; value <= 5; value++) await deployment.until(deployment.write('A', 'x', value));
  expect(await deployment.refusal(deployment.read('C', 'x'))).toBe('ServiceUnavailable');
});

test('leases count again once their grantor has learned the new bounds', async () => {
  await deployment.run(2_000);
  const news = behind?.news ?? [];
  behind = undefined;
  for (const tell of news) tell();
  await deployment.run(500);
  expect(deployment.region('C').status().partitions[0]?.lease.held).toBe(true);
});
