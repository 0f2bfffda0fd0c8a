/**
 * Adds and drops the unique keys of a model while the partition is open. A new key's claims are built from
 * the items in the background, and writes keep them current. The key takes effect in one step at the end.
 *
 * A *model key* is a unique index of an API such as MongoDB. A *key claim* records that an item has a value
 * of the key; a value with several claimants is *contested*. A new key is first *proposed*: that fails if
 * items already violate it, and makes this region refuse new duplicates. Once the account has *declared* it,
 * duplicates from other regions are resolved by hiding (*suppressing*) all items but one. A *prepared* key
 * (`isPrepared`) refuses new duplicates, but tolerates the existing ones.
 */
import type { ModelUniqueKey } from '../../resource/index.ts';
import { candidateOf } from '../codec/held-item.ts';
import { boundKey, keyText, kindEnd } from '../codec/store-key.ts';
import type { PartitionOptions } from '../partition-options.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { scanKeys } from '../read/key-scan.ts';
import type { PartitionItems } from '../state/partition-items.ts';
import { ModelKey } from '../unique/model-key.ts';
import type { UniqueIndex, UniqueValue } from '../unique/unique-index.ts';

const BATCH_SIZE = 128;
const ALL_KEYS = { ranges: [{ from: '', to: 'FF' }], reverse: false, batchSize: BATCH_SIZE };

const idsOf = (keys: readonly ModelUniqueKey[]) => keys.map((key) => new ModelKey(key).id);
const strictOf = (keys: readonly ModelUniqueKey[]) => keys.filter(({ isPrepared }) => !isPrepared);

type Options = Pick<PartitionOptions, 'store' | 'turn'> & {
  /** Requests a flush although no item has changed. */
  readonly onBehind: () => void;
};

/** Applies the changes to one partition's unique keys, one at a time. */
export class UniqueKeyChanges {
  readonly #partition: PartitionReader;
  readonly #items: PartitionItems;
  readonly #options: Options;
  /** The keys that the container has. */
  #declared: readonly ModelUniqueKey[] = [];
  /** Keys that are enforced here while the account directory decides on them. */
  readonly #proposals = new Set<readonly ModelUniqueKey[]>();
  #queue: Promise<void> = Promise.resolve();

  constructor(partition: PartitionReader, items: PartitionItems, options: Options) {
    this.#partition = partition;
    this.#items = items;
    this.#options = options;
  }

  /** Follows the container's keys. Of items that share a value, all but the latest are suppressed. */
  declare(keys: readonly ModelUniqueKey[] = []): Promise<void> {
    this.#declared = keys;
    return this.#enqueue(() => this.#reconcile());
  }

  /**
   * Refuses duplicates in this region's writes until `withdraw`. Those of other regions stay visible, and
   * make the next call fail. @throws UniqueViolation if existing items violate one of the keys.
   */
  propose(keys: readonly ModelUniqueKey[]): Promise<void> {
    this.#proposals.add(keys);
    return this.#enqueue(async () => {
      await this.#add(strictOf(keys), { isProposal: true });
      const index = this.#items.unique;
      for (const key of strictOf(keys)) {
        const contested = index?.proposed.get(new ModelKey(key).id);
        if (index !== undefined && contested !== undefined) this.#refuseDuplicates(index, contested);
      }
    });
  }

  /** Ends a proposal: its keys stay only if they have been declared since. */
  withdraw(keys: readonly ModelUniqueKey[]): Promise<void> {
    this.#proposals.delete(keys);
    return this.declare(this.#declared);
  }

  #enqueue(change: () => Promise<void>): Promise<void> {
    const run = async () => {
      try {
        if (!this.#partition.isEnded) await change();
      } catch (error) {
        // A partition that was dropped, split or stopped needs no claims.
        if (!this.#partition.isEnded) throw error;
      }
    };
    this.#queue = this.#queue.then(run, run);
    return this.#queue;
  }

  async #reconcile(): Promise<void> {
    const index = this.#items.unique;
    if (index !== undefined) {
      const declared = idsOf(strictOf(this.#declared));
      const wanted = idsOf([this.#declared, ...this.#proposals].flat());
      const kept = index.modelKeys.filter(({ id }) => wanted.includes(id));
      const proposed = [...index.proposed.keys()].filter(
        (id) => wanted.includes(id) && !declared.includes(id),
      );
      const hasDropped = kept.length < index.modelKeys.length;
      const contested = declared.flatMap((id) => [...(index.proposed.get(id) ?? [])]);
      if (hasDropped || proposed.length < index.proposed.size)
        this.#enforce(index, kept, proposed, contested);
      if (hasDropped) await this.#sweep(index);
    }
    await this.#add(this.#declared, { isProposal: false });
  }

  async #add(keys: readonly ModelUniqueKey[], { isProposal }: { isProposal: boolean }): Promise<void> {
    const present = this.#items.unique?.modelKeys ?? [];
    const added = keys
      .map((key) => new ModelKey(key))
      .filter((key) => present.every(({ id }) => id !== key.id));
    if (added.length === 0) return;
    const index = this.#items.openUnique();
    await this.#sweep(index);
    const contested = index.beginBuild(added);
    try {
      for await (const batch of scanKeys(this.#partition, this.#options.store, ALL_KEYS)) {
        if (this.#partition.applied.isUnfinished) await this.#partition.applied.unfinished;
        this.#partition.demandOpen();
        for (const { key } of batch) index.build(key, undefined, candidateOf(this.#items.lookup(key)));
        if (isProposal) this.#refuseDuplicates(index, contested);
        await this.#yieldToFlusher();
      }
      if (isProposal) this.#refuseDuplicates(index, contested);
      const hidingNothing = added.filter(({ definition }) => isProposal || definition.isPrepared);
      const proposed = [...index.proposed.keys(), ...hidingNothing.map(({ id }) => id)];
      this.#enforce(index, [...present, ...added], proposed, contested);
    } finally {
      index.endBuild();
    }
  }

  #refuseDuplicates(index: UniqueIndex, contested: ReadonlySet<UniqueValue>): void {
    const partition = this.#partition;
    const secondHolderOf = (value: UniqueValue) =>
      index.claimants(value).filter((key) => partition.shown(partition.lookup(key)) !== undefined)[1];
    for (const value of contested) {
      const second = secondHolderOf(value);
      if (second === undefined) continue;
      const body = partition.shown(partition.lookup(second))?.body;
      throw index.violation(value, second, body, (one) => secondHolderOf(one) !== undefined);
    }
  }

  /** Synchronous, so that the keys and the visibility that follows from them reach the store in one batch. */
  #enforce(
    index: UniqueIndex,
    keys: readonly ModelKey[],
    proposedIds: readonly string[],
    contested: Iterable<UniqueValue>,
  ): void {
    this.#partition.demandOpen();
    this.#partition.applied.finish();
    index.setModelKeys(keys, proposedIds);
    const rivals = [...contested].flatMap((value) => index.claimants(value));
    this.#items.judge([...this.#items.unsettled.suppressed(), ...rivals]);
    this.#options.onBehind();
  }

  /** Deletes the claims of dropped keys and of unfinished builds. */
  async #sweep(index: UniqueIndex): Promise<void> {
    const { number } = this.#partition;
    index.dropObsolete(index.takeChanges().keys());
    const snapshot = this.#options.store.snapshot();
    const cursor = snapshot.scan({ from: boundKey(number, 'q'), to: kindEnd(number, 'q') });
    try {
      for (;;) {
        const records = await cursor.next(BATCH_SIZE);
        if (records.length === 0) return;
        index.dropObsolete(records.map(([key]) => keyText(key)));
        await this.#yieldToFlusher();
      }
    } finally {
      await cursor.close();
      await snapshot.close();
    }
  }

  #yieldToFlusher(): Promise<void> {
    this.#partition.demandOpen();
    this.#options.onBehind();
    return this.#options.turn();
  }
}
