/**
 * Runs the sweeps of a node after their requests have been answered. A sweep that fails, or that a restart
 * ends, is not repeated: the next read that passes many deleted rows asks for another.
 */
import { isWriteRegion } from '../../../account/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { CooperativeScheduler, sleep } from '../../../runtime/index.ts';
import { CqlError } from '../errors.ts';
import type { Node, Request, Sweeps } from '../request.ts';
import type { Table } from '../schema/table.ts';
import type { Slice } from './keys.ts';
import { RangeSweep } from './range-sweep.ts';

const RUNNING_MAX = 4;
const WAITING_MAX = 10_000;
/** The time that a sweep claims for each millisecond of other work. */
const BUSY_SHARE = 0.25;
/**
 * A read of the rows would wait for each commit of their sweep. So a sweep pauses until they have not been
 * read for `quiet`. If that takes longer than `max`, it runs for `burst` all the same.
 */
const PAUSE_MS = { quiet: 300, max: 2_000, burst: 500 };

interface Job {
  /** When a request last met the rows, by the monotonic clock. */
  metMs: number;
  readonly table: Table;
  readonly sweep: RangeSweep;
}

const nameOf = ({ keyspace, name }: Table, key: string): string => `${keyspace.name}.${name}.${key}`;

export class Sweeper implements Sweeps {
  readonly #node: Node;
  readonly #newRequest: () => Request;
  /** By table and partition key, oldest first. */
  readonly #waiting = new Map<string, Job>();
  readonly #running = new Map<string, Job>();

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
    if (!sweep.isDone) this.#enqueue(table, key, sweep);
  }

  noteRead(table: Table, key: string, slices: () => readonly Slice[]): void {
    const { engine, forwarder, runtime } = this.#node.context;
    const name = nameOf(table, key);
    const job = this.#running.get(name) ?? this.#waiting.get(name);
    if (job !== undefined) job.metMs = runtime.monotonicMs();
    else if (isWriteRegion(engine.account, engine.region) && !forwarder?.isNeeded({ path: table.path }))
      this.#enqueue(table, key, new RangeSweep(key, slices()));
  }

  #enqueue(table: Table, key: string, sweep: RangeSweep): void {
    if (this.#waiting.size >= WAITING_MAX) return;
    const name = nameOf(table, key);
    const earlier = this.#waiting.get(name)?.sweep;
    const joined =
      earlier && !earlier.isRetiring && new RangeSweep(key, [...earlier.slices, ...sweep.slices]);
    this.#waiting.set(name, {
      table,
      sweep: joined || sweep,
      metMs: this.#node.context.runtime.monotonicMs(),
    });
    this.#startWaiting();
  }

  #startWaiting(): void {
    for (const [name, job] of this.#waiting) {
      if (this.#running.size >= RUNNING_MAX) return;
      if (this.#running.has(name)) continue;
      this.#waiting.delete(name);
      this.#running.set(name, job);
      void this.#run(job).then(() => {
        this.#running.delete(name);
        this.#startWaiting();
      });
    }
  }

  async #run(job: Job): Promise<void> {
    const [node, { table, sweep }] = [this.#node, job];
    const { runtime } = node.context;
    const turn = new CooperativeScheduler(runtime).beginInBackground(() => BUSY_SHARE);
    const request = this.#newRequest();
    try {
      for (const startMs = runtime.monotonicMs(); !sweep.isDone; ) {
        await turn();
        const nowMs = runtime.monotonicMs();
        const isBurst = (nowMs - startMs) % (PAUSE_MS.max + PAUSE_MS.burst) >= PAUSE_MS.max;
        if (!isBurst && nowMs < job.metMs + PAUSE_MS.quiet) await sleep(runtime, PAUSE_MS.quiet / 3);
        else await sweep.step(request, node.catalog.table({ name: table.name }, table.keyspace.name));
      }
    } catch (error) {
      if (!(error instanceof DatabaseError || error instanceof CqlError)) node.context.onFault(error);
    }
  }
}
