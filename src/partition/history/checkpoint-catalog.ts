/** Names and tracks the checkpoint blobs of a node, from their first write to their deletion. */

import { SerialQueue } from '../../base/index.ts';
import {
  BlobDamagedError,
  type BlobStore,
  type Lsn,
  type PartitionNumber,
  readBlocks,
  verifyBlocks,
} from '../../log/index.ts';
import { BLOCKING_COMPRESSION, type Compression, releaseSetAside, setAside } from '../../runtime/index.ts';
import { Checkpoint } from './checkpoint-file.ts';

/**
 * The parts of a blob's name. A `checkpoint` equals a prefix of this region's log. A `seed` came from another
 * region and replaces the log when the partition opens. `writing` and `download` are their unfinished forms.
 * A `carry` holds the log entries that the seed of the same name lacks; see install-seed.ts.
 */
export interface CheckpointName {
  readonly partition: PartitionNumber;
  readonly lsn: Lsn;
  /** Identifies the content: copies keep it. */
  readonly id: string;
  readonly stage: 'checkpoint' | 'seed' | 'writing' | 'download' | 'carry';
}

const NAME = /^(\d+)-(\d+)-(\w+)\.(checkpoint|seed|writing|download|carry)$/;

export function checkpointName({ partition, lsn, id, stage }: CheckpointName): string {
  return `${partition}-${lsn}-${id}.${stage}`;
}

/** Undefined if the name is not that of a checkpoint. */
export function parseCheckpointName(name: string): CheckpointName | undefined {
  const [, partition, lsn, id, stage] = NAME.exec(name) ?? [];
  if (id === undefined) return undefined;
  return { partition: Number(partition), lsn: Number(lsn), id, stage: stage as CheckpointName['stage'] };
}

/** The name of a checkpoint's copy, or of its next stage. */
export function renamedCheckpoint(name: string, changes: Partial<CheckpointName>): string {
  const parts = parseCheckpointName(name);
  if (parts === undefined) throw new RangeError(`${name} is not the name of a checkpoint`);
  return checkpointName({ ...parts, ...changes });
}

/** Receives the bytes of items that a partition has loaded from a checkpoint so far. */
export type LoadListener = (partition: PartitionNumber, itemBytes: number) => void;

/** Learns of a damaged checkpoint, and of the name under which it was set aside. */
export type DamageListener = (damage: BlobDamagedError, keptAs: readonly string[]) => void;

/** The finished checkpoints and seeds of one node. */
export class CheckpointCatalog {
  readonly blobs: BlobStore;
  readonly compression: Compression;
  readonly onLoading: LoadListener | undefined;
  /** Seeds are installed one at a time, because the children of a split share their parent's. */
  readonly installations = new SerialQueue();
  readonly #publications = new SerialQueue();
  readonly #onDamage: DamageListener | undefined;
  /** The partitions that have blobs which were set aside. */
  readonly #withSetAside = new Set<PartitionNumber>();
  /** Those of them that have a verified replacement. */
  readonly #released = new Set<PartitionNumber>();
  readonly #byPartition = new Map<PartitionNumber, Checkpoint[]>();
  /** Obsolete blobs whose deletion failed. */
  readonly #leftovers = new Set<string>();

  /** Without `onDamage`, the blobs belong to another node, and a damaged one is only passed over. */
  constructor(
    blobs: BlobStore,
    onDamage: DamageListener | undefined,
    compression: Compression = BLOCKING_COMPRESSION,
    onLoading?: LoadListener,
  ) {
    this.compression = compression;
    this.blobs = blobs;
    this.onLoading = onLoading;
    this.#onDamage = onDamage;
  }

  /** Reads all manifests, and deletes what a crash left half-written. */
  async load(): Promise<void> {
    const names = await this.blobs.list();
    for (const name of names) {
      const stage = parseCheckpointName(name)?.stage;
      const isOrphan = stage === 'carry' && !names.includes(renamedCheckpoint(name, { stage: 'seed' }));
      if (name.endsWith('.damaged')) this.#withSetAside.add(ownerOf(name));
      else if (stage === 'writing') await this.abandon(name);
      else if (isOrphan) await this.blobs.remove(name);
      else if (stage === 'checkpoint' || stage === 'seed') await this.#add(name);
    }
  }

  async #add(name: string): Promise<void> {
    try {
      const checkpoint = await Checkpoint.open(this.blobs, name, this.compression);
      const all = [...(this.#byPartition.get(ownerOf(name)) ?? []), checkpoint];
      all.sort((a, b) => a.position.lsn - b.position.lsn || a.createdMs - b.createdMs);
      this.#byPartition.set(ownerOf(name), all);
    } catch (error) {
      if (!(error instanceof BlobDamagedError)) throw error;
      await this.#setAside(name, error);
    }
  }

  async #setAside(name: string, damage: BlobDamagedError): Promise<void> {
    if (this.#onDamage === undefined) return;
    let keptAs: string[] = [];
    try {
      this.#withSetAside.add(ownerOf(name));
      this.#released.delete(ownerOf(name));
      keptAs = await setAside(this.blobs, [name]);
    } finally {
      this.#onDamage(damage, keptAs);
    }
  }

  /** Whether a checkpoint of the partition was set aside, and no other has been verified since. */
  awaitsReplacement(partition: PartitionNumber): boolean {
    return this.#withSetAside.has(partition) && !this.#released.has(partition);
  }

  /** Bounds what was set aside of a partition. Call it once a checkpoint that can be its base is verified. */
  async releaseSetAside(partition: PartitionNumber): Promise<void> {
    if (!this.awaitsReplacement(partition)) return;
    this.#released.add(partition);
    await releaseSetAside(this.blobs, (name) => this.#released.has(ownerOf(name)));
  }

  partitions(): PartitionNumber[] {
    return [...this.#byPartition.keys()];
  }

  /** Oldest first. */
  of(partition: PartitionNumber, stage: 'checkpoint' | 'seed' = 'checkpoint'): Checkpoint[] {
    return this.#byPartition.get(partition)?.filter(({ name }) => name.endsWith(stage)) ?? [];
  }

  find(name: string): Checkpoint | undefined {
    return this.of(ownerOf(name)).find((checkpoint) => checkpoint.name === name);
  }

  /** Turns a synced blob of another stage into a checkpoint. */
  publish(name: string): Promise<void> {
    const published = renamedCheckpoint(name, { stage: 'checkpoint' });
    return this.#publications.take(async () => {
      await this.blobs.rename(name, published);
      this.#forget(name);
      await this.#add(published);
    });
  }

  /** Deletes the checkpoints and seeds of a partition that has ended, also one that is being published. */
  async removeAll(partition: PartitionNumber): Promise<void> {
    await this.#publications.take(async () => undefined);
    for (const checkpoint of this.#byPartition.get(partition) ?? []) await this.remove(checkpoint);
    if (this.#withSetAside.delete(partition))
      await releaseSetAside(this.blobs, (name) => ownerOf(name) === partition, 'none');
  }

  async remove({ name }: Checkpoint): Promise<void> {
    if (!this.#forget(name)) return;
    try {
      await this.blobs.remove(name);
    } catch (error) {
      if (name.endsWith('.checkpoint')) this.#leftovers.add(name);
      throw error;
    }
  }

  /** Deletes a blob that the catalog does not list, or else leaves that to `sweep`. Never rejects. */
  async abandon(name: string): Promise<void> {
    try {
      await this.blobs.remove(name);
      this.#leftovers.delete(name);
    } catch {
      this.#leftovers.add(name);
    }
  }

  get hasLeftovers(): boolean {
    return this.#leftovers.size > 0;
  }

  /** Repeats the deletions that failed, until one fails again. */
  sweep(): Promise<void> {
    return this.#publications.take(async () => {
      for (const name of this.#leftovers) {
        // A seed can bring a checkpoint of the same name back.
        if (this.find(name) === undefined) await this.abandon(name);
        else this.#leftovers.delete(name);
        if (this.#leftovers.has(name)) return;
      }
    });
  }

  /** Sets aside and reports a checkpoint that could not be read; rethrows any other error. */
  async discard(checkpoint: Checkpoint, error: unknown): Promise<void> {
    if (!(error instanceof BlobDamagedError)) throw error;
    // A checkpoint that was deleted under its reader is not damaged.
    if (!this.#byPartition.get(ownerOf(checkpoint.name))?.includes(checkpoint)) return;
    this.#forget(checkpoint.name);
    await this.#setAside(checkpoint.name, error);
  }

  /** Reads the whole checkpoint. A damaged one is discarded, and the result is false. */
  async verify(checkpoint: Checkpoint): Promise<boolean> {
    const { damage } = await verifyBlocks(this.blobs, checkpoint.name, checkpoint.sizeBytes);
    if (damage !== undefined) await this.discard(checkpoint, damage);
    return damage === undefined;
  }

  /** Verifies every checkpoint once. After each block it awaits `pace`, and ends on false. */
  async scrub(pace: (bytes: number) => Promise<boolean>): Promise<void> {
    for (const checkpoint of this.partitions().flatMap((partition) => this.of(partition))) {
      try {
        for await (const { length } of readBlocks(this.blobs, checkpoint.name, checkpoint.sizeBytes))
          if (!(await pace(length))) return;
      } catch (error) {
        if (!(await pace(0))) return;
        await this.discard(checkpoint, error);
      }
    }
  }

  #forget(name: string): boolean {
    const all = this.#byPartition.get(ownerOf(name)) ?? [];
    const others = all.filter((checkpoint) => checkpoint.name !== name);
    if (others.length === 0) this.#byPartition.delete(ownerOf(name));
    else this.#byPartition.set(ownerOf(name), others);
    return others.length < all.length;
  }
}

function ownerOf(name: string): PartitionNumber {
  return Number.parseInt(name, 10);
}
