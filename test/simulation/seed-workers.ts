import { type ChildProcess, fork } from 'node:child_process';
import type { ScaleName } from './swarm.ts';
import type { Violation } from './violations.ts';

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
  /** Asked before each seed: when it says so, only those that have begun are played to their end. */
  readonly isOver: () => boolean;
}

/** What a worker is told to play. */
type SeedOrder = Pick<SeedReport, 'seed'> & Pick<SeedRange, 'scale'>;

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

  /** Starts this program again, so many times, with arguments that make it call `serveSeeds`. */
  constructor(jobs: number, args: readonly string[]) {
    const [, program = ''] = process.argv;
    this.#workers = Array.from({ length: jobs }, () => fork(program, args, { execArgv: WORKER_FLAGS }));
  }

  /** Resolves when every seed is played; rejects when a worker ends before its time. */
  async play(
    seeds: Iterator<number>,
    { scale, isOver }: Pick<SeedRange, 'scale' | 'isOver'>,
    onReport: (report: SeedReport) => void,
  ): Promise<void> {
    const work = async (worker: ChildProcess) => {
      for (let next = seeds.next(); next.done !== true && !isOver(); next = seeds.next()) {
        onReport(await ask(worker, { seed: next.value, scale }));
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

/** In a worker: runs the seeds that its parent names, one after the other. */
export function serveSeeds(run: (seed: number, scale: ScaleName) => Promise<SeedReport>): void {
  // A terminal interrupts everybody: the parent gives no more seeds, and this one is played to its end.
  process.on('SIGINT', () => undefined);
  process.on('message', ({ seed, scale }: SeedOrder) => {
    void run(seed, scale).then((report) => process.send?.(report));
  });
}
