/**
 * Several reads and writes of items of one logical partition, in one region: either all writes become one
 * log entry, visible together wherever it comes, or nothing happens.
 *
 * Whoever has a transaction reads its own writes in it. Nothing is locked: other writes go on meanwhile, and
 * a transaction that read what has changed or expired since is refused when it commits, and can be run again.
 * One that is begun, filled and committed in one synchronous step is never refused.
 */

import { assert } from '../../base/index.ts';
import type { Dot } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { ENTRY_BYTES_MAX, LARGE_ENTRY_BYTES_MAX, type Lsn } from '../../log/index.ts';
import { etagOf, type Incarnation, isUnmarked, marksOf, type StoredPut } from '../../merge/index.ts';
import {
  appendEdit,
  type EffectivePartitionKey,
  hasSeed,
  type Instruction,
  type PathEdit,
} from '../../resource/index.ts';
import type { HeldItem } from '../cache/item-cache.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import type { RetryRecord } from '../codec/retry-record.ts';
import type { ExpiryRule } from '../ttl/expiry.ts';
import type { Intent, PutIntent, Stamp, UpdateIntent } from './intent.ts';
import type { KeyWatch, KeyWatches } from './key-watches.ts';
import type { UniqueIndex, UniqueValue } from './unique-index.ts';

/** Where a transaction would stand in the log if it were committed now. */
export interface CommitPoint {
  /** Of the last entry before it. */
  readonly lsn: Lsn;
  /** The rule by which items are shown, as of then: see ExpiryRule. */
  readonly defaultTtl: number | undefined;
  readonly stamp: Omit<Stamp, 'incarnation'>;
}

/** Conflicts of one item that end, or that are for people to decide from now on. */
export interface Verdict {
  readonly kind: 'settle' | 'refer';
  readonly conflicts: readonly Dot[];
}

/** What a transaction did to one item in all. */
export interface ItemDraft {
  readonly key: ItemKey;
  readonly before: HeldItem | undefined;
  /** Whether the item that was there ends, even if another one takes its place. */
  readonly endsOld: boolean;
  /** Whether it ends by an expiry, and not by a delete. */
  readonly isExpiry: boolean;
  readonly put: StoredPut | undefined;
  /** The put as a patch of what was there; undefined when it is a whole item. */
  readonly edits: readonly PathEdit[] | undefined;
  /** The same for replay. */
  readonly update: UpdateIntent | undefined;
  /** What is decided of conflicts of the item; undefined for nothing. */
  readonly verdict: Verdict | undefined;
}

/** The partition, as transactions see it. */
export interface TransactionHost {
  lookup(key: ItemKey): HeldItem | undefined;
  /** What readers see of an item now. */
  shown(item: HeldItem | undefined): StoredPut | undefined;
  readonly expiry: Pick<ExpiryRule, 'asOfNow'>;
  commitPoint(): CommitPoint;
  /** The number of a new item, which is its own from now on: a script may write its rid into others. */
  takeNumber(): Incarnation;
  settled(lsn: Lsn): Promise<void> | undefined;
  readonly watches: Pick<KeyWatches, 'begin'>;
  /** Undefined when the container has no unique keys. */
  readonly unique: UniqueIndex | undefined;
  /** Makes the drafts one entry at `commitPoint`, which is still the present one. */
  commitDrafts(
    drafts: readonly ItemDraft[],
    commitPoint: CommitPoint,
    retry?: RetryRecord,
    bytesMax?: number,
  ): Promise<Lsn>;
}

/** What a transaction's own writes change in what queries find. */
export interface TransactionOverlay {
  /** Numbers of items that are no longer as they were. */
  readonly hidden: readonly Incarnation[];
  readonly shown: readonly {
    readonly key: ItemKey;
    readonly put: StoredPut;
  }[];
}

interface Touched {
  readonly before: HeldItem | undefined;
  /** Visible when the transaction first looked. */
  readonly initial: StoredPut | undefined;
  /** What the transaction sees now. */
  shown: StoredPut | undefined;
  endsOld: boolean;
  isExpiry: boolean;
  /** Number of the item that this transaction creates; undefined when it is the old one. */
  created: Incarnation | undefined;
  intent: PutIntent | undefined;
  edits: readonly PathEdit[] | undefined;
  update: JoinedUpdate | undefined;
  verdict: Verdict | undefined;
  /** The unique values that its last write has taken. */
  values: readonly UniqueValue[] | undefined;
}

type JoinedUpdate = UpdateIntent & { readonly program: { readonly instructions: Instruction[] } };

export interface TransactionOutcome {
  readonly lsn: Lsn;
  /** What was written, by item, as it is in the log now; undefined for items that ended. */
  readonly puts: ReadonlyMap<ItemKey, StoredPut | undefined>;
}

export class Transaction {
  readonly epk: EffectivePartitionKey;
  /** Logged with the writes, if there are any. */
  retry: RetryRecord | undefined;
  /** Raised by a writer of large items. */
  entryBytesMax = ENTRY_BYTES_MAX;
  readonly #host: TransactionHost;
  readonly #touched = new Map<ItemKey, Touched>();
  /** Unique values of what it has written. */
  readonly #ownValues = new Map<UniqueValue, ItemKey>();
  #commitPoint: CommitPoint;
  /** Of the items that it has written, as they are in it. */
  #writtenBytes = 0;
  #watch: KeyWatch | undefined;
  /** What readers saw of items when it made its first query. */
  #shownToQueries: ReturnType<ExpiryRule['asOfNow']> | undefined;
  #isOver = false;

  constructor(host: TransactionHost, epk: EffectivePartitionKey, at = host.commitPoint()) {
    this.#host = host;
    this.epk = epk;
    this.#commitPoint = at;
  }

  /** The item as this transaction sees it, its own writes included. */
  get(key: ItemKey): StoredPut | undefined {
    return this.#touch(key).shown;
  }

  /**
   * Writes an item that `get` showed, or creates one where it showed none. The answer is what the transaction
   * sees from now on; its etag and time are final only if nothing else is written before the commit.
   * @throws DatabaseError `RequestEntityTooLarge` when all that is written is more than an entry holds.
   */
  write(key: ItemKey, intent: Intent): StoredPut | undefined {
    assert(!this.#isOver, 'a transaction is over when it was committed or rolled back');
    const touched = this.#touch(key);
    if (intent.kind === 'delete') {
      assert(touched.shown !== undefined, 'only what is there is deleted');
      this.#giveValuesBack(touched);
      this.#writtenBytes -= writtenBytes(touched);
      if (touched.created === undefined) this.#endOld(touched, intent.isExpiry === true);
      touched.created = undefined;
      touched.intent = undefined;
      touched.edits = undefined;
      touched.update = undefined;
      touched.shown = undefined;
      return undefined;
    }
    const isCreation = touched.shown === undefined;
    // A write that rewrites a large item, such as a merge of upserts, needs an entry that holds it.
    if ((touched.initial?.body.length ?? 0) > ENTRY_BYTES_MAX / 4) this.entryBytesMax = LARGE_ENTRY_BYTES_MAX;
    const created = isCreation ? this.#host.takeNumber() : touched.created;
    const put = this.#render(touched, created, intent);
    const bytes = this.#writtenBytes + put.body.length - writtenBytes(touched);
    if (bytes > this.entryBytesMax) throw tooLarge();
    this.#takeValues(key, put, touched);
    this.#writtenBytes = bytes;
    // Patches of one item add up; with a whole write among them they are part of a whole write.
    const isPatch = intent.edits !== undefined && hasSeed(intent.edits) === isCreation && !touched.endsOld;
    const isFirst = touched.intent === undefined;
    const joins = isPatch && (isFirst || touched.edits !== undefined);
    touched.created = created;
    touched.edits = joins ? joinedEdits(touched.edits, intent.edits) : undefined;
    touched.update = joinedUpdate(touched, intent.update);
    touched.intent = intent;
    touched.shown = put;
    return put;
  }

  /**
   * To be called before each query: from the first one on, any write by others to this logical partition has
   * the transaction refused, since the query might have found something else.
   */
  overlay(): TransactionOverlay {
    this.#watch ??= this.#host.watches.begin(this.epk);
    this.#shownToQueries ??= this.#host.expiry.asOfNow();
    const hidden: Incarnation[] = [];
    const shown: { key: ItemKey; put: StoredPut }[] = [];
    for (const [key, touched] of this.#touched) {
      if (touched.intent === undefined && !touched.endsOld) continue;
      if (touched.initial !== undefined) hidden.push(touched.initial.incarnation);
      const put = touched.shown;
      if (put !== undefined) shown.push({ key, put });
    }
    return { hidden, shown };
  }

  /** The keys and unique values of the items that it has put, which no other item may have. */
  taken(): string[] {
    const keys = [...this.#touched].filter(([, { intent }]) => intent !== undefined).map(([key]) => key);
    return [...keys, ...this.#ownValues.keys()];
  }

  /** Whether the item has updates that a concurrent one may still be ordered before. */
  hasSteps(key: ItemKey): boolean {
    return (this.#touch(key).before?.state.history?.steps.length ?? 0) > 0;
  }

  /** Ends conflicts of an item, whatever becomes of the item itself. */
  settle(key: ItemKey, conflicts: readonly Dot[]): void {
    this.#touch(key).verdict = { kind: 'settle', conflicts };
  }

  /** Ends an item that other items suppress, and that `get` therefore does not show. */
  endSuppressed(key: ItemKey): void {
    this.#endOld(this.#touch(key), true);
  }

  #endOld(touched: Touched, isExpiry: boolean): void {
    touched.endsOld = true;
    touched.isExpiry = isExpiry;
  }

  /** Leaves conflicts of an item to people. */
  refer(key: ItemKey, conflicts: readonly Dot[]): void {
    this.#touch(key).verdict = { kind: 'refer', conflicts };
  }

  #touch(key: ItemKey): Touched {
    let touched = this.#touched.get(key);
    if (touched === undefined) {
      assert(epkOf(key) === this.epk, 'a transaction stays in its logical partition');
      const before = this.#host.lookup(key);
      const initial = this.#host.shown(before);
      touched = {
        before,
        initial,
        shown: initial,
        endsOld: false,
        isExpiry: false,
        created: undefined,
        intent: undefined,
        edits: undefined,
        update: undefined,
        verdict: undefined,
        values: undefined,
      };
      this.#touched.set(key, touched);
    }
    return touched;
  }

  #render({ initial }: Touched, created: Incarnation | undefined, intent: PutIntent): StoredPut {
    const { stamp } = this.#commitPoint;
    const incarnation = created ?? initial?.incarnation;
    assert(incarnation !== undefined, 'an item that is not created was there');
    const body = intent.render({ ...stamp, incarnation });
    const { priority, ttl } = intent;
    const dot = { origin: stamp.origin, n: stamp.n };
    const put = { dot, time: stamp.time, incarnation, priority, ttl, body };
    return isUnmarked(intent) ? put : Object.assign(put, marksOf(intent));
  }

  /**
   * Makes the unique values of what is being written its own, in place of those that it had in this
   * transaction.
   * @throws DatabaseError `Conflict` when another item has one of them, and then nothing changes.
   */
  #takeValues(key: ItemKey, put: StoredPut, touched: Touched): void {
    const { unique } = this.#host;
    if (unique === undefined) return;
    const values = unique.valuesOf(key, put.body);
    for (const value of values) {
      const holder = this.#holderOf(value, unique) ?? key;
      if (holder !== key)
        throw unique.violation(
          value,
          holder,
          put.body,
          (one) => (this.#holderOf(one, unique) ?? key) !== key,
        );
    }
    this.#giveValuesBack(touched);
    touched.values = values;
    for (const value of values) this.#ownValues.set(value, key);
  }

  #giveValuesBack(touched: Touched): void {
    for (const value of touched.values ?? []) this.#ownValues.delete(value);
    touched.values = undefined;
  }

  /** The visible item that has the value as far as this transaction sees; undefined when it is free. */
  #holderOf(value: UniqueValue, unique: UniqueIndex): ItemKey | undefined {
    const own = this.#ownValues.get(value);
    if (own !== undefined) return own;
    return unique.claimants(value).find((other) => {
      const touched = this.#touch(other);
      // What it has written has other values by now, or they would be known.
      return touched.shown !== undefined && touched.intent === undefined;
    });
  }

  /**
   * Resolves when everything is durable. `hasWaited`: whether others had their turn since it began; they may
   * have been told that an item has expired, though nothing was written.
   * @throws DatabaseError `RetryWith` when an item that was read or written has changed since, or after a
   * query any item of the logical partition.
   */
  commit({ hasWaited = false } = {}): Promise<TransactionOutcome> {
    this.#end();
    const now = this.#host.commitPoint();
    const changedAt = hasWaited || !this.#isAt(now) ? this.#changedAt(now) : undefined;
    if (changedAt !== undefined) return this.#refuse(changedAt);
    if (!this.#isAt(now)) {
      this.#commitPoint = now;
      if (!this.#renderAgain()) return this.#refuse(now.lsn);
    }
    const { drafts, puts } = this.#outcome();
    if (drafts.length === 0) return this.#settleReads().then(() => ({ lsn: this.#commitPoint.lsn, puts }));
    return this.#host
      .commitDrafts(drafts, this.#commitPoint, this.retry, this.entryBytesMax)
      .then((lsn) => ({ lsn, puts }));
  }

  /** Ends a transaction that was begun in this same step, for a caller that logs its drafts. */
  finish(): readonly ItemDraft[] {
    this.#end();
    return this.#outcome().drafts;
  }

  #outcome(): Pick<TransactionOutcome, 'puts'> & { readonly drafts: readonly ItemDraft[] } {
    const drafts: ItemDraft[] = [];
    const puts = new Map<ItemKey, StoredPut | undefined>();
    for (const [key, { before, endsOld, isExpiry, intent, shown, edits, update, verdict }] of this.#touched) {
      if (intent === undefined && !endsOld && verdict === undefined) continue;
      drafts.push({ key, before, endsOld, isExpiry, put: intent && shown, edits, update, verdict });
      if (intent !== undefined || endsOld) puts.set(key, shown);
    }
    return { drafts, puts };
  }

  /**
   * Whether others have changed what was read, so that the reads may not fit together: what was made of them
   * is no more to be trusted than written.
   */
  get isOutdated(): boolean {
    return this.#changedAt(this.#host.commitPoint()) !== undefined;
  }

  /** Where something that was read has changed since; undefined when nothing has. */
  #changedAt(now: CommitPoint): Lsn | undefined {
    if (this.#watch?.isChanged === true) return now.lsn;
    for (const [key, { initial }] of this.#touched) {
      const present = this.#host.lookup(key);
      // A query may have found it before it expired, and so before the transaction looked at it by its key.
      const found = this.#shownToQueries?.(present?.visible) ?? initial;
      if (!isSame(this.#host.shown(present), initial) || !isSame(found, initial)) return present?.lsn ?? 0;
    }
    return undefined;
  }

  #isAt({ lsn, defaultTtl }: CommitPoint): boolean {
    return lsn === this.#commitPoint.lsn && defaultTtl === this.#commitPoint.defaultTtl;
  }

  /** All writes anew at the present commitPoint; false when others have taken their unique values since. */
  #renderAgain(): boolean {
    for (const [key, touched] of this.#touched) {
      if (touched.intent === undefined) continue;
      touched.shown = this.#render(touched, touched.created, touched.intent);
      const { unique } = this.#host;
      const values = unique?.valuesOf(key, touched.shown.body) ?? [];
      if (unique !== undefined && values.some((value) => this.#isTaken(value, unique))) return false;
    }
    return true;
  }

  /**
   * Whether an item that this transaction leaves as it is has the value now. To have read it is not enough:
   * it may have got the value after the transaction took it, and before the first look at it.
   */
  #isTaken(value: UniqueValue, unique: UniqueIndex): boolean {
    return unique.claimants(value).some((key) => {
      const touched = this.#touched.get(key);
      if (touched !== undefined) return touched.shown !== undefined && touched.intent === undefined;
      return this.#host.shown(this.#host.lookup(key)) !== undefined;
    });
  }

  /** Forgets all writes; resolves when everything that was read is durable, so that it may be told. */
  rollBack(): Promise<void> {
    this.#end();
    return this.#settleReads();
  }

  #end(): void {
    assert(!this.#isOver, 'a transaction ends once');
    this.#isOver = true;
    this.#watch?.end();
  }

  async #refuse(basedOn: Lsn): Promise<never> {
    await this.#host.settled(basedOn);
    throw new DatabaseError('RetryWith', 'Another write changed what this transaction is based on.');
  }

  async #settleReads(): Promise<void> {
    let last = 0;
    for (const { before } of this.#touched.values()) last = Math.max(last, before?.lsn ?? 0);
    await this.#host.settled(last);
  }
}

function joinedEdits(first: readonly PathEdit[] = [], more: readonly PathEdit[] = []): readonly PathEdit[] {
  if (first.length === 0) return more;
  const edits = [...first];
  for (const edit of more) appendEdit(edits, edit);
  return edits;
}

/**
 * An item's updates in one transaction are one update. With a full write among them, they are part of that.
 */
function joinedUpdate(
  { intent, update, endsOld }: Touched,
  next: UpdateIntent | undefined,
): JoinedUpdate | undefined {
  if (next === undefined || endsOld) return undefined;
  const { language, instructions } = next.program;
  if (intent === undefined) return { ...next, program: { language, instructions: [...instructions] } };
  if (update?.program.language !== language) return undefined;
  for (const instruction of instructions) update.program.instructions.push(instruction);
  return update;
}

function writtenBytes({ intent, shown }: Touched): number {
  return intent === undefined ? 0 : (shown?.body.length ?? 0);
}

/** What is written at once is more than an entry of the log holds. */
export function tooLarge(): DatabaseError {
  return new DatabaseError('RequestEntityTooLarge', 'Request size is too large');
}

function isSame(a: StoredPut | undefined, b: StoredPut | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return etagOf(a) === etagOf(b);
}
