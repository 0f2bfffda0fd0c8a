/**
 * The restores that the console and the resource provider order. The server itself runs those that the
 * account's restore window covers. It has no access to a backup, so it hands each of the others to a
 * continuous backup of the account, which has. Jobs end with the server's process or term.
 * `orrery restore` needs no order, but announces its job so that the console shows it.
 */
import type { BackupRequest, RestorePiece } from '../../api/management/index.ts';
import type { RestoreJob, RestoreOrder, RestoreOrders } from '../../api/protocol/index.ts';
import { assert } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Runtime, waitUntil } from '../../runtime/index.ts';
import type { KeptRestores } from './kept-restores.ts';

/** The account's own window, and the way into the account. */
interface Own {
  readonly kept: KeptRestores;
  readonly ask: (request: RestorePiece) => Promise<Buffer>;
}

interface Run {
  heardMs: number;
  /** What its backup has committed, in Unix milliseconds. */
  coveredMs: number;
}

const JOBS_MAX = 100;
/** A continuous backup that is silent for this long gets no order, and for `LOST_MS` loses its jobs. */
const SILENT_MS = 10_000;
const LOST_MS = 120_000;
const CATCH_UP_MS = 10_000;
const POLL_MS = 50;

const isOpen = ({ state }: RestoreJob) => state === 'waiting' || state === 'running';

export class RestoreJobs implements RestoreOrders {
  readonly #runtime: Runtime;
  readonly #own: Own | undefined;
  /** The continuous backups, by their `run`. */
  readonly #runs = new Map<string, Run>();
  /** Oldest first, each with the run that has or gets it, or else with the time of its last announcement. */
  #jobs: { job: RestoreJob; readonly run: string | undefined; heardMs?: number }[] = [];

  constructor(runtime: Runtime, own?: Own) {
    this.#runtime = runtime;
    this.#own = own;
  }

  get isAvailable(): boolean {
    return this.#own?.kept.isAvailable === true || this.#running().length > 0;
  }

  list(): RestoreJob[] {
    for (const [run, { heardMs }] of this.#runs)
      if (this.#runtime.monotonicMs() - heardMs > LOST_MS) this.#end(run);
    for (const { job, heardMs } of this.#jobs)
      if (heardMs !== undefined && isOpen(job) && this.#runtime.monotonicMs() - heardMs > LOST_MS)
        this.finish({ id: job.id, error: 'orrery restore has ended without a result' });
    return this.#jobs.map(({ job }) => job).reverse();
  }

  add(order: RestoreOrder, source: RestoreOrders = this): RestoreJob {
    assert(source instanceof RestoreJobs, 'the accounts of a server take orders alike');
    const kept = source.#own?.kept;
    const refusal = kept?.refusalOf(order);
    if (this.#own && kept && refusal === undefined) return this.#begin(order, { ...this.#own, kept });
    const [run] = this.#running().sort(([, a], [, b]) => b.coveredMs - a.coveredMs)[0] ?? [];
    if (run !== undefined && source === this) return this.#enter(this.#runtime.uuid(), order, run);
    throw new DatabaseError(
      'BadRequest',
      `Nothing can restore this: ${refusal ?? 'the account has no backupPolicy'}, and ` +
        'orrery backup --continuous is not running. If you have a backup, use orrery restore.',
    );
  }

  #begin(order: RestoreOrder, { kept, ask }: Own): RestoreJob {
    const job = this.#enter(this.#runtime.uuid(), order, undefined);
    const { id } = job;
    kept.restore({ order, ask, onProgress: (progress) => this.advance({ id, progress }) }).then(
      (result) => this.finish({ id, result }),
      ({ message }: Error) => this.finish({ id, error: message }),
    );
    return job;
  }

  /** See `RestoreCalls.announce`. */
  announce(id: string, order: RestoreOrder): void {
    if (!this.#jobs.some(({ job }) => job.id === id)) this.#enter(id, order, undefined);
    for (const one of this.#jobs) if (one.job.id === id) one.heardMs = this.#runtime.monotonicMs();
  }

  #enter(id: string, order: RestoreOrder, run: string | undefined): RestoreJob {
    if (this.list().filter(isOpen).length >= JOBS_MAX)
      throw new DatabaseError('TooManyRequests', `At most ${JOBS_MAX} restores can wait.`);
    const requestedMs = Math.floor(this.#runtime.nowMs());
    const job: RestoreJob = { ...order, id, requestedMs, state: run === undefined ? 'running' : 'waiting' };
    const recent = this.#jobs.length - JOBS_MAX;
    this.#jobs = [...this.#jobs.filter((one, at) => at > recent || isOpen(one.job)), { job, run }];
    return job;
  }

  /** Notes a backup's request. For a listing, returns the jobs that the backup is to run. */
  hear({ kind, run, isContinuous, coveredMs = 0 }: BackupRequest): RestoreJob[] {
    if (run === undefined || isContinuous !== true) return [];
    this.#runs.set(run, { heardMs: this.#runtime.monotonicMs(), coveredMs });
    if (kind === 'release') this.#end(run);
    if (kind !== 'list') return [];
    const own = this.#jobs.filter((one) => one.run === run && isOpen(one.job));
    for (const one of own) one.job = { ...one.job, state: 'running' };
    return own.map(({ job }) => job);
  }

  advance({ id, progress }: Required<Pick<RestoreJob, 'id' | 'progress'>>): void {
    const found = this.#jobs.find(({ job }) => job.id === id && isOpen(job));
    if (found !== undefined) found.job = { ...found.job, progress };
  }

  finish({ id, result, error }: Pick<RestoreJob, 'id' | 'result' | 'error'>): void {
    const found = this.#jobs.find(({ job }) => job.id === id);
    if (found === undefined) return;
    const { error: _, progress: _progress, ...job } = found.job;
    found.job = result
      ? { ...job, state: 'succeeded', result }
      : { ...job, state: 'failed', error: String(error) };
  }

  /** See `RestoreCalls.awaitBackups`. */
  async awaitBackups(): Promise<void> {
    const runtime = this.#runtime;
    const nowMs = runtime.nowMs();
    const haveCaughtUp = () => !this.#running().some(([, { coveredMs }]) => coveredMs < nowMs);
    await waitUntil(runtime, haveCaughtUp, { pollMs: POLL_MS, timeoutMs: CATCH_UP_MS });
  }

  #running(): [string, Run][] {
    return [...this.#runs].filter(([, { heardMs }]) => this.#runtime.monotonicMs() - heardMs < SILENT_MS);
  }

  #end(run: string): void {
    this.#runs.delete(run);
    for (const { job } of this.#jobs.filter((one) => one.run === run && isOpen(one.job)))
      this.finish({ id: job.id, error: 'the continuous backup has ended' });
  }
}
