import { onTestFinished } from 'vitest';
import { openStore, scanBatches } from '../../src/store/index.ts';
import { SeededRandom } from '../simulation/environment/seeded-random.ts';
import { SimulatedDisk } from '../simulation/environment/simulated-disk.ts';
import { createSimulatedClock } from './simulated-clock.ts';

export const EVERYTHING = { from: Buffer.of(0), to: Buffer.of(0xff) };

export const keyOf = (n: number) => Buffer.from(String(n).padStart(8, '0'));

/** The records `from` to `to`, in steps of `stride`, each of `bytes`. Without `bytes`, their deletions. */
export function records({ from = 0, to, stride = 1, bytes = undefined, fill = 'v' }) {
  return Array.from({ length: Math.ceil((to - from) / stride) }, (_, n) => ({
    key: keyOf(from + n * stride),
    value: bytes === undefined ? undefined : Buffer.alloc(bytes, fill),
  }));
}

/** The records of a snapshot as `key=value`. Closes the snapshot. */
export async function contentOf(snapshot, range = EVERYTHING): Promise<string[]> {
  const lines = [];
  try {
    for await (const pairs of scanBatches(snapshot, range))
      lines.push(...pairs.map((pair) => pair.join('=')));
    return lines;
  } finally {
    await snapshot.close();
  }
}

/** A simulated disk and clock for one store. */
export function storeWorld({ seed = 1, unitBytes = 4096 } = {}) {
  const runtime = createSimulatedClock();
  const random = new SeededRandom(seed);
  const disk = new SimulatedDisk({
    random: () => random.next(),
    latency: { writeMs: [0, 1], syncMs: [0, 2] },
  });
  onTestFinished(() => runtime.halt());
  const folder = () => ({
    disk: Object.assign(disk.mount(runtime), { freeBytes: async () => disk.capacityBytes - disk.usedBytes }),
    directory: 'store',
  });
  const open = (options = {}) => openStore({ ...folder(), runtime, formatVersion: 2, unitBytes, ...options });
  return { runtime, random, disk, folder, open };
}
