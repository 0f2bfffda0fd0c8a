/**
 * A transaction over logical partitions of one shard (decision 133). It is begun or moved, and
 * committed, in one synchronous step, in which a long commit only takes its LSNs. Each physical partition
 * gets one entry. All entries share a timestamp and a group commit.
 * For a transaction across shards (decision 197), one instance prepares the writes, and another applies them.
 *
 * Each partition's entry is a *transaction part*, and lists all parts, so that other regions can apply them
 * together. *Transaction steps* are the transaction's individual writes, which are logged for change streams
 * if it wrote an item twice. A *notice* is a change without effect, for an entry that has nothing else to
 * change.
 */
import { asBuffer, assert, finish, StepCounter, type Steps, WORK_PER_TURN } from '../../base/index.ts';
import { type HybridTime, unixMs } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import { type EffectivePartitionKey, type EpkRange, overwriteVersion } from '../../resource/index.ts';
import { type Change, type Entry, encodeEntry, encodingSteps } from '../codec/entry.ts';
import { itemKey } from '../codec/item-key.ts';
import type { JointPart, WriteStep } from '../codec/joint-record.ts';
import type { PreparedPart, PrepareRecord, TwoPhaseRecord, Vote } from '../codec/two-phase-record.ts';
import { preparerOf } from '../state/two-phase-state.ts';
import type { Delivery } from './delivery.ts';
import type { Decision } from './intent.ts';
import { DRAFT_WORK, type ItemDraft } from './item-draft.ts';
import { commitInSteps } from './long-commit.ts';
import type { PartitionWriter } from './partition-writer.ts';
import { type EntryStamp, loggedRetry, noticeChanges } from './put-operation.ts';
import { commitOrRefuse, type OwnShare, placeOf } from './refusable-commit.ts';
import { type CommitPoint, type Transaction, tooLarge } from './transaction.ts';
import { replacedSteps } from './version-history.ts';

/** Beyond this size, an entry leaves out the versions that its own transaction has overwritten. */
const STEP_BYTES_MAX = 16 << 20;
/** A prepared entry may grow a little before it is logged, and must then still fit. */
const PREPARED_SHARE = 15 / 16;
const NO_BODY = new Uint8Array();

/** The transaction's work in one physical partition. */
interface Share {
  readonly partition: PartitionWriter;
  at: CommitPoint;
  head: EntryStamp;
  readonly range: EpkRange;
  readonly transactions: Map<EffectivePartitionKey, Transaction>;
  readonly steps: WriteStep[];
  /** Whether the bodies of `steps` may have the version of an earlier commit point. */
  isMoved?: true;
  /** Once the transactions have ended: those that change their logical partition. */
  readonly drafted: Transaction[];
  draftCount: number;
}

type Links = Pick<Entry, 'twoPhase'> & { readonly parts: readonly JointPart[] };

/** What a partition's commit entry would be, as `JointCommit.rehearse` has found. */
export interface RehearsedPart {
  readonly partition: PartitionWriter;
  readonly changes: readonly Change[];
  readonly keys: PrepareRecord['keys'];
}

/** What a shard knows of a transaction that it is to prepare. */
export interface Preparation extends Pick<PrepareRecord, 'id' | 'participants'>, Pick<Vote, 'proposal'> {
  /** In the order of `rehearse`. */
  readonly parts: readonly (RehearsedPart & Pick<PrepareRecord, 'writes'>)[];
}

export class JointCommit {
  readonly #shares = new Map<PartitionWriter, Share>();
  readonly #decision: Decision | undefined;
  #time: HybridTime | undefined;

  constructor(decision?: Decision) {
    this.#decision = decision;
  }

  /** The time of the entries; undefined until a partition has joined. */
  get time(): HybridTime | undefined {
    return this.#time;
  }

  /** The transaction of one logical partition; `range` is that of `partition`. Do not commit it by itself. */
  join(partition: PartitionWriter, epk: EffectivePartitionKey, range: EpkRange): Transaction {
    let share = this.#shares.get(partition);
    if (share === undefined) {
      const { at, head } = this.#pointIn(partition);
      share = { partition, at, head, range, transactions: new Map(), steps: [], drafted: [], draftCount: 0 };
      this.#shares.set(partition, share);
    }
    const transaction = share.transactions.get(epk) ?? partition.writes.begin(epk, share.at);
    share.transactions.set(epk, transaction);
    return transaction;
  }

  #pointIn({ writes }: PartitionWriter): Pick<Share, 'at' | 'head'> {
    const at = writes.commitPoint();
    this.#time ??= at.stamp.time;
    const stamp = { ...at.stamp, time: this.#time };
    return { at: { ...at, stamp }, head: writes.headOf(stamp, this.#decision) };
  }

  /** After a yield, lets it commit in this step. See `Transaction.moveTo`. */
  moveToNow(): boolean {
    this.#time = undefined;
    for (const [partition, share] of this.#shares) {
      Object.assign(share, this.#pointIn(partition));
      for (const transaction of share.transactions.values()) if (!transaction.moveTo(share.at)) return false;
      share.isMoved = true;
    }
    return true;
  }

  /** Records a write that a joined transaction has made, for change streams. */
  noteStep(partition: PartitionWriter, step: WriteStep): void {
    if (partition.items.keepsHistory) this.#shares.get(partition)?.steps.push(step);
  }

  /**
   * Resolves when all that was read or written is durable. After a refusal, no item has changed.
   * See `Transaction.commit` for `mayYield`.
   */
  async commit({ mayYield = false } = {}): Promise<void> {
    const written = endAll(this.#current()).filter(({ draftCount }) => draftCount > 0);
    if (written.length === 0) return this.settled();
    // What was read is in the shard's log already, so it will be durable before these entries are.
    const links = { parts: sumOf(written, ({ drafted }) => drafted.length) > 1 ? written.map(partOf) : [] };
    for (const { partition } of written) partition.writes.admit(this.#decision);
    const entries = admittedEntries(written, links, 1, this.#decision);
    if (
      mayYield &&
      isLong(
        written,
        sumOf(written, ({ draftCount }) => draftCount),
      )
    )
      await commitOrRefuse(
        written.map((share) => ownShareOf(share, links)),
        entries,
      );
    else await logTogether(written, finish(entries));
  }

  /**
   * Ends the writes, and makes the entries of their commit without logging them. If other writes run between
   * the steps, the outcome counts only once `moveToNow` has succeeded.
   * @throws DatabaseError if the shard would refuse the commit.
   */
  *rehearse(): Steps<RehearsedPart[]> {
    const all = endAll([...this.#shares.values()]);
    const entries = yield* admittedEntries(all, { parts: [] }, PREPARED_SHARE);
    return all.map(({ partition }, at) => {
      const { changes } = entries[at] as Delivery;
      return { partition, changes, keys: [...new Set(changes.map((change) => change.itemKey))] };
    });
  }

  /**
   * Logs a prepare entry in each joined partition.
   * @throws DatabaseError if the shard refuses. No partition has changed then.
   */
  prepare({ proposal, parts, ...transaction }: Preparation): { vote: Vote; durable: Promise<unknown> } {
    const all = this.#current();
    for (const { partition, changes } of parts) {
      partition.prepared.demandNoWaiters();
      partition.writes.admit(this.#decision);
      partition.writes.admitEntry(changes);
    }
    const vote = { proposal, parts: all.map(preparedPartOf) };
    // Other regions apply these entries together, so any one of them proves the shard's vote.
    const joint = { parts: all.length > 1 ? all.map(partOf) : [], steps: [] };
    const entries = all.map((one, at): Delivery => {
      const { keys, writes } = parts[at] as Preparation['parts'][number];
      const mark = one.head.isDecided && { generation: one.head.generation };
      const twoPhase = { phase: 'prepare', ...transaction, vote, keys, writes, ...mark } as const;
      const entry = { changes: orNotice(one, []), joint, twoPhase };
      return { ...entry, bytes: encodeEntry(entry) };
    });
    demandFit(all, entries);
    return { vote, durable: logTogether(all, entries) };
  }

  /**
   * Logs the outcome of a prepared transaction in each joined partition, with the writes that `writes.steps`
   * makes in them. Never refuses.
   */
  finish(
    twoPhase: TwoPhaseRecord,
    writes: { readonly count: number; readonly steps: Steps<void> },
  ): Promise<unknown> {
    const [all, links] = [this.#current(), { parts: [], twoPhase }];
    const entries = promisedEntries(all, links, writes.steps);
    if (!isLong(all, writes.count)) return logTogether(all, finish(entries).flat());
    return commitInSteps(
      all.map((share) => placeOf(ownShareOf(share, links))),
      entries,
    );
  }

  /** Resolves when all that was read is durable, so that an error response may depend on it. */
  async settled(): Promise<void> {
    await Promise.all([...this.#shares].map(([partition, { at }]) => partition.settled(at.lsn)));
  }

  #current(): Share[] {
    const shares = [...this.#shares.values()];
    for (const { partition, at } of shares)
      assert(partition.applied.lsn === at.lsn, 'a joint commit takes one step');
    return shares;
  }
}

function endAll(shares: readonly Share[]): readonly Share[] {
  for (const share of shares)
    for (const transaction of share.transactions.values()) {
      const count = transaction.end();
      if (count > 0) share.drafted.push(transaction);
      share.draftCount += count;
    }
  return shares;
}

function sumOf(shares: readonly Share[], countOf: (share: Share) => number): number {
  return shares.reduce((sum, share) => sum + countOf(share), 0);
}

function isLong([first]: readonly Share[], changeCount: number): boolean {
  return first !== undefined && changeCount >= first.partition.sequencer.options.longCommitChanges;
}

function ownShareOf({ partition, head, range, drafted }: Share, { parts, twoPhase }: Links): OwnShare {
  const epk = drafted[0]?.epk ?? range.min;
  return { sequencer: partition.sequencer, head, epk, joint: { parts, steps: [] }, twoPhase };
}

/** @throws DatabaseError if a partition refuses the writes, or they exceed `fraction` of an entry's size. */
function* admittedEntries(
  shares: readonly Share[],
  links: Links,
  fraction: number,
  decision?: Decision,
): Steps<Delivery[]> {
  const entries: Delivery[] = [];
  for (const share of shares) {
    const changes = yield* changesOf(share);
    share.partition.writes.admitEntry(changes, decision);
    entries.push(yield* entryOf(share, orNotice(share, changes), links));
  }
  demandFit(shares, entries, fraction);
  return entries;
}

/** For writes that were admitted when they were prepared, and so cannot be refused. */
function* promisedEntries(shares: readonly Share[], links: Links, writes: Steps<void>): Steps<Delivery[][]> {
  yield* writes;
  const entries: Delivery[][] = [];
  for (const share of endAll(shares))
    entries.push([yield* entryOf(share, orNotice(share, yield* changesOf(share)), links)]);
  return entries;
}

function* changesOf({ partition, head, drafted }: Share): Steps<Change[]> {
  const logicalPartitions: (readonly ItemDraft[])[] = [];
  const counter = new StepCounter(WORK_PER_TURN);
  for (const transaction of drafted) {
    if (counter.isDue()) yield;
    counter.add(DRAFT_WORK);
    logicalPartitions.push(yield* transaction.draftSteps());
  }
  return yield* partition.writes.changeSteps(logicalPartitions, head);
}

/** An entry needs a change. One without writes gets a notice about an id that no item can have. */
function orNotice({ head, range }: Share, changes: readonly Change[]): readonly Change[] {
  return changes.length > 0 ? changes : noticeChanges(head, [itemKey(range.min, '')]);
}

function* entryOf(share: Share, changes: readonly Change[], { parts, twoPhase }: Links): Steps<Delivery> {
  const { partition, drafted } = share;
  const replaced = yield* replacedSteps(changes, partition);
  // A split gives the record to the child that holds the first change.
  const record = drafted.find(({ retry }) => retry !== undefined)?.retry;
  // Unlike statements, the commit of a transaction never runs in two regions.
  const retry = changes.some(({ statement }) => statement) ? loggedRetry(record, changes, partition) : record;
  const [joint, steps] = [{ parts, steps: [] }, stepsToLog(share)];
  let bytes = yield* encodingSteps({ changes, replaced, retry, joint: { parts, steps }, twoPhase });
  if (steps.length > 0 && bytes.length > bytesMaxOf(share) / 2)
    bytes = yield* encodingSteps({ changes, replaced, retry, joint, twoPhase });
  return { changes, retry, joint, twoPhase, bytes };
}

function demandFit(shares: readonly Share[], entries: readonly Delivery[], fraction = 1): void {
  const bytesMax = shares.reduce((max, one) => Math.max(max, bytesMaxOf(one)), 0);
  if (entries.reduce((sum, { bytes }) => sum + bytes.length, 0) > bytesMax * fraction) throw tooLarge();
}

/** Applies one entry in each partition, and logs them in one group. */
function logTogether(shares: readonly Share[], entries: readonly Delivery[]): Promise<unknown> {
  const parts = shares.map(({ partition }, at) => [partition.sequencer, [entries[at] as Delivery]] as const);
  const tails: Lsn[] = [];
  try {
    for (const [sequencer, own] of parts) tails.push(sequencer.applyAll(own));
  } catch (error) {
    // A read of the store has failed. No part may reach the log, and memory has some of them.
    for (const [sequencer] of parts.slice(0, tails.length + 1)) sequencer.options.onBroken(error);
    throw error;
  }
  const append = () => parts.map(([sequencer, own], at) => sequencer.appendAll(tails[at] as Lsn, own));
  return Promise.all(shares[0]?.partition.history.log.atomically(append) ?? []);
}

function bytesMaxOf({ transactions }: Share): number {
  return transactions.values().next().value?.entryBytesMax ?? 0;
}

/** Names the whole range, so that a later part with the same bounds supersedes this one; see OtherParts. */
function partOf({ partition, range, at }: Share): JointPart {
  // Sorts below `max` and above every key in the range, because keys have only hexadecimal digits.
  const digit = String.fromCharCode(range.max.charCodeAt(range.max.length - 1) - 1);
  const last = `${range.max.slice(0, -1)}${digit}~`;
  return { family: partition.family, first: range.min, last, n: at.stamp.n };
}

function preparedPartOf(share: Share): PreparedPart {
  const { origin, n } = share.at.stamp;
  const part = partOf(share);
  // The parts are in the order of their dots. A shard's vote may also name other partitions of the family.
  const oldest = share.partition.applied.twoPhase.prepared.find((record) => preparerOf(record) === origin);
  const own = oldest?.vote.parts.filter(
    ({ family, first, last }) => family === part.family && first <= part.first && part.first <= last,
  );
  return { ...part, origin, floor: own?.[0]?.n ?? n };
}

function stepsToLog({ steps, at: { stamp }, isMoved }: Share): readonly WriteStep[] {
  const last = new Map(steps.map((step) => [step.itemKey, step]));
  if (last.size === steps.length) return [];
  const logged = steps.map((step) => {
    if (last.get(step.itemKey) === step) return { ...step, body: NO_BODY };
    if (!isMoved || step.body.length === 0) return step;
    const ts = Math.floor(unixMs(stamp.time) / 1000);
    return { ...step, body: overwriteVersion(asBuffer(step.body), stamp, ts) };
  });
  return logged.reduce((sum, { body }) => sum + body.length, 0) > STEP_BYTES_MAX ? [] : logged;
}
