/**
 * The server's side of a restore into its account.
 *
 * The reader of the backup, usually another process, makes these calls in order. `stage` creates the
 * containers in a hidden database, `load` writes a batch of items, `awaitRegions` waits for replication, and
 * `publish` shows all containers in one step. `addUser` comes last. `renew` says that the reader is still
 * alive, and `discard` gives up.
 */
import {
  type ContainerRecord,
  isWriteRegion,
  STAGING_DATABASE,
  servingRegions,
} from '../../account/index.ts';
import {
  awaitPropagation,
  type Deployment,
  type ItemLoad,
  type RestoreCalls,
  type RestoredDatabase,
  type RestorePiece,
  refusesHomes,
} from '../../api/management/index.ts';
import type { Settings } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { hasAllOf } from '../../region/index.ts';
import { type Cancel, type Runtime, sleep } from '../../runtime/index.ts';
import { fittedHomes } from './homes.ts';
import type { KeptRestores } from './kept-restores.ts';
import { CallReceiver } from './restore-calls.ts';
import { RestoreJobs } from './restore-jobs.ts';
import { createIndexes, stageDatabase } from './staging.ts';
import { restoreUser } from './users.ts';

export interface RestoreTargetOptions {
  readonly runtime: Runtime;
  readonly deployment: Deployment;
  readonly settings?: Settings | undefined;
  readonly kept?: KeptRestores;
}

/** A staged container that nobody has renewed for this long is discarded. */
const ABANDONED_MS = 5 * 60_000;
const SWEEP_MS = 60_000;
const REGIONS_MS = 5_000;
const POLL_MS = 50;

export class RestoreTarget {
  readonly jobs: RestoreJobs;
  readonly #options: RestoreTargetOptions;
  readonly #receiver: CallReceiver;
  /** By the rid of a staged container: when it was last used, or first seen. */
  #usedMs = new Map<string, number>();
  /** Loads stay in one region while it answers, so that the repeat of one is not concurrent with it. */
  #region: string | undefined;
  #cancelSweep: Cancel;

  constructor(options: RestoreTargetOptions) {
    const done = (_result?: unknown) => ({});
    this.#options = options;
    const { kept } = options;
    this.jobs = new RestoreJobs(options.runtime, kept && { kept, ask: (request) => this.serve(request) });
    this.#receiver = new CallReceiver(options.runtime, {
      awaitBackups: () => this.jobs.awaitBackups().then(done),
      stage: (database) => this.#stage(database),
      load: (load) => this.#load(load).then(done),
      renew: async (rids) => done(this.#renew(rids)),
      awaitRegions: (rids) => this.#awaitRegions(rids),
      publish: (restored) => this.#publish(restored),
      addUser: ({ database, user }) => restoreUser(this.#staging, database, user),
      discard: (rids) => this.#discard(rids).then(done),
      announce: async ({ id, order }) => done(this.jobs.announce(id, order)),
      progress: async (job) => done(this.jobs.advance(job)),
      report: async (outcome) => done(this.jobs.finish(outcome)),
    });
    this.#cancelSweep = this.#sweepLater();
  }

  /** @throws DatabaseError */
  serve(request: RestorePiece): Promise<Buffer> {
    return this.#receiver.receive(request);
  }

  stop(): void {
    this.#cancelSweep();
  }

  get #staged(): ContainerRecord[] {
    const { containers, databases } = this.#options.deployment.directory.state;
    return STAGING_DATABASE.rid in databases ? Object.values(containers).filter(({ staged }) => staged) : [];
  }

  get #staging() {
    return { directory: this.#options.deployment.directory, timeMs: this.#options.runtime.nowMs() };
  }

  async #stage(database: RestoredDatabase): Promise<string[]> {
    const rids: string[] = [];
    try {
      for await (const { rid } of stageDatabase(this.#staging, database)) rids.push(rid);
    } catch (error) {
      await this.#discard(rids).catch(() => undefined);
      if (!(error instanceof TypeError)) throw error;
      throw new DatabaseError('BadRequest', 'The definitions of the restore are malformed.', {
        cause: error,
      });
    }
    await awaitPropagation(this.#options);
    return rids;
  }

  /** @throws DatabaseError `Conflict` unless all are staged. */
  #renew(rids: readonly string[]): void {
    const { runtime, deployment } = this.#options;
    for (const rid of rids) {
      if (deployment.directory.state.containers[rid]?.staged === undefined)
        throw new DatabaseError('Conflict', 'The server has given the restore up; start it again.');
      this.#usedMs.set(rid, runtime.monotonicMs());
    }
  }

  /** Returns the container's count of items for a load without any. */
  async #load(load: ItemLoad): Promise<number | undefined> {
    const { deployment } = this.#options;
    const { state } = deployment.directory;
    this.#renew([load.rid]);
    const writers = servingRegions(state).flatMap(({ name }) => (isWriteRegion(state, name) ? name : []));
    for (const region of new Set([...writers.filter((name) => name === this.#region), ...writers])) {
      const outcome = await deployment.load?.(region, load);
      if (outcome === undefined) continue;
      this.#region = region;
      if (outcome.refusal === undefined) return outcome.itemCount;
      const { code, message } = outcome.refusal;
      // The region has yet to learn of the container, or of its own new role.
      const isEarly = ['OwnerNotFound', 'WriteForbidden', 'RegionGone', 'PartitionKeyRangeGone'].includes(
        code,
      );
      throw new DatabaseError(isEarly ? 'ServiceUnavailable' : code, message);
    }
    throw new DatabaseError('ServiceUnavailable', 'No write region is running.');
  }

  /** A region that is down is not waited for. */
  async #awaitRegions(rids: readonly string[]): Promise<string[]> {
    const { runtime, deployment } = this.#options;
    this.#renew(rids);
    for (const endMs = runtime.monotonicMs() + REGIONS_MS; ; await sleep(runtime, POLL_MS)) {
      const asked = servingRegions(deployment.directory.state).map(({ name }) => deployment.status(name));
      const statuses = (await Promise.all(asked)).filter((status) => status !== undefined);
      const goals = statuses.map(({ partitions }) => ({
        partitions: partitions.filter(({ container }) => rids.includes(container)),
      }));
      const late = statuses.filter((status) => !goals.every((goal) => hasAllOf(status, goal)));
      if (late.length === 0 || runtime.monotonicMs() >= endMs) return late.map(({ region }) => region);
    }
  }

  async #publish({
    itemCounts,
    indexes,
    homes,
  }: Parameters<RestoreCalls['publish']>[0]): Promise<ReturnType<RestoreCalls['publish']>> {
    const { directory, timeMs } = this.#staging;
    const rids = Object.keys(itemCounts);
    const recordOf = (rid = '') => directory.state.containers[rid];
    const warnings: string[] = [];
    // After a lost response, the containers are published already.
    if (
      rids.some((rid) => recordOf(rid)?.databaseRid === STAGING_DATABASE.rid || recordOf(rid) === undefined)
    ) {
      for (const rid of rids) {
        if ((await this.#load({ rid, items: [] })) === itemCounts[rid]) continue;
        throw new DatabaseError(
          'Conflict',
          'The account has lost restored items, as in a failover; start again.',
        );
      }
      const staged = this.#staged.filter(({ rid }) => rids.includes(rid));
      const fitted = homes && fittedHomes(directory.state, staged, homes, refusesHomes(this.#options));
      warnings.push(...(fitted?.warnings ?? []));
      await directory.execute({
        kind: 'publishRestored',
        rids,
        timeMs,
        homes: fitted?.homes,
        loadedIn: this.#region,
      });
    }
    const leftOut = await createIndexes(this.#staging, recordOf(rids[0])?.databaseRid ?? '', indexes);
    await awaitPropagation(this.#options);
    return { warnings: [...warnings, ...leftOut], lacksIndexes: leftOut.length > 0 };
  }

  async #discard(wanted: readonly string[]): Promise<void> {
    const { directory, timeMs } = this.#staging;
    const rids = this.#staged.map(({ rid }) => rid).filter((rid) => wanted.includes(rid));
    if (rids.length > 0) await directory.execute({ kind: 'discardRestored', rids, timeMs });
  }

  #sweepLater(): Cancel {
    const { runtime } = this.#options;
    return runtime.after(SWEEP_MS, () => {
      this.#cancelSweep = this.#sweepLater();
      this.#receiver.expire();
      const nowMs = runtime.monotonicMs();
      this.#usedMs = new Map(this.#staged.map(({ rid }) => [rid, this.#usedMs.get(rid) ?? nowMs]));
      const abandoned = [...this.#usedMs].filter(([, usedMs]) => nowMs - usedMs >= ABANDONED_MS);
      // The next sweep tries again.
      this.#discard(abandoned.map(([rid]) => rid)).catch(() => undefined);
    });
  }
}
