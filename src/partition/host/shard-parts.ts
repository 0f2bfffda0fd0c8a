/**
 * Gathers, over all open partitions of a shard, the state of transactions that commit across shards, and
 * tells listeners when it changes. A *transaction part* is what such a transaction writes in one partition.
 * Once this shard shows a commit, the transaction's other parts are *required*: a reader that saw one without
 * the others would see half a transaction.
 */
import type { PartitionNumber } from '../../log/index.ts';
import type { CommitRecord, TwoPhaseRecord } from '../codec/two-phase-record.ts';
import type { FlushablePartition } from '../partition-interfaces.ts';
import { latestParts, type RequiredPart, requiredPartsOf } from '../state/two-phase-state.ts';

/** `commits` are those that the shard has applied since the last call. */
type Listener = (commits: readonly CommitRecord[]) => void;

export class ShardParts {
  /** Only the partitions that have ever taken part in a commit across shards. */
  readonly #partitions = new Map<PartitionNumber, FlushablePartition>();
  /** A split child or a moving copy applies records before it opens. */
  readonly #open = new WeakSet<FlushablePartition>();
  readonly #listeners = new Set<Listener>();
  #required: readonly RequiredPart[] | undefined;
  /** Undefined unless a call of the listeners is due. */
  #commits: CommitRecord[] | undefined;

  get partitions(): FlushablePartition[] {
    return [...this.#partitions.values()];
  }

  /**
   * The parts that the region must have for this shard's transactions to be whole. Kept until they change.
   */
  get required(): readonly RequiredPart[] {
    this.#required ??= latestParts(
      this.partitions.flatMap(({ applied }) => applied.twoPhase.committed.flatMap(requiredPartsOf)),
    );
    return this.#required;
  }

  /** The listener runs between two steps, so it never sees half of a step's entries. */
  onChange(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Call it when a partition opens. */
  enter(partition: FlushablePartition): void {
    this.#open.add(partition);
    this.note(partition);
  }

  /** Call it when a partition has applied a record, rolled back or ended. */
  note(partition: FlushablePartition, record?: TwoPhaseRecord): void {
    const { prepared, committed } = partition.applied.twoPhase;
    if (!this.#open.has(partition)) return;
    if (prepared.length + committed.length === 0 && !this.#partitions.has(partition.number)) return;
    if (partition.isEnded && record === undefined) this.#partitions.delete(partition.number);
    else this.#partitions.set(partition.number, partition);
    if (record === undefined || record.phase === 'commit') this.#required = undefined;
    if (this.#commits === undefined) void Promise.resolve().then(() => this.#tell());
    this.#commits ??= [];
    if (record?.phase === 'commit') this.#commits.push(record);
  }

  #tell(): void {
    const commits = this.#commits ?? [];
    this.#commits = undefined;
    for (const listener of this.#listeners) listener(commits);
  }
}
