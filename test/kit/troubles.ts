import { DatabaseError } from '../../src/errors/index.ts';
import type { SeededRandom } from '../simulation/environment/seeded-random.ts';
import type { RegionDeployment } from './region-deployment.ts';

/** One trouble after the other, now and then two at once, until `endMs`; then all regions have power. */
export async function haunt(deployment: RegionDeployment, endMs: number): Promise<void> {
  const { runtime, names } = deployment;
  const chance = deployment.random.split('haunt');
  const troubles: Promise<void>[] = [];
  while (runtime.elapsedMs < endMs) {
    await runtime.sleep(chance.between(200, 4_000), 'peace');
    troubles.push(strike(deployment, chance));
  }
  await Promise.all(troubles);
  for (const name of names) if (!deployment.isUp(name)) await deployment.launch(name);
}

/** For the `catch` of what may be refused, and may fail in no other way. */
export function expectRefusal(error: unknown): void {
  if (!(error instanceof DatabaseError)) throw error;
}

async function strike(deployment: RegionDeployment, chance: SeededRandom): Promise<void> {
  const [one = '', other = ''] = chance.shuffled(deployment.names);
  const wait = () => deployment.runtime.sleep(chance.between(100, 8_000), 'trouble');
  switch (chance.integer(0, 6)) {
    case 0:
      deployment.cut(one, other);
      await wait();
      return deployment.heal();
    case 1:
      deployment.network.cut(one, other);
      await wait();
      return deployment.heal();
    case 2:
      deployment.isolate(one);
      await wait();
      return deployment.heal();
    case 3: {
      const machine = deployment.machine(one);
      machine.pause();
      await wait();
      return machine.resume();
    }
    case 4:
      if (!deployment.isUp(one)) return;
      deployment.crash(one);
      await wait();
      return deployment.launch(one);
    case 5:
      return deployment.machine(one).setSkew(chance.between(-3_600_000, 3_600_000));
    default:
      return deployment.machine(one).setDrift(chance.between(-500, 500));
  }
}
