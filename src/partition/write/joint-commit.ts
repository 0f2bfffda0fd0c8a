/**
 * A transaction over logical partitions of one shard (decision 133). It is begun, filled and committed in one
 * synchronous step. Each physical partition gets one entry. All entries share a timestamp and a group commit.
 */
import { assert } from '../../base/index.ts';
import type { HybridTime } from '../../causality/index.ts';
import type { EffectivePartitionKey, EpkRange } from '../../resource/index.ts';
import { recorded } from '../changes/history.ts';
import { encodeEntry } from '../codec/entry.ts';
import type { JointPart, WriteStep } from '../codec/joint-record.ts';
import type { PartitionWriter } from '../partition-interfaces.ts';
import type { Delivery } from './delivery.ts';
import { type CommitPoint, type ItemDraft, type Transaction, tooLarge } from './transaction.ts';

/** Beyond this size, an entry leaves out the versions that its own transaction has overwritten. */
const STEP_BYTES_MAX = 16 << 20;
const NO_BODY = new Uint8Array();

interface Share {
  readonly at: CommitPoint;
  readonly range: EpkRange;
  readonly transactions: Map<EffectivePartitionKey, Transaction>;
  readonly steps: WriteStep[];
}

interface Written {
  readonly partition: PartitionWriter;
  readonly share: Share;
  /** The logical partitions that change. */
  readonly drafted: readonly { readonly transaction: Transaction; readonly drafts: readonly ItemDraft[] }[];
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
      const at = partition.writes.commitPoint();
      this.#time ??= at.stamp.time;
      const stamp = { ...at.stamp, time: this.#time };
      share = { at: { ...at, stamp }, range, transactions: new Map(), steps: [] };
      this.#shares.set(partition, share);
    }
    const transaction = share.transactions.get(epk) ?? partition.begin(epk, share.at);
    share.transactions.set(epk, transaction);
    return transaction;
  }

  /** Records a write that a joined transaction has made, for change streams. */
  noteStep(partition: PartitionWriter, step: WriteStep): void {
    if (partition.keepsHistory) this.#shares.get(partition)?.steps.push(step);
  }

  /** Resolves when all that was read or written is durable. After a refusal, no partition has changed. */
  async commit(): Promise<void> {
    const written = [...this.#shares].flatMap(([partition, share]): Written[] => {
      assert(partition.applied.lsn === share.at.lsn, 'a joint commit takes one step');
      const drafted = [...share.transactions.values()]
        .map((transaction) => ({ transaction, drafts: transaction.finish() }))
        .filter(({ drafts }) => drafts.length > 0);
      return drafted.length === 0 ? [] : [{ partition, share, drafted }];
    });
    const parts = written.flatMap(({ drafted }) => drafted).length > 1 ? written.map(partOf) : [];
    const entries = written.map((one) => [one.partition, this.#entryOf(one, parts)] as const);
    const bytesMax = written.reduce((max, one) => Math.max(max, bytesMaxOf(one)), 0);
    if (entries.reduce((sum, [, { bytes }]) => sum + bytes.length, 0) > bytesMax) throw tooLarge();
    const durable = written[0]?.partition.history.log.atomically(() =>
      entries.map(([partition, entry]) => partition.sequencer.commit([entry])),
    );
    // The log is one sequence, so what was read is durable before these entries are.
    await (durable === undefined ? this.settled() : Promise.all(durable));
  }

  /** Resolves when all that was read is durable, so that an error response may depend on it. */
  async settled(): Promise<void> {
    await Promise.all([...this.#shares].map(([partition, { at }]) => partition.settled(at.lsn)));
  }

  #entryOf(written: Written, parts: readonly JointPart[]): Delivery {
    const { partition, share, drafted } = written;
    const changes = partition.writes.changesOf(
      drafted.map(({ drafts }) => drafts),
      share.at.stamp,
    );
    const { replaced } = recorded(changes, partition);
    // A split gives the record to the child that holds the first change.
    const retry = drafted[0]?.transaction.retry;
    const encode = (steps: readonly WriteStep[]) =>
      encodeEntry({ changes, replaced, retry, joint: { parts, steps } });
    const bytes = encode(stepsToLog(share.steps));
    const joint = { parts, steps: [] };
    return { changes, retry, joint, bytes: bytes.length > bytesMaxOf(written) / 2 ? encode([]) : bytes };
  }
}

function bytesMaxOf({ drafted }: Written): number {
  return drafted[0]?.transaction.entryBytesMax ?? 0;
}

/** Names the whole range, so that a later part with the same bounds supersedes this one; see OtherParts. */
function partOf({ partition, share: { range, at } }: Written): JointPart {
  // Sorts below `max` and above every key in the range, because keys have only hexadecimal digits.
  const last = range.max.replace(/.$/, (digit) => `${String.fromCharCode(digit.charCodeAt(0) - 1)}~`);
  return { family: partition.family, first: range.min, last, n: at.stamp.n };
}

function stepsToLog(steps: readonly WriteStep[]): readonly WriteStep[] {
  const last = new Map(steps.map((step) => [step.itemKey, step]));
  if (last.size === steps.length) return [];
  const logged = steps.map((step) => (last.get(step.itemKey) === step ? { ...step, body: NO_BODY } : step));
  return logged.reduce((sum, { body }) => sum + body.length, 0) > STEP_BYTES_MAX ? [] : logged;
}
