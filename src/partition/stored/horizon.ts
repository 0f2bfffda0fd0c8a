import { assert, ByteReader, ByteWriter } from '../../base/index.ts';
import { type Origin, VersionVector } from '../../causality/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { Store } from '../../store/index.ts';
import type { Entry } from '../codec/entry.ts';
import { heardKey, horizonKey } from '../codec/store-key.ts';

/**
 * An entry has arrived whose origin had not seen writes whose merge state this region has already collected.
 * That happens when the origin restarts from an older disk. The views cannot merge such an entry until they
 * are rebuilt from the whole log, or from a checkpoint that is old enough.
 */
export class ViewsForgetfulError extends Error {
  override name = 'ViewsForgetfulError';
  readonly partition: PartitionNumber;
  /** The entry's causal context. */
  readonly context: VersionVector;

  constructor(message: string, partition: PartitionNumber, context: VersionVector) {
    super(message);
    this.partition = partition;
    this.context = context;
  }
}

/** The writes that all `origins` had durably applied at some moment. */
export interface Horizon {
  /** Do not mutate it. */
  readonly vector: VersionVector;
  readonly origins: readonly Origin[];
}

const FORMAT = 1;

/**
 * The garbage collection horizon: the stable writes whose merge state a partition's views may have dropped.
 * Dropping it is safe because every later write has seen them, unless its origin was restored from an older
 * disk. The horizon is stored with the views, since views that are rebuilt from the log have dropped nothing.
 */
export class CollectionHorizon {
  #at: Horizon | undefined;
  /** The horizon that the store holds. */
  #flushed: Horizon | undefined;
  #heard: Horizon | undefined;

  constructor(stored: Buffer | undefined, heard?: Buffer) {
    this.#at = stored && decodeHorizon(stored);
    this.#flushed = this.#at;
    this.#heard = heard && decodeHorizon(heard);
  }

  static load(store: Store, partition: PartitionNumber): CollectionHorizon {
    return new CollectionHorizon(store.get(horizonKey(partition)), store.get(heardKey(partition)));
  }

  /** The most that all members were reported to have, whether or not anything was collected on that basis. */
  get heard(): Horizon | undefined {
    return this.#heard;
  }

  /** What `origin` was reported to have, perhaps before this region started. Do not mutate the result. */
  heardOf(origin: Origin): VersionVector | undefined {
    return this.#heard?.origins.includes(origin) === true ? this.#heard.vector : undefined;
  }

  /**
   * Records that all members have `next`. A smaller vector only means that a region joined, and is ignored.
   */
  hear(next: Horizon): void {
    if (this.#heard === undefined || next.vector.coversAll(this.#heard.vector)) this.#heard = next;
  }

  /** The horizon to flush; undefined if the store has it already. */
  get unfed(): Horizon | undefined {
    return this.#at === this.#flushed ? undefined : this.#at;
  }

  flushed(horizon: Horizon): void {
    this.#flushed = horizon;
  }

  /**
   * Whether garbage collection may proceed at `stable`. It may not while a new region lacks writes that were
   * stable at the last collection.
   */
  isWithin(stable: VersionVector): boolean {
    return this.#at === undefined || stable.coversAll(this.#at.vector);
  }

  /** Records that merge state was dropped because `next.vector` is stable. */
  reach(next: Horizon): void {
    if (this.#at === next) return;
    // Rounds of collection may overlap.
    if (this.isWithin(next.vector)) this.#at = next;
  }

  /** The writes that `origin` certainly had on its disk; undefined if unknown. Do not mutate the result. */
  knownOf(origin: Origin): VersionVector | undefined {
    return this.#at?.origins.includes(origin) === true ? this.#at.vector : undefined;
  }

  /** @throws ViewsForgetfulError if one of these remote entries needs merge state that was collected. */
  admit(entries: readonly Entry[], lsn: Lsn, partition: PartitionNumber): void {
    if (this.#at === undefined) return;
    for (const { changes } of entries) {
      const [first] = changes;
      if (first === undefined || first.operation.context.coversAll(this.#at.vector)) continue;
      const { dot, context } = first.operation;
      throw new ViewsForgetfulError(
        `write ${dot.origin}.${dot.n} needs merge state that was garbage-collected: its causal context ` +
          `is (${context}), and the views at LSN ${lsn} are collected up to (${this.#at.vector})`,
        partition,
        context,
      );
    }
  }
}

export function encodeHorizon({ vector, origins }: Horizon): Buffer {
  const writer = new ByteWriter(64).u8(FORMAT);
  vector.encode(writer);
  writer.uint(origins.length);
  for (const origin of origins) writer.uint(origin);
  return writer.finish();
}

export function decodeHorizon(bytes: Uint8Array): Horizon {
  const reader = new ByteReader(bytes);
  assert(reader.u8() === FORMAT, 'the store checked its format when it was opened');
  const vector = VersionVector.decode(reader);
  const origins: Origin[] = [];
  for (let left = reader.uint(); left > 0; left--) origins.push(reader.uint());
  return { vector, origins };
}
