import { type ChildProcess, fork } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Violation } from '../checks/violations.ts';
import type { ScaleName } from '../workloads/swarm.ts';

/** What one seed came to, as plain data that can pass between processes. */
export interface SeedReport {
  readonly seed: number;
  /** Of its story: see SimulationResult. */
  readonly digest: string;
  readonly violations: readonly Violation[];
  readonly counts: readonly (readonly [name: string, count: number])[];
}

export interface SeedRange {
  readonly from: number;
  readonly seeds: number;
  readonly scale: ScaleName;
  /** Each is played twice, and the stories are compared. */
  readonly isTwice: boolean;
  /** Asked before each seed: when it says so, only those that have begun are played to their end. */
  readonly isOver: () => boolean;
}

/** What a worker is told to play. */
export type SeedOrder = Pick<SeedReport, 'seed'> & Pick<SeedRange, 'scale' | 'isTwice'>;

/** Beside the file that this is bundled into: see bundle.js. */
const WORKER = new URL('worker.mjs', import.meta.url);

/** Of all that plays and judges a seed. */
export function programHash(): string {
  return createHash('sha256').update(readFileSync(WORKER)).digest('hex').slice(0, 16);
}

/**
 * Worlds make much that is soon forgotten: with room for it, it need not be looked through so often. Every
 * core has a worker of its own already, so more threads that collect only stand in each other's way. Stacks
 * are for people, who play a seed that failed again; the product's refusals need none. A worker lives for
 * thousands of seeds, so it compiles each function and learns its types from the first call on.
 */
const WORKER_FLAGS = [
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
  '--initial-old-space-size=1024',
  '--single-threaded-gc',
  '--stack-trace-limit=0',
  '--always-sparkplug',
  '--no-lazy-feedback-allocation',
];

/** Processes that share the seeds they are given, and get faster with each one that they play. */
export class SeedWorkers {
  readonly #workers: readonly ChildProcess[];

  constructor(jobs: number) {
    this.#workers = Array.from({ length: jobs }, () => fork(WORKER, { execArgv: WORKER_FLAGS }));
  }

  /** Resolves when every seed is played; rejects when a worker ends before its time. */
  async play(
    seeds: Iterator<number>,
    { scale, isTwice, isOver }: SeedRange,
    onReport: (report: SeedReport) => void,
  ): Promise<void> {
    const work = async (worker: ChildProcess) => {
      for (let next = seeds.next(); next.done !== true && !isOver(); next = seeds.next()) {
        onReport(await ask(worker, { seed: next.value, scale, isTwice }));
      }
    };
    await Promise.all(this.#workers.map(work));
  }

  close(): void {
    for (const worker of this.#workers) if (worker.connected) worker.disconnect();
  }
}

function ask(worker: ChildProcess, order: SeedOrder): Promise<SeedReport> {
  return new Promise((resolve, reject) => {
    const ended = (code: number | null, signal: string | null) =>
      reject(new Error(`a worker ended: ${signal ?? code}`));
    worker.once('exit', ended);
    worker.once('message', (report: SeedReport) => {
      worker.off('exit', ended);
      resolve(report);
    });
    worker.send(order);
  });
}
