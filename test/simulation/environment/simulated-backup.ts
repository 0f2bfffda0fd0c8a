import { type Directory, openEmbeddedDirectory } from '../../../src/account/index.ts';
import type { BackupRequest } from '../../../src/api/management/index.ts';
import { BackupWriter, planRestore, restoreRegion, serveBackup } from '../../../src/backup/index.ts';
import { DatabaseError } from '../../../src/errors/index.ts';
import { type BlobStore, createMemoryLog, type Log, LogDamagedError } from '../../../src/log/index.ts';
import type { Region, RegionOptions } from '../../../src/region/index.ts';
import { sleep } from '../../../src/runtime/index.ts';
import { createMemoryStore } from '../../kit/memory-store.ts';
import type { Media } from './media.ts';
import type { SimulatedMachine } from './simulated-runtime.ts';

const PASS_EVERY_MS = 2_000;
/** A region that crashes never answers. */
const TIMEOUT_MS = 5_000;
const LAST_ATTEMPTS = 20;
const ignore = () => undefined;

interface Parts {
  readonly machine: SimulatedMachine;
  readonly directory: Directory;
  readonly accountLog: Log;
  readonly media: Media;
  /** Undefined unless the region runs, has caught up, and is on its own disk. */
  readonly regionOf: (name: string) => Region | undefined;
}

/** A continuous backup that runs and prunes through all faults of a world, and is restored at its end. */
export class SimulatedBackup {
  readonly #parts: Parts;
  readonly #blobs: BlobStore;
  readonly #running: Promise<{ fromMs: number; untilMs: number }>;
  #isEnding = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#blobs = parts.media.blobs('backup', parts.machine);
    this.#running = this.#run();
    this.#running.catch(ignore);
  }

  async #run() {
    const options = {
      blobs: this.#blobs,
      ask: (request: BackupRequest) => this.#ask(request),
      onProgress: ignore,
    };
    const startMs = this.#parts.machine.nowMs();
    for (let attempts = 0; ;) {
      await sleep(this.#parts.machine, PASS_EVERY_MS);
      const isLast = this.#isEnding;
      try {
        // Opened for each pass, as after a crash of the backup's own process.
        const writer = await BackupWriter.open(options, 'simulated');
        const { fromMs, untilMs } = await writer.pass();
        // The longer the world runs, the more is kept, so that the restores cross its faults.
        const horizonMs = Math.floor(startMs + (this.#parts.machine.nowMs() - startMs) / 3);
        await writer.prune(Math.min(horizonMs, untilMs));
        await writer.sweep();
        if (isLast) return { fromMs: Math.max(fromMs, horizonMs), untilMs };
      } catch (error) {
        const isExpected = [DatabaseError, RangeError, LogDamagedError].some((kind) => error instanceof kind);
        if (!isExpected || (isLast && ++attempts === LAST_ATTEMPTS)) throw error;
      }
    }
  }

  #ask(request: BackupRequest): Promise<Buffer> {
    const { machine, directory, accountLog, regionOf } = this.#parts;
    const deployment = {
      directory,
      status: async (name: string) => {
        const status = regionOf(name)?.status();
        return status && { ...status, isServing: true };
      },
      backup: async (name: string, passed: BackupRequest) => regionOf(name)?.storage?.backup(passed),
    };
    return new Promise((resolve, reject) => {
      const cancel = machine.after(TIMEOUT_MS, () =>
        reject(new DatabaseError('RequestTimeout', 'No answer.')),
      );
      serveBackup({ runtime: machine, deployment, accountLog }, request)
        .finally(cancel)
        .then(resolve, reject);
    });
  }

  /** Ends the backup and restores it: to its end, or to the moment at `share` of the time that it covers. */
  async restore(machine: SimulatedMachine, name: string, share: number | undefined) {
    this.#isEnding = true;
    const { fromMs, untilMs } = await this.#running;
    const atMs = share === undefined ? undefined : Math.floor(fromMs + share * (untilMs - fromMs));
    const plan = await planRestore(this.#blobs, atMs, ignore);
    const [log, blobs] = [createMemoryLog({ runtime: machine }), this.#parts.media.blobs(name, machine)];
    await restoreRegion(plan, { log, blobs }, ignore);
    const directory = await openEmbeddedDirectory({
      runtime: machine,
      log: createMemoryLog({ runtime: machine }),
      initial: plan.state,
    });
    const options = {
      log,
      store: createMemoryStore({ runtime: machine }),
      storage: { blobs, checkpointBytes: Number.MAX_VALUE },
      directory,
      region: plan.state.regions[0]?.name ?? '',
      addressesOf: ignore,
      awaitsAdmission: true,
    } satisfies Partial<RegionOptions>;
    return { options, before: plan.before };
  }
}
