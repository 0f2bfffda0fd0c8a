/**
 * A region that is new, or was away for long, may lack entries that this region has trimmed from its log. It
 * then gets a *seed*: a checkpoint that replaces its own log of the partition. This is the serving side, and
 * seeder.ts the receiving one.
 *
 * The checkpoint must include the writes that the receiver already has. The receiver's log will begin there,
 * so a seed acts like a trim: if a third region lacks writes of it, the receiver may have to *announce* it in
 * the account directory first (trim-announcer.ts). A log's *log base* is the checkpoint at which it begins.
 */
import { type Origin, VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { Checkpoint, FlushablePartition } from '../../partition/index.ts';
import { historyMinutes } from '../../resource/index.ts';
import { waitUntil } from '../../runtime/index.ts';
import type { Checkpointer } from './checkpointer.ts';
import { PIECE_BYTES } from './copy-blob.ts';
import type { StorageContext } from './storage-options.ts';
import { isFenced, listed, type TrimAnnouncer } from './trim-announcer.ts';
import type { Trimmer } from './trimmer.ts';

/** A region's request for a checkpoint that includes all the writes that it already has. */
export interface OfferRequest {
  readonly kind: 'offer';
  readonly partition: PartitionNumber;
  readonly origin: Origin;
  readonly epoch: number;
  readonly vector: readonly (readonly [Origin, number])[];
  /** The id of a checkpoint that the region has partly copied. */
  readonly resumes: string | undefined;
}

export type SeedRequest =
  OfferRequest | { readonly kind: 'read'; readonly name: string; readonly offset: number };

export type Offer =
  | {
      readonly kind: 'checkpoint';
      readonly name: string;
      readonly sizeBytes: number;
      /** The size of the partition's items in the checkpoint. */
      readonly itemBytes: number;
      /** Another region may lack its writes, so the receiver announces the seed like a trim. */
      readonly mustAnnounce?: boolean;
    }
  /** A checkpoint is being prepared: ask again. */
  | { readonly kind: 'wait' }
  /** The log suffices, or this region cannot provide a seed now. */
  | { readonly kind: 'none' };

/** Replaying an entry costs about as much as copying this many items. */
const REPLAY_COST = 8;
const POLL_MS = 50;
/** The longest wait for replication to catch up. */
const WAIT_MS_MAX = 2_000;

/** Offers and serves checkpoints to regions for which the log no longer reaches back far enough. */
export class SeedSource {
  readonly #context: StorageContext;
  readonly #checkpointer: Checkpointer;
  readonly #trimmer: Trimmer;
  readonly #announcer: TrimAnnouncer;
  readonly #offers = new Map<string, Offer>();
  readonly #offered = new WeakMap<Checkpoint, Set<string>>();

  constructor(
    context: StorageContext,
    checkpointer: Checkpointer,
    trimmer: Trimmer,
    announcer: TrimAnnouncer,
  ) {
    this.#announcer = announcer;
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
      .then((offer) => this.#offers.set(key, offer ?? { kind: 'none' }));
    return { kind: 'wait' };
  }

  async #prepare(request: OfferRequest): Promise<Offer | undefined> {
    const { host, directory, catalog } = this.#context;
    const partition = host.get(request.partition);
    if (partition === undefined || request.epoch !== directory.state.epoch) return undefined;
    const has = new VersionVector(request.vector);
    // A region that lacks its own writes runs on an outdated disk. Replication will report that to it.
    const isOutdated = partition.vector.get(request.origin) > has.get(request.origin);
    if (isOutdated || has.coversAll(partition.history.base.vector)) return undefined;
    // A returning region first hands over its own writes, which this one pulls as usual.
    await this.#poll(partition, () => partition.vector.coversAll(has));
    if (partition.isEnded || !partition.vector.coversAll(has)) return undefined;
    const isSafe = (checkpoint: Checkpoint): boolean =>
      this.#hasAnnounced(partition)
        ? this.#isAnnounceable(partition, checkpoint, request.origin)
        : this.#isSafe(partition, checkpoint, request.origin);
    const fitting = () =>
      partition.history.checkpoints().filter((one) => one.position.vector.coversAll(has) && isSafe(one));
    let chosen = fitting().find(({ name }) => name.includes(`-${request.resumes}.`));
    if (chosen === undefined) {
      await this.#refresh(partition, fitting);
      chosen = fitting().findLast((one) => this.#isPastRetention(partition, one)) ?? fitting()[0];
    }
    if (chosen === undefined || partition.isEnded) return undefined;
    this.#trimmer.pin(chosen);
    this.#context.onSent(partition.number, chosen.position.vector);
    const { name, sizeBytes } = chosen;
    const mustAnnounce = this.#hasAnnounced(partition);
    // An ancestor's checkpoint also has the items of other ranges.
    const itemBytes = Math.min(chosen.position.itemBytes, partition.applied.itemBytes);
    const offer = { kind: 'checkpoint', name, sizeBytes, itemBytes, mustAnnounce } as const;
    const isTrusted = !mustAnnounce && !this.#isRepeated(chosen, request);
    return isTrusted || (await catalog.verify(chosen)) ? offer : undefined;
  }

  /**
   * Whether the checkpoint was offered to this receiver before. A receiver asks again if its copy is damaged,
   * and only then does the source verify the original.
   */
  #isRepeated(checkpoint: Checkpoint, { origin, partition }: OfferRequest): boolean {
    const receivers = this.#offered.get(checkpoint) ?? new Set<string>();
    const isRepeated = receivers.has(`${origin} ${partition}`);
    this.#offered.set(checkpoint, receivers.add(`${origin} ${partition}`));
    return isRepeated;
  }

  /** Writes a fresh checkpoint where that is quicker than replaying the log since the last. */
  async #refresh(partition: FlushablePartition, fitting: () => readonly Checkpoint[]): Promise<void> {
    const container = listed(this.#context, partition)?.container;
    if (container === undefined) return;
    const newest = () => partition.history.checkpoints().at(-1);
    const behind = partition.durable.lsn - (newest()?.position.lsn ?? 0);
    const isStale = behind * REPLAY_COST > partition.applied.itemCount;
    const hasFit = fitting().length > 0;
    if (hasFit && historyMinutes(container.definition) > 0) return;
    if (isStale || (!hasFit && behind > 0)) await this.#checkpointer.write(partition);
    await this.#poll(partition, () => fitting().at(-1) === newest());
  }

  async #poll(partition: FlushablePartition, isDone: () => boolean): Promise<void> {
    const waiting = { pollMs: POLL_MS, timeoutMs: WAIT_MS_MAX };
    await waitUntil(this.#context.runtime, () => partition.isEnded || isDone(), waiting);
  }

  /** Also true for a partition that the account no longer lists, whose announcement is unknown. */
  #hasAnnounced(partition: FlushablePartition): boolean {
    const record = listed(this.#context, partition)?.record;
    return record === undefined || this.#announcer.own(record) !== undefined;
  }

  #isPastRetention(partition: FlushablePartition, checkpoint: Checkpoint): boolean {
    const container = listed(this.#context, partition)?.container;
    return container !== undefined && this.#trimmer.isPastRetention(container, partition, checkpoint);
  }

  /** Whether the receiver's log may begin at the checkpoint although other regions lack its writes. */
  #isAnnounceable(partition: FlushablePartition, checkpoint: Checkpoint, receiver: Origin): boolean {
    const { lsn, vector } = checkpoint.position;
    const record = listed(this.#context, partition)?.record;
    if (record === undefined || this.#announcer.blockers(record, receiver, vector).length > 0) return false;
    if (lsn === partition.history.base.lsn || this.#announcer.isFinal(partition, checkpoint)) return true;
    // A new write region may use it: nothing commits until it has caught up, and its fences spare what it has
    // then.
    const { fencing, regions } = this.#context.directory.state;
    return fencing.isDue && regions[0]?.origin === receiver && !isFenced(partition, checkpoint);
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
    if (!this.#isPastRetention(partition, checkpoint)) return false;
    return directory.state.regions.every(({ origin }) => {
      if (origin === self || origin === receiver) return true;
      const reported = reports(partition.number)?.get(origin);
      return reported !== undefined && (reported.coversAll(vector) || !reported.coversAll(base.vector));
    });
  }
}
