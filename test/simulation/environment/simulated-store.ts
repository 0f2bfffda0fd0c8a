import { STORE_FORMAT } from '../../../src/partition/index.ts';
import type { Runtime } from '../../../src/runtime/index.ts';
import { openStore, type Store, StoreDamagedError, setStoreAside } from '../../../src/store/index.ts';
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
  async open(runtime: Runtime): Promise<Store> {
    if (runtime !== this.#runtime) this.disk.crash();
    this.#runtime = runtime;
    const folder = { disk: this.disk.mount(runtime), directory: DIRECTORY };
    const noteFound = () => {
      // A halted life still hears of the account's changes, and may miss files that the next has deleted.
      if (runtime !== this.#runtime) return;
      if (this.damage === 'none')
        throw new StoreDamagedError('the store has found damage that no fault made');
      this.damage = 'found';
    };
    const open = () =>
      openStore({ ...folder, ...SIZES, runtime, formatVersion: STORE_FORMAT, warn: noteFound });
    const store = await open().catch(async (error) => {
      if (!(error instanceof StoreDamagedError) || this.damage === 'none') throw error;
      this.damage = 'found';
      await setStoreAside(folder);
      return open();
    });
    store.files.onDamage(noteFound);
    return store;
  }

  /** False if the store has no complete file. */
  flipBit(chance: SeededRandom): boolean {
    const paths = this.disk.paths().filter((path) => !/\.(new|damaged)$/.test(path));
    if (paths.length === 0) return false;
    const path = chance.pick(paths);
    this.disk.flipBit(path, chance.integer(0, this.disk.contents(path).length - 1), chance.integer(0, 7));
    if (this.damage === 'none') this.damage = 'hidden';
    return true;
  }
}
