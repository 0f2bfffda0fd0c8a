/** Runs the builders of the global secondary indexes in this shard's charge, and saves their state. */

import { isDeepStrictEqual } from 'node:util';
import {
  type ContainerRecord,
  type Directory,
  hubOf,
  INDEX_HEARTBEAT_MS,
  isInShard,
  takesWrites,
} from '../../account/index.ts';
import type { Exposure } from '../../api/management/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { IndexBuilder, type IndexBuilderOptions } from './index-builder.ts';
import { gapOf } from './replication-gap.ts';

/** The least time between two reports of one status. After a crash, a builder repeats this much work. */
const REPORT_MS = 5_000;

export interface IndexBuildersOptions extends IndexBuilderOptions {
  readonly runtime: Pick<Runtime, 'nowMs' | 'monotonicMs'>;
  readonly directory: Directory;
  readonly region: string;
  readonly mayWrite: () => boolean;
  readonly exposure: () => readonly Exposure[];
}

interface Running {
  readonly builder: IndexBuilder;
  isBusy: boolean;
  reportedMs: number;
}

export class IndexBuilders {
  readonly #options: IndexBuildersOptions;
  /** By the index's rid. */
  readonly #running = new Map<string, Running>();
  #indexes: { readonly among: unknown; readonly records: readonly ContainerRecord[] } | undefined;
  readonly #startedMs: number;
  #isReportingGaps = false;
  #isStopped = false;

  constructor(options: IndexBuildersOptions) {
    this.#options = options;
    this.#startedMs = options.runtime.nowMs();
  }

  /** Lets each idle builder work until it has caught up. */
  async tick(): Promise<void> {
    const { containers } = this.#options.directory.state;
    if (this.#indexes?.among !== containers) {
      const records = Object.values(containers).filter(({ definition }) => definition.secondaryIndex);
      this.#indexes = { among: containers, records };
    }
    for (const [rid, { isBusy }] of this.#running)
      if (!isBusy && !this.#isOurs(rid)) this.#running.delete(rid);
    const { records } = this.#indexes;
    await Promise.all([
      this.#reportGaps(records),
      ...records.filter(({ rid }) => this.#isOurs(rid)).map(this.#run),
    ]);
  }

  /** In each region, the shard of an index's first partition reports for that region. */
  async #reportGaps(indexes: readonly ContainerRecord[]): Promise<void> {
    const { runtime, directory, region, exposure } = this.#options;
    const { state } = directory;
    if (indexes.length === 0 || this.#isReportingGaps) return;
    const observed = { nowMs: runtime.nowMs(), exposure: exposure(), startedMs: this.#startedMs };
    this.#isReportingGaps = true;
    for (const index of indexes) {
      const [first] = index.partitions;
      if (this.#isStopped || first === undefined || !isInShard(state, index, first)) continue;
      const reported = index.gaps?.find((one) => one.region === region);
      const gap = gapOf(state, region, observed, reported);
      if (gap !== reported)
        await unlessRefused(directory.execute({ kind: 'reportIndexGap', rid: index.rid, region, gap }));
    }
    this.#isReportingGaps = false;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** The builder runs beside the index's first partition, in that shard's write region or hub. */
  #isOurs(rid: string): boolean {
    const { directory, region, mayWrite } = this.#options;
    const { state } = directory;
    const record = state.containers[rid];
    const first = record?.partitions[0];
    if (this.#isStopped || record === undefined || first === undefined) return false;
    const isHub = hubOf(state).region === region && takesWrites(state, region);
    return isHub && isInShard(state, record, first) && mayWrite();
  }

  readonly #run = async (record: ContainerRecord): Promise<void> => {
    const { rid } = record;
    const running = this.#running.get(rid) ?? {
      builder: new IndexBuilder(this.#options, record),
      isBusy: false,
      reportedMs: Number.NEGATIVE_INFINITY,
    };
    this.#running.set(rid, running);
    if (running.isBusy) return;
    running.isBusy = true;
    for (let hasMore = true; hasMore && this.#isOurs(rid);) {
      hasMore = (await unlessRefused(running.builder.step())) === true;
      await unlessRefused(this.#report(rid, running));
    }
    running.isBusy = false;
  };

  async #report(rid: string, running: Running): Promise<void> {
    const { runtime, directory } = this.#options;
    const [{ build }, saved] = [running.builder, directory.state.containers[rid]?.build];
    if (build === undefined || !this.#isOurs(rid)) return;
    const isSame = isDeepStrictEqual({ ...build, reportedMs: 0 }, { ...saved, reportedMs: 0 });
    const pauseMs = isSame ? INDEX_HEARTBEAT_MS : REPORT_MS;
    const isUrgent = build.status !== saved?.status || build.expiresRows !== saved.expiresRows;
    if (!isUrgent && runtime.monotonicMs() - running.reportedMs < pauseMs) return;
    running.reportedMs = runtime.monotonicMs();
    await directory.execute({
      kind: 'reportIndexBuild',
      rid,
      build: { ...build, reportedMs: runtime.nowMs() },
    });
  }
}

/** After an expected failure, such as a failover or rate limiting, the next tick goes on. */
function unlessRefused<T>(work: Promise<T>): Promise<T | undefined> {
  return work.catch((error: unknown) => (error instanceof DatabaseError ? undefined : Promise.reject(error)));
}
