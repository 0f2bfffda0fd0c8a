/**
 * A partition's prepared parts: which of them this region must finish, and the items that they block.
 *
 * In a commit across shards, each partition first logs its writes without applying them: its *prepared part*.
 * It *finishes* the part by logging the commit or the abort. In between, no other write may change those
 * items. The entries replicate to all regions, but only one region finishes a part. A write is *fenced* if a
 * forced failover has cancelled it.
 */
import type { Dot, Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Fence, isFenced } from '../../merge/index.ts';
import { type Change, itemKeysIn, peekDot } from '../codec/entry.ts';
import type { PrepareRecord, TwoPhaseRecord, TwoPhaseState } from '../codec/two-phase-record.ts';
import type { PartitionOptions } from '../partition-options.ts';
import type { AppliedPosition } from './applied-position.ts';
import { hasFinished, preparerOf, type RequiredPart, withRecord } from './two-phase-state.ts';

interface PreparedPartsOptions {
  readonly origin: Origin;
  readonly applied: AppliedPosition;
  readonly fences: () => readonly Fence[];
  readonly inheritedOrigins: PartitionOptions['inheritedOrigins'];
  /** `record` is undefined after a rollback. */
  readonly onChange: (record: TwoPhaseRecord | undefined) => void;
}

export class PreparedParts {
  readonly #options: PreparedPartsOptions;
  /** The replicated batches that wait for a part. */
  readonly #waiters = new Set<() => void>();
  #isInterrupted = false;
  readonly #keySets = new WeakMap<PrepareRecord, ReadonlySet<string>>();

  constructor(options: PreparedPartsOptions) {
    this.#options = options;
  }

  /** The parts that this region must finish. */
  get own(): readonly PrepareRecord[] {
    const { prepared } = this.#options.applied.twoPhase;
    return prepared.length === 0 ? prepared : prepared.filter((record) => this.speaksFor(preparerOf(record)));
  }

  /**
   * Whether this region finishes the parts that `preparer` has prepared. That is the preparer itself, unless
   * a failover at Strong has fenced its further writes, or a restore has retired it. Then the shard's first
   * region finishes them, which alone has `inheritedOrigins`.
   */
  speaksFor(preparer: Origin): boolean {
    const { origin, inheritedOrigins } = this.#options;
    if (this.isReplaced(origin)) return false;
    if (preparer === origin) return true;
    const inherited = inheritedOrigins?.();
    return inherited !== undefined && (inherited.includes(preparer) || this.isReplaced(preparer));
  }

  /** Whether the origin's next write would be fenced. */
  isReplaced(origin: Origin): boolean {
    return this.isFenced({ origin, n: this.#options.applied.vector.get(origin) + 1 });
  }

  /**
   * Whether a failover has cancelled the entry's record. That belongs to no item, so a fence's range is
   * ignored. A takeover cancels only the writes of a commit entry, which still finishes its part.
   */
  isFenced(dot: Dot): boolean {
    return this.#options.fences().some((fence) => isFenced([fence], fence.range.min, { dot }));
  }

  hasFinished(part: Pick<RequiredPart, 'id' | 'origin' | 'n'>): boolean {
    return hasFinished(this.#options.applied, part);
  }

  /** Takes the record of the entry that is being applied. */
  apply(record: TwoPhaseRecord, dot: Dot): void {
    if (!this.isFenced(dot)) this.replace(withRecord(this.#options.applied.twoPhase, record), record);
  }

  replace(state: TwoPhaseState, cause?: TwoPhaseRecord): void {
    this.#options.applied.twoPhase = state;
    this.#options.onChange(cause);
    this.wake();
  }

  /** Fails the replicated entries that wait, now or later, because the region will finish no more parts. */
  interrupt(): void {
    this.#isInterrupted = true;
    this.wake();
  }

  /** Lets the waiters test their conditions again: after each change, and when the partition ends. */
  wake(): void {
    for (const wake of this.#waiters) wake();
  }

  /** @throws DatabaseError `RetryWith` if a local write would change an item of a prepared part. */
  demandFree(changes: readonly Change[]): void {
    if (this.own.length > 0 && this.#blocksAny(changes.map(({ itemKey }) => itemKey)))
      throw new DatabaseError('RetryWith', 'A transaction that is committing has locked the item.');
  }

  /** @throws DatabaseError `RetryWith` while replicated entries wait, which new parts could starve. */
  demandNoWaiters(): void {
    if (this.#waiters.size > 0)
      throw new DatabaseError('RetryWith', 'Writes of another region are waiting for this partition.');
  }

  /**
   * A part is stamped when it commits, so it would overwrite a replicated write that came after its prepare.
   * Such entries wait for the part, and then merge with it. Undefined if they need not wait. Otherwise it
   * resolves at the next change, and the caller asks again.
   */
  blocking(entries: readonly Uint8Array[]): Promise<void> | undefined {
    if (this.own.length === 0) return undefined;
    const effective = entries.filter((entry) => !this.isFenced(peekDot(entry)));
    if (!this.#blocksAny(effective.flatMap((entry) => [...itemKeysIn(entry)]))) return undefined;
    if (this.#isInterrupted) throw new DatabaseError('ServiceUnavailable', 'The region is stopping.');
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#waiters.delete(wake);
        resolve();
      };
      this.#waiters.add(wake);
    });
  }

  #blocksAny(keys: readonly string[]): boolean {
    return this.own.some((record) => {
      const blocked = this.#keySets.get(record) ?? new Set(record.keys);
      this.#keySets.set(record, blocked);
      return keys.some((key) => blocked.has(key));
    });
  }
}
