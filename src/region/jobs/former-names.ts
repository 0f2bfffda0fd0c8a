/**
 * A region's part in renames and drops of MongoDB collections; see account/dropped-containers.ts.
 *
 * A change stream must deliver every write under the old name before the rename or drop event, but regions
 * learn of the change at different times. So each region reports to the account directory the last writes
 * that it had under that *former name*. A dropped collection is kept for its change streams for a while; this
 * job also *purges* it when that time is over, or when the disk is full.
 */
import {
  type ContainerRecord,
  type Directory,
  DROPPED_DATABASE,
  type FormerName,
  isAmong,
  isInShard,
  type NameReport,
  owesReport,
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

interface Unsent {
  report: NameReport;
  isSending: boolean;
  /** Each waits until a partition's reported writes are durable. */
  syncs: (() => Promise<void> | undefined)[];
}

export class FormerNames {
  readonly #options: FormerNamesOptions;
  /** By `untilMs`: the reports that the directory has not accepted yet. */
  readonly #reports = new Map<number, Unsent>();
  #isPurging = false;

  constructor(options: FormerNamesOptions) {
    this.#options = options;
  }

  /**
   * Reports this region's last writes under former names. Call it in the same step in which the records
   * change: the next write may be one under the new name.
   */
  async look(records: readonly ContainerRecord[]): Promise<void> {
    const due: Unsent[] = [];
    for (const record of records)
      for (const name of record.formerNames ?? []) {
        const unsent = name.awaited.includes(this.#options.origin) ? this.#take(record, name) : undefined;
        if (unsent?.isSending === false) due.push(unsent);
      }
    if (due.length > 0) await this.#send(due);
  }

  /** Call it about once a second. */
  async tick(): Promise<void> {
    const { containers } = this.#options.directory.state;
    const named = Object.values(containers).filter(({ formerNames }) => formerNames !== undefined);
    const names = named.flatMap(({ formerNames = [] }) => formerNames);
    const open = new Set(names.filter(({ awaited }) => awaited.length > 0).map(({ untilMs }) => untilMs));
    for (const untilMs of this.#reports.keys()) if (!open.has(untilMs)) this.#reports.delete(untilMs);
    await Promise.all([this.look(named), this.#purge()]);
  }

  /** Notes the writes that this shard has under the name. Undefined if it has nothing to report now. */
  #take(container: ContainerRecord, name: FormerName): Unsent | undefined {
    const { directory, origin, host } = this.#options;
    const { untilMs } = name;
    const known = this.#reports.get(untilMs);
    const writes = { ...known?.report.writes };
    let lastTime = known?.report.lastTime ?? 0;
    const syncs: Unsent['syncs'] = [];
    for (const record of container.partitions) {
      if (!isInShard(directory.state, container, record) || !owesReport(name, origin, record)) continue;
      const partition = servingPartition(host, record);
      if (partition === undefined) return undefined;
      if (!isAmong(Object.keys(writes), record)) writes[record.id] = [...partition.applied.vector.entries()];
      lastTime = Math.max(lastTime, partition.applied.time);
      syncs.push(() => partition.settled(partition.applied.lsn));
    }
    if (syncs.length === 0) return undefined;
    const report = { containerRid: container.rid, untilMs, origin, writes, lastTime };
    const unsent = Object.assign(known ?? { isSending: false }, { report, syncs });
    this.#reports.set(untilMs, unsent);
    return unsent;
  }

  /** Several reports go into one command, so that a drop of many collections takes one directory write. */
  async #send(due: readonly Unsent[]): Promise<void> {
    const { runtime, directory, isStopped } = this.#options;
    const reports = due.map(({ report }) => report);
    for (const one of due) one.isSending = true;
    try {
      await Promise.all(due.flatMap(({ syncs }) => syncs.map((sync) => sync())));
      if (isStopped()) return;
      const timeMs = runtime.nowMs();
      await (reports.length === 1
        ? directory.execute({ kind: 'reportFormerName', ...(reports[0] as NameReport), timeMs })
        : directory.execute({ kind: 'reportFormerNames', reports, timeMs }));
    } catch (error) {
      // The next tick tries again.
      if (!(error instanceof DatabaseError)) throw error;
    } finally {
      for (const one of due) one.isSending = false;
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
