import { STORE_FORMAT } from '../../../src/partition/index.ts';
import type { Runtime } from '../../../src/runtime/index.ts';
import { destroyStore, openStore, type Store, StoreDamagedError } from '../../../src/store/index.ts';
import type { SeededRandom } from './seeded-random.ts';
import { SimulatedDisk } from './simulated-disk.ts';

const DIRECTORY = 'store';
const LATENCY = { readMs: [0, 0.2], writeMs: [0, 0.5], syncMs: [0, 4] } as const;
/** Small, so that a few items cause compactions of several steps, and evictions from the cache. */
const SIZES = { unitBytes: 2 << 10, cacheBytes: 16 << 10 };

/** The product's store on a simulated disk of its own, which outlives the processes that open it. */
export class SimulatedStore {
  readonly disk: SimulatedDisk;
  /** `hidden` from a flipped bit until the store has found it. */
  damage: 'none' | 'hidden' | 'found' = 'none';
  #runtime: Runtime | undefined;

  constructor(random: SeededRandom) {
    this.disk = new SimulatedDisk({ random: () => random.next(), latency: LATENCY });
  }

  /**
   * Another `runtime` means another life of the machine, and so a power cut. Only planted damage is
   * excused.
   */
  async open(runtime: Runtime, onDamage?: (damage: StoreDamagedError) => void): Promise<Store> {
    if (runtime !== this.#runtime) this.disk.crash();
    this.#runtime = runtime;
    const folder = { disk: this.disk.mount(runtime), directory: DIRECTORY };
    if (this.damage === 'found') {
      await destroyStore(folder);
      this.damage = 'none';
    }
    try {
      const store = await openStore({ ...folder, ...SIZES, runtime, formatVersion: STORE_FORMAT });
      void store.files.damaged.then((damage) => {
        if (this.damage === 'hidden') this.damage = 'found';
        onDamage?.(damage);
      });
      return store;
    } catch (error) {
      if (!(error instanceof StoreDamagedError) || this.damage === 'none') throw error;
      this.damage = 'found';
      return this.open(runtime, onDamage);
    }
  }

  /** False if the store has no complete file. */
  flipBit(chance: SeededRandom): boolean {
    const paths = this.disk.paths().filter((path) => !path.endsWith('.new'));
    if (paths.length === 0) return false;
    const path = chance.pick(paths);
    this.disk.flipBit(path, chance.integer(0, this.disk.contents(path).length - 1), chance.integer(0, 7));
    if (this.damage === 'none') this.damage = 'hidden';
    return true;
  }
}
