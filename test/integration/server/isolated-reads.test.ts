import { afterEach, expect, test } from 'vitest';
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

test('with a token that nobody within reach can serve is 404/1002, however many are out of reach', async () => {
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

test('that nobody with a lease can answer is 503, however many are out of reach', async () => {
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
