import { type Origin, VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { Checkpoint, FlushablePartition } from '../../partition/index.ts';
import { historyMinutes } from '../../resource/index.ts';
import { sleep } from '../../runtime/index.ts';
import type { Checkpointer } from './checkpointer.ts';
import { PIECE_BYTES } from './copy-blob.ts';
import type { StorageContext } from './storage-options.ts';
import type { Trimmer } from './trimmer.ts';

/** A region asks for a checkpoint that has every write that it has itself. */
export interface OfferRequest {
  readonly kind: 'offer';
  readonly partition: PartitionNumber;
  readonly origin: Origin;
  readonly epoch: number;
  readonly vector: readonly (readonly [Origin, number])[];
  /** The id of a checkpoint of which the region has a part already. */
  readonly resumes: string | undefined;
}

export type SeedRequest =
  | OfferRequest
  | { readonly kind: 'read'; readonly name: string; readonly offset: number };

export type Offer =
  | { readonly kind: 'checkpoint'; readonly name: string; readonly sizeBytes: number }
  /** A checkpoint is being prepared: ask again. */
  | { readonly kind: 'wait' }
  /** The log will do, or this region cannot help now. */
  | { readonly kind: 'none' };

/** Replaying an entry costs about as much as copying this many items. */
const REPLAY_COST = 8;
const POLL_MS = 50;
/** How often to look whether the other regions have caught up with a fresh checkpoint. */
const POLLS_MAX = 40;

/** Offers and serves checkpoints to regions for which the log no longer reaches back far enough. */
export class SeedSource {
  readonly #context: StorageContext;
  readonly #checkpointer: Checkpointer;
  readonly #trimmer: Trimmer;
  readonly #offers = new Map<string, Offer>();

  constructor(context: StorageContext, checkpointer: Checkpointer, trimmer: Trimmer) {
    this.#context = context;
    this.#checkpointer = checkpointer;
    this.#trimmer = trimmer;
  }

  /** A piece of a checkpoint; empty when the checkpoint is gone. */
  async read(name: string, offset: number): Promise<Buffer> {
    const { catalog } = this.#context;
    const checkpoint = catalog.find(name);
    if (checkpoint === undefined) return Buffer.alloc(0);
    this.#trimmer.pin(checkpoint);
    return catalog.blobs.read(name, offset, PIECE_BYTES);
  }

  /** Answers at once, since writing and verifying a checkpoint can take minutes. */
  offer(request: OfferRequest, onFailed: (error: unknown) => void): Offer {
    const key = `${request.partition} ${request.origin} ${request.epoch}`;
    const known = this.#offers.get(key);
    if (known !== undefined) {
      if (known.kind !== 'wait') this.#offers.delete(key);
      return known;
    }
    this.#offers.set(key, { kind: 'wait' });
    void this.#prepare(request)
      .catch(onFailed)
      .then((found) => {
        this.#offers.set(
          key,
          found ? { kind: 'checkpoint', name: found.name, sizeBytes: found.sizeBytes } : { kind: 'none' },
        );
      });
    return { kind: 'wait' };
  }

  async #prepare(request: OfferRequest): Promise<Checkpoint | undefined> {
    const { host, directory, catalog } = this.#context;
    const partition = host.get(request.partition);
    if (partition === undefined || request.epoch !== directory.state.epoch) return undefined;
    const has = new VersionVector(request.vector);
    // A region that lacks writes of its own runs on an outdated disk, which replication will tell it.
    const isOutdated = partition.vector.get(request.origin) > has.get(request.origin);
    if (isOutdated || has.coversAll(partition.history.base.vector) || !partition.vector.coversAll(has))
      return undefined;
    const fitting = () =>
      partition.history
        .checkpoints()
        .filter((one) => one.position.vector.coversAll(has) && this.#isSafe(partition, one, request.origin));
    let chosen = fitting().find(({ name }) => name.includes(`-${request.resumes}.`));
    if (chosen === undefined) {
      await this.#refresh(partition, fitting);
      chosen = fitting().at(-1);
    }
    if (chosen === undefined || partition.isEnded) return undefined;
    this.#trimmer.pin(chosen);
    this.#context.onSent(partition.number, chosen.position.vector);
    return (await catalog.verify(chosen)) ? chosen : undefined;
  }

  /** Writes a fresh checkpoint where that is quicker than replaying the log since the last. */
  async #refresh(partition: FlushablePartition, fitting: () => readonly Checkpoint[]): Promise<void> {
    const container = this.#trimmer.containerOf(partition);
    if (container === undefined) return;
    const newest = () => partition.history.checkpoints().at(-1);
    const behind = partition.durableLsn - (newest()?.position.lsn ?? 0);
    const isStale = behind * REPLAY_COST > partition.applied.itemCount;
    const hasFit = fitting().length > 0;
    if (hasFit && historyMinutes(container.definition) > 0) return;
    if (isStale || (!hasFit && behind > 0)) await this.#checkpointer.write(partition);
    for (let poll = 0; poll < POLLS_MAX && !partition.isEnded && fitting().at(-1) !== newest(); poll++) {
      await sleep(this.#context.runtime, POLL_MS);
    }
  }

  /**
   * The receiver's log will begin at the checkpoint, so the rules of trimming apply. Regions that need a seed
   * themselves do not count, or two new regions would wait for each other.
   */
  #isSafe(partition: FlushablePartition, checkpoint: Checkpoint, receiver: Origin): boolean {
    const { directory, reports, origin: self } = this.#context;
    const { base } = partition.history;
    const { lsn, vector } = checkpoint.position;
    if (lsn === base.lsn) return true;
    const container = this.#trimmer.containerOf(partition);
    if (container === undefined || !this.#trimmer.isPastRetention(container, partition, checkpoint))
      return false;
    return directory.state.regions.every(({ origin }) => {
      if (origin === self || origin === receiver) return true;
      const reported = reports(partition.number)?.get(origin);
      return reported !== undefined && (reported.coversAll(vector) || !reported.coversAll(base.vector));
    });
  }
}
