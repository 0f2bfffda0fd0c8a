/**
 * An optimistic transaction on one logical partition in one region. Its writes become one log entry, which
 * every region applies atomically.
 *
 * A transaction reads its own writes, and takes no locks. Its commit is refused if an item that it read has
 * changed or expired since, and the caller can then run it again. A transaction that is begun, filled and
 * committed in one synchronous step never meets such a conflict.
 *
 * The engine passes each write as an *intent*: a delete, or a put that renders the item's new text. The
 * writes to one item are joined into one `ItemDraft`. A put is a full write, or a *patch*: a partial write
 * that other regions merge with concurrent ones. A patch can have two descriptions, of which the log keeps at
 * most one: `edits`, the paths that it set, removed or incremented; and an `update`, whose `program` lists
 * the operators that regions can run again. For that, an item keeps its recent updates as *transaction
 * steps*.
 *
 * An item is *suppressed* while it is hidden because another has won one of its unique values. *Prepared*
 * writes are those that a shard has promised to make, in the first phase of a commit across shards.
 */

import { asBuffer, assert, finish, StepCounter, type Steps, WORK_PER_TURN } from '../../base/index.ts';
import type { Dot } from '../../causality/index.ts';
import { DatabaseError, HIDDEN_ID, UniqueViolation } from '../../errors/index.ts';
import { ENTRY_BYTES_MAX, LARGE_ENTRY_BYTES_MAX, type Lsn } from '../../log/index.ts';
import { etagOf, type Incarnation, isUnmarked, marksOf, type StoredPut } from '../../merge/index.ts';
import { type EffectivePartitionKey, hasInitialValue, joinedEdits } from '../../resource/index.ts';
import type { Pins } from '../cache/pinned-items.ts';
import { candidateOf, type HeldItem } from '../codec/held-item.ts';
import { epkOf, type ItemKey, idIn } from '../codec/item-key.ts';
import type { RetryRecord, StatementRecord } from '../codec/retry-record.ts';
import type { ChunkSharing } from '../history/chunk-sharing.ts';
import type { TransactionOverlay } from '../read/transaction-overlays.ts';
import type { KeyDeletions } from '../state/key-deletions.ts';
import type { PartitionItems } from '../state/partition-items.ts';
import type { ExpiryRule } from '../ttl/expiry.ts';
import { hiddenOlderVersion } from '../unique/lost-values.ts';
import { TakenValues } from '../unique/taken-values.ts';
import type { UniqueIndex, UniqueValue } from '../unique/unique-index.ts';
import type { Decision, Intent, PutIntent, Stamp } from './intent.ts';
import {
  DRAFT_WORK,
  draftOf,
  endOld,
  hasDraft,
  type ItemDraft,
  isUnchanged,
  joinedUpdate,
  type Touched,
  untouched,
  writtenBytes,
} from './item-draft.ts';
import type { KeyWatch, KeyWatches } from './key-watches.ts';
import { planAhead } from './own-writes.ts';
import type { ReplayRules } from './replay-rules.ts';

/** The position and stamp that a transaction would get if it committed now. */
export interface CommitPoint {
  /** The LSN of the last entry before the transaction. */
  readonly lsn: Lsn;
  /** The container's time to live at that moment: see ExpiryRule. */
  readonly defaultTtl: number | undefined;
  readonly stamp: Omit<Stamp, 'incarnation'>;
}

/** The partition, as transactions see it. */
export interface TransactionHost {
  lookup(key: ItemKey): HeldItem | undefined;
  readonly items: Pick<PartitionItems, 'changeCount' | 'whileKnown'>;
  /** The version of an item that readers see now. */
  shown(item: HeldItem | undefined): StoredPut | undefined;
  readonly expiry: Pick<ExpiryRule, 'asOfNow'>;
  readonly deletions: Pick<KeyDeletions, 'hides'>;
  commitPoint(): CommitPoint;
  readonly replay: ReplayRules;
  readonly chunks: Pick<ChunkSharing, 'hashAhead'>;
  /** Reserves a new item's number. The commit keeps it, because a script may store the rid elsewhere. */
  takeNumber(): Incarnation;
  settled(lsn: Lsn): Promise<void> | undefined;
  readonly watches: Pick<KeyWatches, 'begin'>;
  /** Undefined when the container has no unique keys. */
  readonly unique: UniqueIndex | undefined;
  /** Applies and logs the drafts as one entry at `commitPoint`, which must still be current. */
  commitDrafts(drafts: readonly ItemDraft[], commitPoint: CommitPoint, rules: EntryRules): Promise<Lsn>;
  /** With this many drafts, a commit that may yield calls `commitLong`. */
  readonly longCommitChanges: number;
  /** Like `commitDrafts`, but only the entry's LSN is taken in this step. */
  commitLong(drafts: LongDrafts, at: CommitPoint, rules: EntryRules): Promise<Lsn>;
}

export type EntryRules = Partial<Pick<Transaction, 'retry' | 'entryBytesMax' | 'decision'>>;

export interface LongDrafts {
  readonly epk: EffectivePartitionKey;
  readonly steps: Steps<readonly ItemDraft[]>;
}

export interface TransactionOutcome {
  readonly lsn: Lsn;
  /** The logged version of each written item; undefined for a deleted item. */
  readonly puts: ReadonlyMap<ItemKey, StoredPut | undefined>;
}

export class Transaction {
  readonly epk: EffectivePartitionKey;
  /** Logged with the writes, if there are any. */
  retry: RetryRecord | undefined;
  /** Set for the writes of a request that one region decides. */
  decision: Decision | undefined;
  /** Raised by a writer of large items. */
  entryBytesMax = ENTRY_BYTES_MAX;
  /** Set for prepared writes, which cannot fail. The merge rules then choose a unique value's holder. */
  allowsDuplicates = false;
  /** Set if a client asked for the transaction, as opposed to writes that merely share an entry. */
  isExplicit = false;
  /** Set by a writer that fills the transaction in steps. */
  pins: Pins | undefined;
  readonly #host: TransactionHost;
  readonly #touched = new Map<ItemKey, Touched>();
  /** The partition's count before the first read. */
  readonly #changeCount: number;
  #values: TakenValues | undefined;
  #commitPoint: CommitPoint;
  /** The total size of the current bodies of the items that this transaction has written. */
  #writtenBytes = 0;
  #watch: KeyWatch | undefined;
  /** The expiry rule, with the clock fixed at the transaction's first query. */
  #shownToQueries: ReturnType<ExpiryRule['asOfNow']> | undefined;
  /** Whether the versions of its writes may have the stamp of an earlier commit point. */
  #isMoved = false;
  #isOver = false;

  constructor(host: TransactionHost, epk: EffectivePartitionKey, at = host.commitPoint()) {
    this.#host = host;
    this.epk = epk;
    this.#commitPoint = at;
    this.#changeCount = host.items.changeCount;
  }

  /** The item as this transaction sees it, its own writes included. */
  get(key: ItemKey): StoredPut | undefined {
    return this.#touch(key).shown;
  }

  /**
   * Writes an item, or creates it if `get` returned none. Returns the version that the transaction now sees,
   * whose etag and time are final only if the partition takes no other write before the commit. With
   * `statement`, the write gets a retry record of its own.
   * @throws DatabaseError `RequestEntityTooLarge` if the transaction's writes exceed the size of an entry.
   */
  write(key: ItemKey, given: Intent, statement?: StatementRecord): StoredPut | undefined {
    assert(!this.#isOver, 'a transaction takes no write after its commit or rollback');
    const touched = this.#touch(key);
    touched.guard = this.isExplicit ? 'transaction' : (touched.guard ?? given.guard);
    // A patch on top of an update that was written whole is still an update to change streams.
    const staysUpdate = given.kind !== 'delete' && given.edits !== undefined && touched.intent?.isUpdate;
    const intent: Intent = staysUpdate ? { ...given, isUpdate: true } : given;
    if (intent.kind === 'delete') {
      assert(touched.shown !== undefined, 'only a visible item is deleted');
      this.#values?.release(key);
      touched.statement = statement;
      this.#writtenBytes -= writtenBytes(touched);
      if (touched.created === undefined) endOld(touched, intent.isExpiry === true);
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
    const put = rendered(this.#commitPoint, created ?? touched.initial?.incarnation, intent);
    const bytes = this.#writtenBytes + put.body.length - writtenBytes(touched);
    if (bytes > this.entryBytesMax) throw tooLarge();
    this.#takeValues(key, put, intent);
    this.#writtenBytes = bytes;
    // Patches of one item are concatenated. If there is a full write among them, the result is a full write.
    const isPatch =
      intent.edits !== undefined && hasInitialValue(intent.edits) === isCreation && !touched.endsOld;
    const isFirst = touched.intent === undefined;
    const joins = isPatch && (isFirst || touched.edits !== undefined);
    touched.created = created;
    touched.edits = joins ? joinedEdits(touched.edits, intent.edits) : undefined;
    touched.update = joinedUpdate(touched, intent.update);
    touched.intent = intent;
    touched.shown = put;
    touched.statement = statement;
    return put;
  }

  /**
   * Call it before each query. From the first query on, any other write to this logical partition makes the
   * commit fail, because it might have changed the query's result.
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

  /** The keys of the items that it has written, and their unique values. With `keys`, only of those items. */
  taken(keys: Iterable<ItemKey> = this.#touched.keys()): string[] {
    const taken: string[] = [];
    for (const key of keys) {
      const { intent, endsOld } = this.#touch(key);
      if ((intent === undefined || intent.isIdle) && !endsOld) continue;
      taken.push(key);
      for (const value of this.#values?.of(key) ?? []) taken.push(value);
    }
    return taken;
  }

  /** The items that it has read or written, each as it was found. */
  used(): { readonly key: ItemKey; readonly found: StoredPut | undefined; readonly isWritten: boolean }[] {
    return [...this.#touched].map(([key, one]) => ({ key, found: one.initial, isWritten: hasDraft(one) }));
  }

  get replay(): ReplayRules {
    return this.#host.replay;
  }

  /** The item before this transaction, and the transaction's last put of it. */
  peek(key: ItemKey): Readonly<Pick<Touched, 'before' | 'intent'>> {
    return this.#touch(key);
  }

  /** Closes conflicts of an item, independently of any write to the item. */
  settle(key: ItemKey, conflicts: readonly Dot[]): void {
    this.#touch(key).verdict = { kind: 'settle', conflicts };
  }

  /** Lets the transaction write to a suppressed item, by default an older one. */
  reveal(key: ItemKey, version = this.#hiddenVersion(key)): void {
    if (version !== undefined) Object.assign(this.#touch(key), { initial: version, shown: version });
  }

  #hiddenVersion(key: ItemKey): StoredPut | undefined {
    const { before, initial, intent } = this.#touch(key);
    return (initial ?? intent) ? undefined : hiddenOlderVersion(before, this.#host);
  }

  /** Removes an item as an expiry, even a suppressed one, which `get` does not return. */
  expire(key: ItemKey): void {
    endOld(this.#touch(key), true);
  }

  /** Hands conflicts of an item to the conflicts feed for manual resolution. */
  refer(key: ItemKey, conflicts: readonly Dot[]): void {
    this.#touch(key).verdict = { kind: 'refer', conflicts };
  }

  #touch(key: ItemKey): Touched {
    let touched = this.#touched.get(key);
    if (touched === undefined) {
      assert(epkOf(key) === this.epk, 'a transaction stays in its logical partition');
      const before = (this.pins ?? this.#host).lookup(key);
      touched = untouched(before, this.#host.shown(before));
      this.#touched.set(key, touched);
    }
    return touched;
  }

  #takeValues(key: ItemKey, put: StoredPut, intent: PutIntent): void {
    const { unique } = this.#host;
    if (unique === undefined) return;
    const isForced = this.allowsDuplicates || intent.previousValues !== undefined;
    if (!isForced && !intent.replacesHidden && this.#hiddenVersion(key))
      throw new UniqueViolation(HIDDEN_ID, idIn(key));
    // An update of a revealed item may keep the values that the item has lost.
    const { before, initial } = this.#touch(key);
    const isHiddenUpdate = initial && before?.visible === undefined && (intent.edits || intent.isUpdate);
    this.#values ??= new TakenValues(unique, (other) => isUnchanged(this.#touch(other)));
    this.#values.take(key, put.body, isForced, isHiddenUpdate ? initial.body : undefined);
  }

  /**
   * Resolves when the writes and reads are durable. Pass `hasWaited` if the transaction has yielded since it
   * began: other readers may then have seen an item expire, although nothing was written. With `mayYield`,
   * a large commit can be refused after it has taken an LSN, and later entries of other partitions can be
   * logged before it.
   * @throws DatabaseError `RetryWith` if an item that it read or wrote has changed since. After a query, that
   * goes for any item of the logical partition.
   */
  commit({ hasWaited = false, mayYield = false } = {}): Promise<TransactionOutcome> {
    // In this order: the watch must still hear of the changes of a long commit that `commitPoint` finishes.
    const now = this.#host.commitPoint();
    const count = this.end();
    const changedAt = hasWaited || !this.#isAt(now) ? this.#changedAt(now) : undefined;
    if (changedAt !== undefined) return this.#refuse(changedAt);
    if (!this.#isAt(now)) {
      this.#commitPoint = now;
      if (!this.#renderAgain()) return this.#refuse(now.lsn);
    }
    const [host, at, puts] = [this.#host, this.#commitPoint, new Map<ItemKey, StoredPut | undefined>()];
    if (count === 0) return this.#settleReads().then(() => ({ lsn: at.lsn, puts }));
    const steps = this.draftSteps(puts);
    const durable =
      mayYield && count >= host.longCommitChanges
        ? host.commitLong({ epk: this.epk, steps }, at, this)
        : this.#commitDrafts(finish(steps));
    return durable.then((lsn) => ({ lsn, puts }));
  }

  #commitDrafts(drafts: readonly ItemDraft[]): Promise<Lsn> {
    const { items } = this.#host;
    const commit = () => this.#host.commitDrafts(drafts, this.#commitPoint, this);
    // Garbage collection changes the states of items without an entry, so the commit point cannot tell.
    return items.changeCount === this.#changeCount ? items.whileKnown(this.#touched, commit) : commit();
  }

  /** Does the commit's work on large items in advance. */
  *lookAhead(): Steps<void> {
    yield* planAhead(this.#touched, this.#host);
    if (this.retry !== undefined) yield* this.#host.chunks.hashAhead(this.retry.result);
  }

  /**
   * Makes a transaction that has yielded equal to one that was begun and filled at `now`. Its commit then
   * overwrites the bodies of its writes. False if another write has intervened: it must then be discarded.
   */
  moveTo(now: CommitPoint): boolean {
    const host = this.#host;
    const unique = now.lsn === this.#commitPoint.lsn ? undefined : host.unique;
    this.#commitPoint = now;
    this.#isMoved = true;
    for (const [key, { before, initial, intent }] of this.#touched) {
      const present = host.lookup(key);
      const isRevealed = initial !== undefined && before?.visible === undefined;
      const shown = host.shown(present) ?? (isRevealed ? hiddenOlderVersion(present, host) : undefined);
      if (!hasSameBody(shown, initial)) return false;
      if (present !== before && !hasSameBody(candidateOf(present), candidateOf(before))) return false;
      if (intent === undefined) continue;
      if (unique && this.#values?.of(key).some((value) => this.#isTaken(value, unique))) return false;
    }
    return true;
  }

  /**
   * Returns the number of drafts. A caller that logs them itself must have begun or moved the transaction in
   * this same step.
   */
  end(): number {
    assert(!this.#isOver, 'a transaction ends once');
    this.#isOver = true;
    this.#watch?.end();
    return this.writeCount;
  }

  /** The number of items that it has written. */
  get writeCount(): number {
    let count = 0;
    for (const touched of this.#touched.values()) if (hasDraft(touched)) count++;
    return count;
  }

  /** The drafts of a transaction that has ended. `puts` gets what `TransactionOutcome` has. */
  *draftSteps(puts?: Map<ItemKey, StoredPut | undefined>): Steps<readonly ItemDraft[]> {
    const drafts: ItemDraft[] = [];
    const counter = new StepCounter(WORK_PER_TURN);
    for (const [key, touched] of this.#touched) {
      if (!hasDraft(touched)) continue;
      if (counter.isDue()) yield;
      counter.add(DRAFT_WORK);
      const { intent, shown, endsOld } = touched;
      if (this.#isMoved && intent !== undefined && shown !== undefined)
        touched.shown = rendered(this.#commitPoint, shown.incarnation, intent, shown.body);
      drafts.push(draftOf(key, touched));
      if (intent !== undefined || endsOld) puts?.set(key, touched.shown);
    }
    return drafts;
  }

  /**
   * Whether other writes have changed what this transaction read. Its reads may then be inconsistent, so a
   * result computed from them can be neither trusted nor committed.
   */
  get isOutdated(): boolean {
    return this.#changedAt(this.#host.commitPoint()) !== undefined;
  }

  /** The LSN of a change that invalidates one of the reads; undefined if there is none. */
  #changedAt(now: CommitPoint): Lsn | undefined {
    if (this.#watch?.isChanged === true) return now.lsn;
    for (const [key, { initial }] of this.#touched) {
      const present = this.#host.lookup(key);
      // A query may have returned the item before it expired, and before the transaction read it by key.
      const queried = this.#host.deletions.hides(present) ? undefined : present?.visible;
      const found = this.#shownToQueries?.(queried) ?? initial;
      if (!isSame(this.#host.shown(present), initial) || !isSame(found, initial)) return present?.lsn ?? 0;
    }
    return undefined;
  }

  #isAt({ lsn, defaultTtl }: CommitPoint): boolean {
    return lsn === this.#commitPoint.lsn && defaultTtl === this.#commitPoint.defaultTtl;
  }

  /** Renders all writes again for the new commit point. False if another item took one of their values. */
  #renderAgain(): boolean {
    for (const [key, touched] of this.#touched) {
      if (touched.intent === undefined) continue;
      touched.shown = rendered(
        this.#commitPoint,
        touched.created ?? touched.initial?.incarnation,
        touched.intent,
      );
      const { unique } = this.#host;
      const values = unique?.valuesOf(key, touched.shown.body) ?? [];
      if (unique !== undefined && values.some((value) => this.#isTaken(value, unique))) return false;
    }
    return true;
  }

  /**
   * Whether an item that this transaction does not write has the value now. Validating the reads is not
   * enough: the item may have got the value after the transaction took it, but before its first read of the
   * item.
   */
  #isTaken(value: UniqueValue, unique: UniqueIndex): boolean {
    return unique.claimants(value).some((key) => {
      const touched = this.#touched.get(key);
      if (touched !== undefined) return isUnchanged(touched);
      return this.#host.shown(this.#host.lookup(key)) !== undefined;
    });
  }

  /** Discards all writes. Resolves when all that was read is durable, so that a response may depend on it. */
  rollBack(): Promise<void> {
    this.end();
    return this.#settleReads();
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

function rendered(
  { stamp }: CommitPoint,
  incarnation: Incarnation | undefined,
  intent: PutIntent,
  earlier?: Uint8Array,
): StoredPut {
  assert(incarnation !== undefined, 'a replaced item exists');
  const { origin, n, time, partition } = stamp;
  const body = intent.render({ origin, n, time, partition, incarnation }, earlier);
  const { priority, ttl } = intent;
  const put = { dot: { origin, n }, time, incarnation, priority, ttl, body };
  return isUnmarked(intent) ? put : Object.assign(put, marksOf(intent));
}

/** The error for writes that do not fit into one log entry. */
export function tooLarge(): DatabaseError {
  return new DatabaseError('RequestEntityTooLarge', 'Request size is too large');
}

function isSame(a: StoredPut | undefined, b: StoredPut | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return etagOf(a) === etagOf(b);
}

function hasSameBody(a: StoredPut | undefined, b: StoredPut | undefined): boolean {
  return a === b || (a !== undefined && b !== undefined && asBuffer(a.body).equals(b.body));
}
