/**
 * A transaction over logical partitions of one shard (decision 133). It is begun or moved, and
 * committed, in one synchronous step. Each physical partition gets one entry.
 * All entries share a timestamp and a group commit.
 * For a transaction across shards (decision 197), one instance prepares the writes, and another applies them.
 *
 * Each partition's entry is a *transaction part*, and lists all parts, so that other regions can apply them
 * together. *Transaction steps* are the transaction's individual writes, which are logged for change streams
 * if it wrote an item twice. A *notice* is a change without effect, for an entry that has nothing else to
 * change.
 */
import { asBuffer, assert } from '../../base/index.ts';
import { type HybridTime, unixMs } from '../../causality/index.ts';
import { type EffectivePartitionKey, type EpkRange, overwriteVersion } from '../../resource/index.ts';
import { recorded } from '../changes/history.ts';
import { type Change, type Entry, encodeEntry } from '../codec/entry.ts';
import { itemKey } from '../codec/item-key.ts';
import type { JointPart, WriteStep } from '../codec/joint-record.ts';
import type { PreparedPart, PrepareRecord, TwoPhaseRecord, Vote } from '../codec/two-phase-record.ts';
import type { PartitionWriter } from '../partition-interfaces.ts';
import { preparerOf } from '../two-phase/two-phase-state.ts';
import type { Delivery } from './delivery.ts';
import type { ItemDraft } from './item-draft.ts';
import { loggedRetry, noticeChanges } from './put-operation.ts';
import { type CommitPoint, type Transaction, tooLarge } from './transaction.ts';

/** Beyond this size, an entry leaves out the versions that its own transaction has overwritten. */
const STEP_BYTES_MAX = 16 << 20;
/** A prepared entry may grow a little before it is logged, and must then still fit. */
const PREPARED_SHARE = 15 / 16;
const NO_BODY = new Uint8Array();

/** The transaction's work in one physical partition. */
interface Share {
  at: CommitPoint;
  readonly range: EpkRange;
  readonly transactions: Map<EffectivePartitionKey, Transaction>;
  readonly steps: WriteStep[];
  /** Whether the bodies of `steps` may have the version of an earlier commit point. */
  isMoved?: true;
}

interface Written {
  readonly partition: PartitionWriter;
  readonly share: Share;
  /** The logical partitions that change. */
  readonly drafted: readonly { readonly transaction: Transaction; readonly drafts: readonly ItemDraft[] }[];
}

/** What a shard knows of a transaction that it is to prepare. */
export interface Preparation extends Pick<PrepareRecord, 'id' | 'participants'>, Pick<Vote, 'proposal'> {
  readonly writesOf: (partition: PartitionWriter) => Uint8Array;
}

export class JointCommit {
  readonly #shares = new Map<PartitionWriter, Share>();
  #time: HybridTime | undefined;

  /** The time of the entries; undefined until a partition has joined. */
  get time(): HybridTime | undefined {
    return this.#time;
  }

  /** The transaction of one logical partition; `range` is that of `partition`. Do not commit it by itself. */
  join(partition: PartitionWriter, epk: EffectivePartitionKey, range: EpkRange): Transaction {
    let share = this.#shares.get(partition);
    if (share === undefined) {
      share = { at: this.#pointIn(partition), range, transactions: new Map(), steps: [] };
      this.#shares.set(partition, share);
    }
    const transaction = share.transactions.get(epk) ?? partition.writes.begin(epk, share.at);
    share.transactions.set(epk, transaction);
    return transaction;
  }

  #pointIn(partition: PartitionWriter): CommitPoint {
    const at = partition.writes.commitPoint();
    this.#time ??= at.stamp.time;
    return { ...at, stamp: { ...at.stamp, time: this.#time } };
  }

  /** After a yield, lets it commit in this step. See `Transaction.moveTo`. */
  moveToNow(): boolean {
    this.#time = undefined;
    for (const [partition, share] of this.#shares) {
      share.at = this.#pointIn(partition);
      for (const transaction of share.transactions.values()) if (!transaction.moveTo(share.at)) return false;
      share.isMoved = true;
    }
    return true;
  }

  /** Records a write that a joined transaction has made, for change streams. */
  noteStep(partition: PartitionWriter, step: WriteStep): void {
    if (partition.items.keepsHistory) this.#shares.get(partition)?.steps.push(step);
  }

  /** Resolves when all that was read or written is durable. After a refusal, no partition has changed. */
  async commit(): Promise<void> {
    const written = this.#finishShares().filter(({ drafted }) => drafted.length > 0);
    const parts = written.flatMap(({ drafted }) => drafted).length > 1 ? written.map(partOf) : [];
    const entries = written.map((one) => entryOf(one, admittedChangesOf(one), { parts }));
    demandFit(written, entries);
    // The log is one sequence, so what was read is durable before these entries are.
    await (written.length === 0 ? this.settled() : logTogether(written, entries));
  }

  /**
   * Checks the writes as `commit` would, but logs only a prepare entry in each joined partition.
   * @throws DatabaseError if the shard refuses. No partition has changed then.
   */
  prepare({ proposal, writesOf, ...transaction }: Preparation): { vote: Vote; durable: Promise<unknown> } {
    const all = this.#finishShares();
    for (const { partition } of all) partition.prepared.demandNoWaiters();
    const trials = all.map((one) => entryOf(one, orNotice(one, admittedChangesOf(one)), { parts: [] }));
    demandFit(all, trials, PREPARED_SHARE);
    const vote = { proposal, parts: all.map(preparedPartOf) };
    // Other regions apply these entries together, so any one of them proves the shard's vote.
    const joint = { parts: all.length > 1 ? all.map(partOf) : [], steps: [] };
    const entries = all.map((one, at): Delivery => {
      const keys = [...new Set(trials[at]?.changes.map((change) => change.itemKey))];
      const twoPhase = {
        phase: 'prepare',
        ...transaction,
        vote,
        keys,
        writes: writesOf(one.partition),
      } as const;
      const entry = { changes: orNotice(one, []), joint, twoPhase };
      return { ...entry, bytes: encodeEntry(entry) };
    });
    demandFit(all, entries);
    return { vote, durable: logTogether(all, entries) };
  }

  /** Logs the outcome of a prepared transaction in each joined partition, with the writes. Never refuses. */
  finish(twoPhase: TwoPhaseRecord): Promise<unknown> {
    const all = this.#finishShares();
    const entries = all.map((one) => {
      const changes = one.partition.writes.promisedChangesOf(draftsOf(one), one.share.at.stamp);
      return entryOf(one, orNotice(one, changes), { parts: [], twoPhase });
    });
    return logTogether(all, entries);
  }

  /** Resolves when all that was read is durable, so that an error response may depend on it. */
  async settled(): Promise<void> {
    await Promise.all([...this.#shares].map(([partition, { at }]) => partition.settled(at.lsn)));
  }

  #finishShares(): Written[] {
    return [...this.#shares].map(([partition, share]) => {
      assert(partition.applied.lsn === share.at.lsn, 'a joint commit takes one step');
      const drafted = [...share.transactions.values()]
        .map((transaction) => ({ transaction, drafts: transaction.finish() }))
        .filter(({ drafts }) => drafts.length > 0);
      return { partition, share, drafted };
    });
  }
}

function draftsOf({ drafted }: Written): (readonly ItemDraft[])[] {
  return drafted.map(({ drafts }) => drafts);
}

/** @throws DatabaseError if the partition refuses the writes. */
function admittedChangesOf(written: Written): Change[] {
  return written.partition.writes.changesOf(draftsOf(written), written.share.at.stamp);
}

/** An entry needs a change. One without writes gets a notice about an id that no item can have. */
function orNotice({ partition, share }: Written, changes: readonly Change[]): readonly Change[] {
  if (changes.length > 0) return changes;
  const { origin, n, time } = share.at.stamp;
  const head = { dot: { origin, n }, context: partition.applied.vector.clone(), time };
  return noticeChanges(head, [itemKey(share.range.min, '')]);
}

function entryOf(
  written: Written,
  changes: readonly Change[],
  { parts, twoPhase }: Pick<Entry, 'twoPhase'> & { readonly parts: readonly JointPart[] },
): Delivery {
  const { partition, share, drafted } = written;
  const { replaced } = recorded(changes, partition);
  // A split gives the record to the child that holds the first change.
  const record = drafted.find(({ transaction }) => transaction.retry !== undefined)?.transaction.retry;
  // Unlike statements, the commit of a transaction never runs in two regions.
  const retry = changes.some(({ statement }) => statement) ? loggedRetry(record, changes, partition) : record;
  const encode = (steps: readonly WriteStep[]) =>
    encodeEntry({ changes, replaced, retry, joint: { parts, steps }, twoPhase });
  const bytes = encode(stepsToLog(share));
  const joint = { parts, steps: [] };
  return {
    changes,
    retry,
    joint,
    twoPhase,
    bytes: bytes.length > bytesMaxOf(written) / 2 ? encode([]) : bytes,
  };
}

function demandFit(written: readonly Written[], entries: readonly Delivery[], share = 1): void {
  const bytesMax = written.reduce((max, one) => Math.max(max, bytesMaxOf(one)), 0);
  if (entries.reduce((sum, { bytes }) => sum + bytes.length, 0) > bytesMax * share) throw tooLarge();
}

/** Applies one entry in each partition, and logs them in one group. */
function logTogether(written: readonly Written[], entries: readonly Delivery[]): Promise<unknown> {
  const append = () =>
    written.map(({ partition }, at) => partition.sequencer.commit([entries[at] as Delivery]));
  return Promise.all(written[0]?.partition.history.log.atomically(append) ?? []);
}

function bytesMaxOf({ share }: Written): number {
  return share.transactions.values().next().value?.entryBytesMax ?? 0;
}

/** Names the whole range, so that a later part with the same bounds supersedes this one; see OtherParts. */
function partOf({ partition, share: { range, at } }: Written): JointPart {
  // Sorts below `max` and above every key in the range, because keys have only hexadecimal digits.
  const digit = String.fromCharCode(range.max.charCodeAt(range.max.length - 1) - 1);
  const last = `${range.max.slice(0, -1)}${digit}~`;
  return { family: partition.family, first: range.min, last, n: at.stamp.n };
}

function preparedPartOf(written: Written): PreparedPart {
  const { origin, n } = written.share.at.stamp;
  const part = partOf(written);
  // The parts are in the order of their dots. A shard's vote may also name other partitions of the family.
  const oldest = written.partition.applied.twoPhase.prepared.find((record) => preparerOf(record) === origin);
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
