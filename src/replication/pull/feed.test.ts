import { describe, expect, test } from 'vitest';
import { Deployment } from '../../../test/kit/replication-deployment.ts';

/**
 * A has 3 MiB of C's writes in partition 2, which B lacks and awaits from C. B is about to begin a new
 * session with A, and A has a new write for it in partition 1.
 */
async function aboutToResume(): Promise<Deployment> {
  const deployment = new Deployment({ names: ['A', 'B', 'C'], partitions: 2 });
  await deployment.startRegion(deployment.region('A'));
  await deployment.startRegion(deployment.region('C'));
  for (let n = 0; n < 300; n++) deployment.write('C', 2, 10_000);
  await deployment.until(() => deployment.partition('A', 2).tail() === 300);
  deployment.partition('C', 2).read = () => new Promise(() => undefined);
  await deployment.startRegion(deployment.region('B'));
  await deployment.run(2_000);
  deployment.replication('B').restart('a short cut');
  deployment.write('A', 1);
  return deployment;
}

function dropEverywhere(deployment: Deployment, number: number): void {
  for (const { table } of deployment.regions.values()) table.drop(number);
}

async function expectWriteAtB(deployment: Deployment): Promise<void> {
  await deployment.run(60_000);
  expect(deployment.failures).toEqual([]);
  expect(deployment.replication('B').isConnected('A')).toBe(true);
  expect(deployment.partition('B', 1).tail()).toBe(1);
}

describe('a partly filled frame is still sent', () => {
  test('when the next partition to read is dropped while the feed yields', async () => {
    const deployment = await aboutToResume();
    const doomed = deployment.partition('A', 2);
    const read = doomed.read.bind(doomed);
    doomed.read = (fromLsn, bytesMax) => {
      doomed.read = read;
      deployment.region('A').machine.soon(() => dropEverywhere(deployment, 2));
      return read(fromLsn, bytesMax);
    };
    await expectWriteAtB(deployment);
  });

  test('when the last read fails because its partition is dropped', async () => {
    const deployment = await aboutToResume();
    deployment.partition('A', 2).read = async () => {
      await new Promise<void>((resolve) => deployment.region('A').machine.soon(resolve));
      dropEverywhere(deployment, 2);
      throw new RangeError('entry 1 is trimmed');
    };
    await expectWriteAtB(deployment);
  });

  test('when the last read is below the head of its log', async () => {
    const deployment = await aboutToResume();
    deployment.partition('A', 2).head = 200;
    await expectWriteAtB(deployment);
  });
});
