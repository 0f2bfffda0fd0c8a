/**
 * The writes that originate in this region: each is admitted, decided and stamped, and then sequenced.
 *
 * To *admit* is to check that the region may write now. The caller's function then *decides* on a put or a
 * delete, given the current item. The *stamp* is the write's id (dot), the writes that it has seen, and its
 * time. The `Sequencer` applies it in memory and appends it to the log. All of that is one synchronous step,
 * so no lock is needed. A transaction passes *drafts* instead: its net effect on each item.
 */
import { finish, StepCounter, type Steps, WORK_PER_TURN } from '../../base/index.ts';
import { type HybridTime, unixMs } from '../../causality/index.ts';
import { ENTRY_BYTES_MAX, type Lsn } from '../../log/index.ts';
import type { Incarnation, ItemOperation, StoredPut } from '../../merge/index.ts';
import { creatorOf, type EffectivePartitionKey } from '../../resource/index.ts';
import { type Change, encodeEntry, encodingSteps } from '../codec/entry.ts';
import type { HeldItem } from '../codec/held-item.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import { wholeKey } from '../codec/key-deletion-record.ts';
import type { PartitionOptions } from '../partition-options.ts';
import type { PartitionReader } from '../partition-reader.ts';
import type { PartitionItems } from '../state/partition-items.ts';
import type { UniqueIndex } from '../unique/unique-index.ts';
import { cascadedDeletesOf, endSuppressedBy } from './cascaded-deletes.ts';
import { deleteDraft, withHiddenDeleted } from './deletion-drafts.ts';
import type { Delivery } from './delivery.ts';
import type { Decision, Intent, WriteOutcome } from './intent.ts';
import { DRAFT_WORK, type ItemDraft } from './item-draft.ts';
import {
  draftedChanges,
  type EntryStamp,
  expiryChanges,
  intendedOperation,
  loggedRetry,
  noticeChanges,
} from './put-operation.ts';
import { commitOrRefuse } from './refusable-commit.ts';
import type { ReplayRules } from './replay-rules.ts';
import type { Sequencer } from './sequencer.ts';
import {
  type CommitPoint,
  type EntryRules,
  type LongDrafts,
  Transaction,
  type TransactionHost,
  tooLarge,
} from './transaction.ts';
import { recorded, replacedSteps } from './version-history.ts';

interface Host
  extends Pick<
    PartitionReader,
    | 'number'
    | 'family'
    | 'lookup'
    | 'shown'
    | 'settled'
    | 'expiry'
    | 'items'
    | 'retries'
    | 'prepared'
    | 'deletions'
    | 'rollback'
  > {
  readonly replay: ReplayRules;
}
type Options = Pick<PartitionOptions, 'origin' | 'clock' | 'admitWrite' | 'admitEntry' | 'numberedFromMs'>;

type Decide = (visible: StoredPut | undefined) => Intent;

export class LocalWrites implements TransactionHost {
  readonly expiry: Host['expiry'];
  readonly deletions: Host['deletions'];
  readonly watches: Sequencer['watches'];
  readonly #host: Host;
  readonly #items: PartitionItems;
  readonly #sequencer: Sequencer;
  readonly #options: Options;
  /** The time of the latest commit point. Another reading of the clock would take a tick of that entry. */
  #lastTime: HybridTime = 0;

  constructor(host: Host, items: PartitionItems, sequencer: Sequencer, options: Options) {
    this.expiry = host.expiry;
    this.deletions = host.deletions;
    this.watches = sequencer.watches;
    this.#host = host;
    this.#items = items;
    this.#sequencer = sequencer;
    this.#options = options;
  }

  get items(): TransactionHost['items'] {
    return this.#items;
  }

  get unique(): UniqueIndex | undefined {
    return this.#items.unique;
  }

  lookup(key: ItemKey): HeldItem | undefined {
    return this.#items.lookup(key);
  }

  shown(item: HeldItem | undefined): StoredPut | undefined {
    return this.#host.shown(item);
  }

  settled(lsn: Lsn): Promise<void> | undefined {
    return this.#host.settled(lsn);
  }

  /** See `PartitionWriter.write`. */
  write(key: ItemKey, decide: Decide, decision?: Decision): Promise<WriteOutcome> {
    if (this.unique !== undefined) return this.#writeAlone(key, decide, decision);
    try {
      this.admit(decision);
    } catch (error) {
      return Promise.reject(error);
    }
    const before = this.lookup(key);
    if (this.deletions.hides(before)) return this.#writeAlone(key, decide, decision);
    let intent: Intent;
    try {
      intent = decide(this.shown(before));
    } catch (error) {
      return this.#refuse(error, before?.lsn ?? 0);
    }
    const operation = this.#stamp(before, intent, decision);
    const changes = [{ itemKey: key, operation }];
    try {
      this.admitEntry(changes, decision);
    } catch (error) {
      return Promise.reject(error);
    }
    // Encode before applying, so that memory is unchanged if the entry cannot be made.
    const entry = encodeEntry(recorded(changes, this.#host));
    if (entry.length > ENTRY_BYTES_MAX) return this.#refuse(tooLarge(), before?.lsn ?? 0);
    const sequencer = this.#sequencer;
    const expectedTail = sequencer.applied.lsn;
    sequencer.advance(operation);
    const put = sequencer.applyChange(key, before, operation);
    return sequencer.append(expectedTail, [entry], { lsn: sequencer.applied.lsn, put });
  }

  /** As `write`, in a transaction, to enforce unique keys or to delete a hidden item first. */
  async #writeAlone(key: ItemKey, decide: Decide, decision: Decision | undefined): Promise<WriteOutcome> {
    const transaction = this.begin(epkOf(key));
    transaction.decision = decision;
    try {
      transaction.write(key, decide(transaction.get(key)));
    } catch (error) {
      await transaction.rollBack();
      throw error;
    }
    const { lsn, puts } = await transaction.commit();
    return { lsn, put: puts.get(key) };
  }

  /** Begins a transaction on one logical partition. One that is never committed needs no clean-up. */
  begin(epk: EffectivePartitionKey, at?: CommitPoint): Transaction {
    this.#sequencer.demandOpen();
    return new Transaction(this, epk, at);
  }

  /** Makes later writes follow `time`, unless it is too far ahead of this region's clock. */
  follow(time: HybridTime | undefined): void {
    if (time !== undefined) this.#options.clock.observe(time);
  }

  commitPoint(): CommitPoint {
    const { origin, clock } = this.#options;
    this.#sequencer.applied.finish();
    const { lsn, vector } = this.#sequencer.applied;
    const stamp = { origin, n: vector.get(origin) + 1, time: clock.now(), partition: this.#host.family };
    const { defaultTtl } = this.expiry;
    this.#lastTime = stamp.time;
    return { lsn, defaultTtl, stamp };
  }

  get replay(): ReplayRules {
    return this.#host.replay;
  }

  takeNumber(): Incarnation {
    const fromMs = this.#options.numberedFromMs?.();
    return this.#sequencer.applied.takeNumber(fromMs === undefined ? 0 : unixMs(this.#lastTime) - fromMs);
  }

  commitDrafts(
    drafts: readonly ItemDraft[],
    { stamp }: CommitPoint,
    { retry, entryBytesMax: bytesMax = ENTRY_BYTES_MAX, decision }: EntryRules = {},
  ): Promise<Lsn> {
    const sequencer = this.#sequencer;
    this.admit(decision);
    // Encode before applying, so that memory is unchanged if the entry cannot be made.
    const entry = finish(this.#entrySteps(drafts, this.headOf(stamp, decision), { retry, decision }));
    const expectedTail = sequencer.applied.lsn;
    if (entry.bytes.length > bytesMax) return this.#refuse(tooLarge(), expectedTail);
    sequencer.applyEntry(entry);
    return sequencer.append(expectedTail, [entry.bytes], sequencer.applied.lsn, [entry]);
  }

  get chunks(): TransactionHost['chunks'] {
    return this.#sequencer.options.history.log.chunks;
  }

  get longCommitChanges(): number {
    return this.#sequencer.options.longCommitChanges;
  }

  commitLong(drafts: LongDrafts, { stamp }: CommitPoint, rules: EntryRules): Promise<Lsn> {
    this.admit(rules.decision);
    const [sequencer, head] = [this.#sequencer, this.headOf(stamp, rules.decision)];
    const share = { sequencer, head, epk: drafts.epk };
    const durable = commitOrRefuse([share], this.#longEntrySteps(drafts, head, rules));
    const { lsn } = sequencer.applied;
    return durable.then(() => lsn);
  }

  *#longEntrySteps(drafts: LongDrafts, head: EntryStamp, rules: EntryRules): Steps<Delivery[]> {
    const entry = yield* this.#entrySteps(yield* drafts.steps, head, rules);
    if (entry.bytes.length > (rules.entryBytesMax ?? ENTRY_BYTES_MAX)) throw tooLarge();
    return [entry];
  }

  *#entrySteps(drafts: readonly ItemDraft[], head: EntryStamp, rules: EntryRules): Steps<Delivery> {
    const changes = yield* this.changeSteps([drafts], head);
    this.admitEntry(changes, rules.decision);
    const retry = loggedRetry(rules.retry, changes, this.#host);
    const replaced = yield* replacedSteps(changes, this.#host);
    return { changes, retry, bytes: yield* encodingSteps({ changes, replaced, retry }) };
  }

  /** Computes the changes of an entry without applying them. */
  *changeSteps(logicalPartitions: readonly (readonly ItemDraft[])[], head: EntryStamp): Steps<Change[]> {
    const [host, unique] = [this.#host, this.unique];
    const changes: Change[] = [];
    const counter = new StepCounter(WORK_PER_TURN);
    for (const written of logicalPartitions) {
      const drafts = withHiddenDeleted(written, host);
      if (unique !== undefined)
        for (const change of expiryChanges(head, yield* cascadedDeletesOf(drafts, unique, host), host))
          changes.push(change);
      for (const draft of drafts) {
        if (counter.isDue()) yield;
        counter.add(DRAFT_WORK);
        for (const change of draftedChanges(head, draft, host)) changes.push(change);
      }
    }
    return changes;
  }

  /**
   * Removes items permanently in one entry; see merge's Expiry. Returns undefined, and does nothing, if their
   * conflicts make the entry too large.
   */
  expire(keys: readonly ItemKey[]): Promise<void> | undefined {
    const { stamp } = this.commitPoint();
    const ended = new Set(keys);
    if (this.unique !== undefined) endSuppressedBy(keys, this.unique, this, ended);
    return this.#commitChanges(expiryChanges(this.headOf(stamp), ended, this.#host));
  }

  /**
   * Begins the deletion of a logical partition: of the items that this region has created so far, and of
   * those of other regions up to the numbers `highest`. Resolves when that is durable.
   * @throws DatabaseError if the write is refused.
   */
  deleteKey(epk: EffectivePartitionKey, highest: readonly Incarnation[], decision?: Decision): Promise<void> {
    this.admit(decision);
    const others = highest.filter((number) => creatorOf(number) !== this.#options.origin);
    const head = this.headOf(this.commitPoint().stamp, decision);
    const operation = { kind: 'delete' as const, ...head, incarnations: [...others, this.takeNumber()] };
    const changes = [{ itemKey: wholeKey(epk), operation }];
    this.#options.admitEntry?.(this.#host.number, changes);
    return this.#sequencer.commit([{ changes, bytes: encodeEntry(recorded(changes, this.#host)) }]);
  }

  /**
   * Deletes those of the items of one logical partition that its deletion hides; undefined if it hides none.
   * @throws DatabaseError if the write is refused.
   */
  deleteHidden(keys: readonly ItemKey[]): Promise<Lsn> | undefined {
    const drafts = keys.map((key) => deleteDraft(key, this.lookup(key)));
    const hidden = drafts.filter(({ before }) => this.deletions.hides(before));
    // These deletes must not outlast a deletion that a takeover cancels.
    const decision = { isMarked: this.deletions.inForce.some(({ record }) => record.isDecided) };
    return hidden.length === 0 ? undefined : this.commitDrafts(hidden, this.commitPoint(), { decision });
  }

  /**
   * Logs a notice for a batch of the items that are due; see state/notices.ts. Undefined if there are none.
   * @throws DatabaseError if this region may not write now.
   */
  reportVisibility(turn: number): Promise<void> | undefined {
    this.#sequencer.applied.finish();
    const keys = this.#sequencer.notices.due(turn);
    if (keys.length === 0) return undefined;
    this.admit();
    return this.#commitChanges(noticeChanges(this.headOf(this.commitPoint().stamp), keys));
  }

  #commitChanges(changes: readonly Change[]): Promise<void> | undefined {
    const { lsn } = this.#sequencer.applied;
    const entry = encodeEntry(recorded(changes, this.#host));
    if (entry.length > ENTRY_BYTES_MAX) return undefined;
    this.#sequencer.applyEntry({ changes });
    return this.#sequencer.append(lsn, [entry], undefined);
  }

  /** Throws unless this region may make another write now. */
  admit(decision?: Decision): void {
    const { applied } = this.#sequencer;
    this.#sequencer.demandOpen();
    const head = applied.vector.get(this.#options.origin);
    this.#options.admitWrite?.(this.#host.number, head, decision?.isMarked === true);
    decision?.admit?.();
  }

  /** Throws unless this region may log these changes now. */
  admitEntry(changes: readonly Change[], decision?: Decision): void {
    this.#host.prepared.demandFree(changes);
    this.#options.admitEntry?.(this.#host.number, changes);
    if (decision !== undefined) decision.hasEntry = true;
  }

  async #refuse(error: unknown, basedOn: Lsn): Promise<never> {
    await this.settled(basedOn);
    throw error;
  }

  #stamp(before: HeldItem | undefined, intent: Intent, decision: Decision | undefined): ItemOperation {
    const { origin, n, time, partition } = this.commitPoint().stamp;
    const incarnation = this.shown(before)?.incarnation ?? this.takeNumber();
    const stamp = { origin, n, time, partition, incarnation };
    return intendedOperation(this.headOf(stamp, decision), { before, intent }, stamp, this.#host.replay);
  }

  /** What the operations of the next entry share. */
  headOf({ origin, n, time }: CommitPoint['stamp'], decision?: Decision): EntryStamp {
    const { vector, fenceGeneration: generation } = this.#sequencer.applied;
    const head = { dot: { origin, n }, context: vector.clone(), time };
    if (decision?.isMarked)
      return { isDecided: true, generation: decision.generation ?? generation, ...head };
    const followsTakeover = generation > 0 && this.#host.rollback.fences.some((fence) => fence.isOfTakeover);
    return followsTakeover ? { generation, ...head } : head;
  }
}
