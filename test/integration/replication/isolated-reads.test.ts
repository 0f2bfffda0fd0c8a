import { afterEach, expect, test, vi } from 'vitest';
import { Levels } from '../../../src/replication/index.ts';
import { RegionDeployment } from '../../kit/region-deployment.ts';

const REGIONS = ['A', 'B', 'C', 'D', 'E', 'F'];

let deployment: RegionDeployment;

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

/** How a read ends, and after how long. */
async function refused(name: string, context: object = {}): Promise<[string | undefined, number]> {
  const startMs = deployment.runtime.elapsedMs;
  const code = await deployment.refusal(deployment.read(name, 'x', context));
  return [code, deployment.runtime.elapsedMs - startMs];
}

test('a read whose token no reachable region can serve gets 404/1002, however many are cut off', async () => {
  deployment = await RegionDeployment.open({ regions: REGIONS, multipleWriteRegions: true });
  // So that there are connections that fall silent.
  deployment.cut('A', 'F');
  const { sessionToken: before } = await deployment.until(deployment.write('A', 'x', 'before'));
  expect(await deployment.until(deployment.read('F', 'x', { sessionToken: before }))).toBe('before');

  deployment.isolate('F');
  const { sessionToken } = await deployment.until(deployment.write('A', 'x', 'after'));
  for (let time = 0; time < 2; time++) {
    const [code, ms] = await refused('F', { sessionToken });
    expect(code).toBe('ReadSessionNotAvailable');
    expect(ms).toBeGreaterThanOrEqual(4_800);
    expect(ms).toBeLessThan(5_100);
  }
});

test('a read that reaches no lease holder gets 503, however many regions are cut off', async () => {
  deployment = await RegionDeployment.open({
    regions: REGIONS,
    consistency: { level: 'BoundedStaleness', stalenessOperations: 100_000, stalenessSeconds: 5 },
  });
  await deployment.until(deployment.write('A', 'x', 1));
  await deployment.run(1_000);
  deployment.isolate('F');
  await deployment.run(10_000);
  const [code, ms] = await refused('F');
  expect(code).toBe('ServiceUnavailable');
  expect(ms).toBeLessThan(4_500);
});

test("a region without a lease does not pass on another region's early 404/1002", async () => {
  deployment = await RegionDeployment.open({
    regions: ['A', 'B', 'C'],
    multipleWriteRegions: true,
    consistency: { level: 'BoundedStaleness', stalenessOperations: 100_000, stalenessSeconds: 5 },
  });
  await deployment.run(1_000);
  deployment.isolate('A');
  const { sessionToken } = await deployment.until(deployment.write('A', 'x', 1));
  // C looks for its lease first, then B, to which C forwards the read.
  const lease = vi.spyOn(Levels.prototype, 'holdsLease').mockReturnValue(true).mockReturnValueOnce(false);
  const [code] = await refused('C', { sessionToken });
  lease.mockRestore();
  expect(code).toBe('ServiceUnavailable');
});
