/**
 * Runs the sweeps of a node after their requests have been answered. A sweep has no durable state. If it
 * fails, or a restart ends it, it resumes when a read passes its rows, or when the table's change feed is
 * read.
 */
import { isWriteRegion } from '../../../account/index.ts';
import type { ContainerPath } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { decodeRow, metadataOf } from '../../../resource/index.ts';
import { CooperativeScheduler } from '../../../runtime/index.ts';
import { CqlError } from '../errors.ts';
import type { Node, Request, Sweeps } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { type Slice, STATIC_ID } from './keys.ts';
import { RangeSweep } from './range-sweep.ts';
import { parseStaticItem } from './row.ts';
import { scanTable } from './table-scan.ts';

const RUNNING_MAX = 4;
const WAITING_MAX = 10_000;
/** The time that a sweep claims for each millisecond of other work. */
const BUSY_SHARE = 0.25;
/** How often a followed table is searched for the sweeps that other nodes have left unfinished. */
const AUDIT_INTERVAL_MS = 3_600_000;
const AUDIT_RETRY_MS = 10_000;

interface Job {
  readonly table: Table;
  readonly sweep: RangeSweep;
}

const nameOf = ({ database, container }: ContainerPath, key = ''): string =>
  `${database}.${container}.${key}`;

export class Sweeper implements Sweeps {
  readonly #node: Node;
  readonly #newRequest: () => Request;
  /** By table and partition key, oldest first. */
  readonly #waiting = new Map<string, Job>();
  /** For each running sweep, the reads of its partition that have begun since its last step. */
  readonly #running = new Map<string, Set<Promise<unknown>>>();
  /** When each table's next audit is due, by the monotonic clock. */
  readonly #auditDueMs = new Map<string, number>();

  constructor(node: Node, newRequest: () => Request) {
    this.#node = node;
    this.#newRequest = newRequest;
  }

  async afterDelete(request: Request, table: Table, key: string, slices: readonly Slice[]): Promise<void> {
    const sweep = new RangeSweep(key, slices);
    // Under a rate limit, a sweep in the background would take the throughput of the requests that follow.
    const isLimited = this.#node.context.isRateLimited?.() === true;
    do await sweep.step(request, table);
    while (isLimited && !sweep.isRetiring);
    if (!sweep.isDone) this.#enqueue(table, sweep);
  }

  yieldTo(table: Table, key: string, read: Promise<unknown>): void {
    if (this.#running.size > 0) this.#running.get(nameOf(table.path, key))?.add(read);
  }

  resume(table: Table, staticItem: Buffer): void {
    const { engine, forwarder } = this.#node.context;
    if (!isWriteRegion(engine.account, engine.region) || forwarder?.isNeeded({ path: table.path })) return;
    const job = this.#jobFor(table, staticItem);
    if (job !== undefined) this.#enqueue(table, job.sweep);
  }

  /** The change feed shows a row's deletion only once it is swept, so its readers need every sweep to end. */
  audit(path: ContainerPath): void {
    const [name, nowMs] = [nameOf(path), this.#node.context.runtime.monotonicMs()];
    if (nowMs < (this.#auditDueMs.get(name) ?? 0)) return;
    this.#auditDueMs.set(name, nowMs + AUDIT_INTERVAL_MS);
    void this.#inBackground(path, async (request, turn) => {
      const table = this.#tableAt(path);
      if (table.clustering.length === 0) return;
      const bound = { value: STATIC_ID, isInclusive: true };
      await scanTable(request, { path, order: { from: bound, to: bound } }, async (staticItems) => {
        for (const staticItem of staticItems) {
          const job = this.#jobFor(table, staticItem);
          if (job !== undefined) await this.#run(job);
        }
        await turn();
        return true;
      });
    });
  }

  #jobFor(table: Table, staticItem: Buffer): Job | undefined {
    const item = parseStaticItem(staticItem);
    const name = nameOf(table.path, item._pk);
    if (!metadataOf(item).ranges || this.#running.has(name) || this.#waiting.has(name)) return undefined;
    return { table, sweep: new RangeSweep(item._pk, decodeRow(item).ranges) };
  }

  #enqueue(table: Table, sweep: RangeSweep): void {
    const { key } = sweep;
    if (this.#waiting.size >= WAITING_MAX) return;
    const name = nameOf(table.path, key);
    const earlier = this.#waiting.get(name)?.sweep;
    const joined =
      earlier && !earlier.isRetiring && new RangeSweep(key, [...earlier.slices, ...sweep.slices]);
    this.#waiting.set(name, { table, sweep: joined || sweep });
    this.#startWaiting();
  }

  #startWaiting(): void {
    for (const [name, job] of this.#waiting) {
      if (this.#running.size >= RUNNING_MAX) return;
      if (this.#running.has(name)) continue;
      this.#waiting.delete(name);
      const reads = new Set<Promise<unknown>>();
      this.#running.set(name, reads);
      void this.#run(job, reads).then(() => {
        this.#running.delete(name);
        this.#startWaiting();
      });
    }
  }

  #run({ table: { path }, sweep }: Job, reads = new Set<Promise<unknown>>()): Promise<void> {
    return this.#inBackground(path, async (request, turn) => {
      while (!sweep.isDone) {
        await turn();
        const earlier = Promise.allSettled(reads);
        reads.clear();
        await earlier;
        await sweep.step(request, this.#tableAt(path));
      }
    });
  }

  #tableAt({ database, container }: ContainerPath): Table {
    return this.#node.catalog.table({ name: container }, database);
  }

  async #inBackground(
    path: ContainerPath,
    work: (request: Request, turn: () => unknown) => Promise<void>,
  ): Promise<void> {
    const { runtime, onFault } = this.#node.context;
    try {
      await work(
        this.#newRequest(),
        new CooperativeScheduler(runtime).beginInBackground(() => BUSY_SHARE),
      );
    } catch (error) {
      if (!(error instanceof DatabaseError || error instanceof CqlError)) onFault(error);
      this.#auditDueMs.set(nameOf(path), runtime.monotonicMs() + AUDIT_RETRY_MS);
    }
  }
}
