/**
 * Repairs the log of a running shard. A partition that cannot read all of its entries gets a new checkpoint,
 * for which the store suffices, and its log then begins there. That ends every hold on the earlier entries:
 * other regions are seeded, and a backup begins a new chain. Compaction then rewrites the damaged segment.
 */
import { type ContainerRecord, moveOf } from '../../account/index.ts';
import { SerialQueue } from '../../base/index.ts';
import { LogDamagedError } from '../../log/index.ts';
import type { FlushablePartition } from '../../partition/index.ts';
import type { Checkpointer } from './checkpointer.ts';
import type { StorageContext } from './storage-options.ts';

export class LogRepair {
  readonly #context: StorageContext;
  readonly #checkpointer: Checkpointer;
  readonly #turns = new SerialQueue();
  /** The repairs that wait or run, by their damage. Many readers can meet the same one. */
  readonly #pending = new Map<string, Promise<boolean>>();

  constructor(context: StorageContext, checkpointer: Checkpointer) {
    this.#context = context;
    this.#checkpointer = checkpointer;
  }

  /** Resolves with whether the damage is repaired, so that every partition can read its log. */
  run({ message }: LogDamagedError): Promise<boolean> {
    const repair =
      this.#pending.get(message) ??
      this.#turns.take(() => this.#repair(message)).finally(() => this.#pending.delete(message));
    this.#pending.set(message, repair);
    return repair;
  }

  /** Resolves when no repair runs. */
  settled(): Promise<void> {
    return this.#turns.take(async () => undefined);
  }

  async #repair(finding: string): Promise<boolean> {
    const { directory, host, warn, isStopped } = this.#context;
    let [isNeeded, isWhole] = [false, true];
    for (const container of Object.values(directory.state.containers)) {
      const partitions = container.partitions.flatMap(({ number }) => host.get(number) ?? []);
      const damaged = new Set<number | undefined>();
      for (const partition of partitions)
        if (!isStopped() && !(await isReadable(partition))) damaged.add(partition.history.log.lineage[0]);
      // The children of a split share their ancestors' logs, which end only when none of them reads those.
      const affected = partitions.filter(({ history }) => damaged.has(history.log.lineage[0]));
      isNeeded ||= affected.length > 0;
      if (affected.length > 0 && !(await this.#restart(container, affected))) isWhole = false;
    }
    if (isStopped()) return false;
    let step = 'No write is lost: the log begins at a checkpoint after the damage';
    if (!isNeeded) step = 'No write is lost: no partition needs those bytes, and the file is replaced';
    if (!isWhole)
      step =
        'The region serves from its store, but cannot write a checkpoint in its place. Free disk space, ' +
        'and let any split or move end. If the store is damaged too, stop the server and ' +
        'run orrery salvage with its --data';
    warn(`${finding}. ${step}`);
    return isWhole;
  }

  async #restart(container: ContainerRecord, partitions: readonly FlushablePartition[]): Promise<boolean> {
    const { catalog, log, store } = this.#context;
    for (const partition of partitions) {
      const { number, history } = partition;
      const { lsn } = partition.durable;
      if (!this.#isSteady(container) || partition.damage !== undefined) return false;
      await this.#checkpointer.replaceLog(partition);
      const base = catalog.of(number).at(-1);
      if (base === undefined || base.position.lsn < lsn || !(await catalog.verify(base))) return false;
      if (!this.#isSteady(container) || catalog.find(base.name) === undefined) return false;
      history.expectBase(base.position);
      await history.log.trim(base.position.lsn);
      if (!partition.isEnded) await partition.durable.positions.dropBefore(base.position.lsn, store, number);
    }
    const ancestors = new Set(partitions.flatMap(({ history }) => history.log.lineage.slice(0, -1)));
    // Youngest first, so that every log begins at a checkpoint at every moment.
    for (const number of [...ancestors].sort((a, b) => b - a)) {
      if (!this.#isSteady(container)) return false;
      await log.trim(number, log.tail(number));
    }
    return true;
  }

  /** A split or a move reads the log and the checkpoints that the container had when it began. */
  #isSteady({ rid, partitions }: ContainerRecord): boolean {
    const { directory, host, isStopped } = this.#context;
    const present = directory.state.containers[rid];
    if (isStopped() || present === undefined || present.splits?.length) return false;
    if (moveOf(directory.state)?.containerRid === rid) return false;
    return partitions.every(
      ({ number }, at) => present.partitions[at]?.number === number && host.get(number),
    );
  }
}

async function isReadable(partition: FlushablePartition): Promise<boolean> {
  const { log } = partition.history;
  try {
    for await (const _ of log.scan(log.head(), partition.durable.lsn)) if (partition.isEnded) break;
    return true;
  } catch (error) {
    if (error instanceof LogDamagedError) return false;
    if (!(error instanceof RangeError)) throw error;
    // The log was trimmed meanwhile.
    return partition.isEnded || isReadable(partition);
  }
}
