import { assert } from '../../../src/base/index.ts';
import type { Dot } from '../../../src/causality/index.ts';
import type { Log } from '../../../src/log/index.ts';
import { type Partition, parseCheckpointName } from '../../../src/partition/index.ts';
import type { Region, RegionOptions } from '../../../src/region/index.ts';
import { wrapped } from '../../kit/wrapped.ts';
import type { Swarm } from '../workloads/swarm.ts';
import type { Media } from './media.ts';
import type { SimulatedMachine } from './simulated-runtime.ts';

/**
 * Gives regions their checkpoint storage. The checkers judge a region by its whole log, so this keeps the
 * entries that each checkpoint stands for. The product never sees them.
 */
export class SimulatedStorage {
  readonly #media: Media;
  readonly #swarm: Swarm;
  readonly #regions = new Map<string, Region>();
  /** By checkpoint id. */
  readonly #entries = new Map<string | undefined, Uint8Array[]>();
  readonly #damaged = new Set<string>();
  /** By region: its highest own dot when its last life ended. */
  readonly #lastWrites = new Map<string, Dot>();
  #onSeeded: (region: string, lastWrite?: Dot) => void = () => undefined;

  constructor(media: Media, swarm: Swarm) {
    this.#media = media;
    this.#swarm = swarm;
  }

  onSeeded(listener: (region: string, lastWrite?: Dot) => void): void {
    this.#onSeeded = listener;
  }

  enter(region: Region): void {
    this.#regions.set(region.name, region);
    if (region.storage?.lacksParts()) this.count('regions opened with half a transaction');
  }

  leave(name: string): void {
    const region = this.#regions.get(name);
    if (region === undefined) return;
    const { origin, partitions } = region;
    const counts = [...partitions.numbers()].map((number) =>
      (partitions.get(number) as Partition).applied.vector.get(origin),
    );
    this.#lastWrites.set(name, { origin, n: Math.max(0, ...counts) });
    this.#regions.delete(name);
  }

  regionOf(name: string): Region | undefined {
    return this.#regions.get(name);
  }

  mount(region: string, machine: SimulatedMachine, log: Log): Pick<RegionOptions, 'log' | 'storage'> {
    const { checkpointBytes, logKeepBytes, keepsTwoCheckpoints } = this.#swarm;
    if (checkpointBytes === 0) return { log };
    const blobs = this.#media.blobs(region, machine);
    const rename = async (from: string, to: string) => {
      if (from.endsWith('.writing')) await this.#record(region, from);
      await blobs.rename(from, to);
    };
    const sync = (name: string) => {
      if (name.endsWith('.carry')) this.count('seeds that lack a local write');
      return blobs.sync(name);
    };
    const trim: Log['trim'] = (partition, lsn) => {
      if (lsn >= log.head(partition)) this.count('logs trimmed');
      return log.trim(partition, lsn);
    };
    const startAt: Log['startAt'] = (partition, lsn) => {
      this.count('partitions seeded');
      if (log.tail(partition) > 0) this.count('logs replaced by a seed');
      this.#onSeeded(region, this.#lastWrites.get(region));
      return log.startAt(partition, lsn);
    };
    return {
      log: wrapped(log, { trim, startAt }),
      storage: { blobs: { ...blobs, rename, sync }, checkpointBytes, logKeepBytes, keepsTwoCheckpoints },
    };
  }

  async #record(region: string, name: string): Promise<void> {
    const { partition: number = 0, lsn = 0, id } = parseCheckpointName(name) ?? {};
    const partition = this.#regions.get(region)?.partitions.get(number) as Partition | undefined;
    if (partition === undefined) throw new RangeError('the partition was split meanwhile');
    const entries: Uint8Array[] = [];
    while (entries.length < lsn) {
      partition.demandOpen();
      entries.push(...(await this.read(partition, entries.length + 1, 1 << 20)));
    }
    this.#entries.set(id, entries.slice(0, lsn));
    this.count('checkpoints written');
  }

  /** As Partition.read, of a log that was never trimmed. */
  async read(partition: Partition, fromLsn: number, bytesMax: number): Promise<Uint8Array[]> {
    try {
      return await partition.read(fromLsn, bytesMax);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      if (partition.isEnded) return [];
      const [base] = partition.history.checkpoints();
      const entries = this.#entries.get(parseCheckpointName(base?.name ?? '')?.id);
      assert(entries !== undefined, 'a trimmed log begins at a checkpoint');
      return entries.slice(fromLsn - 1);
    }
  }

  /** Flips a bit in the newest checkpoint of each partition that has an older one to fall back on. */
  damageCheckpoints(name: string, chance: number): void {
    const region = this.#regions.get(name);
    if (region === undefined || !this.#swarm.keepsTwoCheckpoints) return;
    for (const number of region.partitions.numbers()) {
      const { history } = region.partitions.get(number) as Partition;
      const [older, newest] = history.checkpoints().slice(-2);
      if (older === undefined || newest?.source !== number || this.#damaged.has(older.name)) continue;
      const offset = Math.floor(chance * newest.sizeBytes);
      this.#media.checkpointDisk(name).flipBit(`checkpoints/${newest.name}`, offset);
      this.#damaged.add(newest.name);
      this.count('checkpoints damaged');
    }
  }

  count(name: string): void {
    this.#media.counts.set(name, (this.#media.counts.get(name) ?? 0) + 1);
  }
}
