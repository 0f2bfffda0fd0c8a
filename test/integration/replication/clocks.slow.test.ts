import { afterEach, expect, test } from 'vitest';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

const HOUR = 3_600_000;

let deployment: RegionDeployment;

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

/** The true time less the `_ts` of the item in a region. */
async function ageMs(name: string, id: string): Promise<number> {
  const answer = await deployment.until(
    (async () => deployment.items(name).read({ path: PATH, partitionKey: ['p'], id }))(),
  );
  const { _ts } = JSON.parse(String(answer.body)) as { _ts: number };
  const trueMs = deployment.machine('B').nowMs();
  return trueMs - _ts * 1000;
}

test('a clock that jumps an hour ahead neither dates writes in the future nor wins conflicts', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  deployment.machine('A').setSkew(HOUR);
  deployment.isolate('A');
  await deployment.until(deployment.write('A', 'x', 'from A'));
  expect(Math.abs(await ageMs('A', 'x'))).toBeLessThan(35_000);
  await deployment.run(40_000);
  await deployment.until(deployment.write('B', 'x', 'from B, later'));
  deployment.heal();
  await deployment.run(5_000);
  for (const name of deployment.names)
    expect(await deployment.until(deployment.read(name, 'x'))).toBe('from B, later');
});

test.each([HOUR, -HOUR])('a clock that is %i ms wrong skews _ts in no region', async (skewMs) => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  deployment.machine('A').setSkew(skewMs);
  await deployment.run(60_000);
  for (const name of deployment.names) {
    await deployment.until(deployment.write(name, name, 1));
    expect(Math.abs(await ageMs(name, name)), name).toBeLessThan(1_500);
    await deployment.run(500);
  }
});

test('when all clocks are set an hour ahead, all regions follow', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  for (const name of deployment.names) deployment.machine(name).setSkew(HOUR);
  await deployment.run(2_000);
  await deployment.until(deployment.write('A', 'x', 1));
  expect(Math.abs(await ageMs('A', 'x'))).toBeLessThan(1_500);
});

test('a region that starts isolated with a wrong clock does not skew the others', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  deployment.crash('A');
  deployment.isolate('A');
  await deployment.start('A', { skewMs: HOUR });
  await deployment.until(deployment.write('A', 'x', 1));
  deployment.heal();
  await deployment.run(5_000);
  expect(await deployment.until(deployment.read('B', 'x'))).toBe(1);
  await deployment.until(deployment.write('B', 'y', 1));
  expect(Math.abs(await ageMs('B', 'y'))).toBeLessThan(35_000);
});

test('the old readings of a corrected clock do not vouch for the next wrong one', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  for (const [name, skewMs] of [
    ['A', HOUR],
    ['A', 0],
    ['C', HOUR],
  ] as const) {
    deployment.machine(name).setSkew(skewMs);
    await deployment.run(2_000);
  }
  for (const name of deployment.names) {
    await deployment.until(deployment.write(name, name, 1));
    expect(Math.abs(await ageMs(name, name)), name).toBeLessThan(35_000);
  }
});

test('a wrong clock is also corrected in a star, where the spokes hear only the hub', async () => {
  const topology = { kind: 'star', hub: 'A' } as const;
  deployment = await RegionDeployment.open({ multipleWriteRegions: true, topology });
  await deployment.run(2_000);
  deployment.machine('C').setSkew(HOUR);
  await deployment.run(2_000);
  await deployment.until(deployment.write('C', 'x', 1));
  expect(Math.abs(await ageMs('C', 'x'))).toBeLessThan(35_000);
});

test('a region whose clock is an hour behind follows the others', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  deployment.machine('A').setSkew(-HOUR);
  await deployment.run(1_000);
  await deployment.until(deployment.write('A', 'x', 1));
  expect(Math.abs(await ageMs('A', 'x'))).toBeLessThan(35_000);
});

test.each([HOUR, -HOUR])('a clock that starts %i ms wrong does not skew _ts', async (skewMs) => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true, container: { defaultTtl: 60 } });
  deployment.crash('A');
  await deployment.start('A', { skewMs });
  await deployment.until(deployment.write('A', 'x', 1));
  await deployment.run(2_000);
  expect(Math.abs(await ageMs('B', 'x'))).toBeLessThan(35_000);
});

test('over slow links a fast clock expires no item early, and a correct one expires it on time', async () => {
  const link = { delayMs: 700 };
  deployment = await RegionDeployment.open({
    multipleWriteRegions: true,
    container: { defaultTtl: 60 },
    link,
  });
  await deployment.until(deployment.write('A', 'x', 1));
  deployment.crash('A');
  await deployment.start('A', { skewMs: HOUR });
  await deployment.run(20_000);
  expect(await deployment.until(deployment.read('B', 'x'))).toBe(1);
  deployment.machine('A').setSkew(0);
  await deployment.run(60_000);
  expect(deployment.region('B').status().partitions).toMatchObject([{ vector: [[1, 2]] }]);
});

test('when all regions start together, a write waits until two clocks agree', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  for (const name of deployment.names) deployment.crash(name);
  await deployment.start('B');
  await deployment.start('A', { skewMs: HOUR });
  const writing = deployment.write('A', 'x', 1);
  await deployment.run(200);
  await deployment.start('C');
  await deployment.until(writing);
  expect(Math.abs(await ageMs('A', 'x'))).toBeLessThan(35_000);
});
