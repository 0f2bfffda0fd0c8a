/** A region's part in renames and drops of MongoDB collections; see account/dropped-containers.ts. */
import {
  type ContainerRecord,
  type Directory,
  DROPPED_DATABASE,
  type FormerName,
  isAmong,
  isInShard,
  owesReport,
  type Positions,
  purgeTimeOf,
} from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';
import { servingPartition } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionHost } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';

/** Each region waits this long for every region before it in the account, so that usually only one purges. */
const TURN_MS = 3_000;

export interface FormerNamesOptions {
  readonly runtime: Pick<Runtime, 'nowMs'>;
  readonly directory: Pick<Directory, 'state' | 'execute' | 'containersOf'>;
  readonly origin: Origin;
  readonly host: Pick<PartitionHost, 'get'>;
  readonly isDiskFull: () => boolean;
  readonly isStopped: () => boolean;
}

export class FormerNames {
  readonly #options: FormerNamesOptions;
  /** By `untilMs`: the reports that the directory has not accepted yet. */
  readonly #reports = new Map<number, { writes: Positions; isSending: boolean }>();
  #isPurging = false;

  constructor(options: FormerNamesOptions) {
    this.#options = options;
  }

  /**
   * Reports this region's last writes under former names. Call it in the same step in which the records
   * change: the next write may be one under the new name.
   */
  async look(records: readonly ContainerRecord[]): Promise<void> {
    const reports: Promise<void>[] = [];
    for (const record of records)
      for (const name of record.formerNames ?? [])
        if (name.awaited.includes(this.#options.origin)) reports.push(this.#report(record, name));
    await Promise.all(reports);
  }

  /** Call it about once a second. */
  async tick(): Promise<void> {
    const { containers } = this.#options.directory.state;
    const named = Object.values(containers).filter(({ formerNames }) => formerNames !== undefined);
    for (const untilMs of this.#reports.keys()) {
      const isOpen = (name: FormerName) => name.untilMs === untilMs && name.awaited.length > 0;
      if (!named.some(({ formerNames }) => formerNames?.some(isOpen))) this.#reports.delete(untilMs);
    }
    await Promise.all([this.look(named), this.#purge()]);
  }

  async #report(container: ContainerRecord, name: FormerName): Promise<void> {
    const { runtime, directory, origin, host, isStopped } = this.#options;
    const { untilMs } = name;
    const report = this.#reports.get(untilMs) ?? { writes: {}, isSending: false };
    const writes = { ...report.writes };
    const syncs: (() => Promise<void> | undefined)[] = [];
    for (const record of container.partitions) {
      if (!isInShard(directory.state, container, record) || !owesReport(name, origin, record)) continue;
      const partition = servingPartition(host, record);
      if (partition === undefined) return;
      if (!isAmong(Object.keys(writes), record)) writes[record.id] = [...partition.applied.vector.entries()];
      syncs.push(() => partition.settled(partition.applied.lsn));
    }
    if (syncs.length === 0) return;
    report.writes = writes;
    this.#reports.set(untilMs, report);
    if (report.isSending) return;
    report.isSending = true;
    try {
      await Promise.all(syncs.map((sync) => sync()));
      if (isStopped()) return;
      const command = { kind: 'reportFormerName', containerRid: container.rid, untilMs, origin } as const;
      await directory.execute({ ...command, writes, timeMs: runtime.nowMs() });
    } catch (error) {
      // The next tick tries again.
      if (!(error instanceof DatabaseError)) throw error;
    } finally {
      report.isSending = false;
    }
  }

  async #purge(): Promise<void> {
    const { runtime, directory, origin, isDiskFull } = this.#options;
    const dropped = directory.containersOf(DROPPED_DATABASE.rid);
    if (dropped.length === 0 || this.#isPurging) return;
    const [timeMs, isUrgent] = [runtime.nowMs(), isDiskFull()];
    const waitMs = TURN_MS * directory.state.regions.findIndex((region) => region.origin === origin);
    if (!isUrgent && dropped.every((record) => timeMs < purgeTimeOf(record) + waitMs)) return;
    this.#isPurging = true;
    try {
      await directory.execute({ kind: 'purgeDropped', timeMs, isUrgent });
    } catch (error) {
      // Another region purged first, or the next tick tries again.
      if (!(error instanceof DatabaseError)) throw error;
    } finally {
      this.#isPurging = false;
    }
  }
}
