import { describe, expect, test } from 'vitest';
import { Planet } from '../../../test/kit/replication-planet.ts';

/**
 * A has 3 MiB of C's writes in partition 2, which B lacks and awaits from C. B is about to begin a new
 * session with A, and A has a new write for it in partition 1.
 */
async function aboutToResume(): Promise<Planet> {
  const planet = new Planet({ names: ['A', 'B', 'C'], partitions: 2 });
  await planet.startRegion(planet.region('A'));
  await planet.startRegion(planet.region('C'));
  for (let n = 0; n < 300; n++) planet.write('C', 2, 10_000);
  await planet.until(() => planet.partition('A', 2).tail() === 300);
  planet.partition('C', 2).read = () => new Promise(() => undefined);
  await planet.startRegion(planet.region('B'));
  await planet.run(2_000);
  planet.replication('B').restart('a short cut');
  planet.write('A', 1);
  return planet;
}

function dropEverywhere(planet: Planet, number: number): void {
  for (const { table } of planet.regions.values()) table.drop(number);
}

async function expectWriteAtB(planet: Planet): Promise<void> {
  await planet.run(60_000);
  expect(planet.failures).toEqual([]);
  expect(planet.replication('B').isConnected('A')).toBe(true);
  expect(planet.partition('B', 1).tail()).toBe(1);
}

describe('what has gathered for a frame is sent', () => {
  test('when the partition to be read next is dropped while others have their turn', async () => {
    const planet = await aboutToResume();
    const doomed = planet.partition('A', 2);
    const read = doomed.read.bind(doomed);
    doomed.read = (fromLsn, bytesMax) => {
      doomed.read = read;
      planet.region('A').machine.soon(() => dropEverywhere(planet, 2));
      return read(fromLsn, bytesMax);
    };
    await expectWriteAtB(planet);
  });

  test('when the last read fails because its partition is dropped', async () => {
    const planet = await aboutToResume();
    planet.partition('A', 2).read = async () => {
      await new Promise<void>((resolve) => planet.region('A').machine.soon(resolve));
      dropEverywhere(planet, 2);
      throw new RangeError('entry 1 is trimmed');
    };
    await expectWriteAtB(planet);
  });

  test('when the last read is below the head of its log', async () => {
    const planet = await aboutToResume();
    planet.partition('A', 2).head = 200;
    await expectWriteAtB(planet);
  });
});
