import { DatabaseError } from '../../src/errors/index.ts';
import type { SeededRandom } from '../simulation/environment/seeded-random.ts';
import type { RegionPlanet } from './region-planet.ts';

/** One trouble after the other, now and then two at once, until `endMs`; then all regions have power. */
export async function haunt(planet: RegionPlanet, endMs: number): Promise<void> {
  const { runtime, names } = planet;
  const chance = planet.random.split('haunt');
  const troubles: Promise<void>[] = [];
  while (runtime.elapsedMs < endMs) {
    await runtime.sleep(chance.between(200, 4_000), 'peace');
    troubles.push(strike(planet, chance));
  }
  await Promise.all(troubles);
  for (const name of names) if (!planet.isUp(name)) await planet.launch(name);
}

/** For the `catch` of what may be refused, and may fail in no other way. */
export function expectRefusal(error: unknown): void {
  if (!(error instanceof DatabaseError)) throw error;
}

async function strike(planet: RegionPlanet, chance: SeededRandom): Promise<void> {
  const [one = '', other = ''] = chance.shuffled(planet.names);
  const wait = () => planet.runtime.sleep(chance.between(100, 8_000), 'trouble');
  switch (chance.integer(0, 6)) {
    case 0:
      planet.cut(one, other);
      await wait();
      return planet.heal();
    case 1:
      planet.network.cut(one, other);
      await wait();
      return planet.heal();
    case 2:
      planet.isolate(one);
      await wait();
      return planet.heal();
    case 3: {
      const machine = planet.machine(one);
      machine.pause();
      await wait();
      return machine.resume();
    }
    case 4:
      if (!planet.isUp(one)) return;
      planet.crash(one);
      await wait();
      return planet.launch(one);
    case 5:
      return planet.machine(one).setSkew(chance.between(-3_600_000, 3_600_000));
    default:
      return planet.machine(one).setDrift(chance.between(-500, 500));
  }
}
