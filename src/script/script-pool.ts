/**
 * Runs scripts on worker threads, so that one which computes for seconds delays only the scripts queued
 * behind it.
 *
 * The functions of queries have a pool of their own. A procedure keeps its thread while its query calls
 * functions, so a shared pool could deadlock.
 */
import { memoryCap } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { Cancel, Runtime, StartThread, Thread } from '../runtime/index.ts';
import { threadStarter } from '../runtime/index.ts';
import type { StepLimits } from './sandbox.ts';
import {
  outOfTime,
  type ScriptHost,
  type ScriptOutcome,
  type ScriptRun,
  type ScriptRunner,
} from './script-run.ts';
import { LATE, runToEnd, type Stepper, type StepResult } from './script-session.ts';
import type { StepRequest } from './script-thread.ts';

/**
 * When one large allocation does not fit a thread's heap, V8 aborts the whole process. The binding copies the
 * name, message and stack of an escaping exception out of the sandbox, and each can be as large as a script's
 * memory.
 */
const HEAP_MB = 320;

export interface ScriptPoolOptions {
  readonly runtime: Runtime;
  /**
   * The most threads for user-defined functions, and as many again for other scripts. They start on demand,
   * and each takes one run at a time.
   */
  readonly threadsMax?: number;
  readonly startThread?: StartThread;
}

/** The memory of one sandbox, from which the number of threads follows. */
const THREAD_BYTES = 64 << 20;
const THREADS_MIN = 2;
/** The most queued runs for each thread: about a second's worth, with runs of a few milliseconds. */
const WAITING_MAX = 64;
/** How long an idle thread is kept. */
const IDLE_MS = 30_000;
/**
 * The sandbox enforces a step's time limit itself. If it is this much overdue, the pool terminates the
 * thread.
 */
const GRACE_MS = 1000;
/** The time for a new thread to load the sandbox, which takes seconds on a busy machine. */
const STARTING: StepLimits = { timeMs: 30_000, interrupts: 0 };

/** Runs scripts on threads, each run in its own instance. A thread that does not answer is terminated. */
export function createScriptPool(options: ScriptPoolOptions): ScriptRunner {
  // Two pools avoid a deadlock: a procedure keeps its thread while its query calls user-defined functions, so
  // a few procedures could take all threads of a shared pool. Functions never wait for other scripts.
  const functions = new ScriptPool(options);
  const others = new ScriptPool(options);
  return {
    run: (run, host) =>
      (run.kind === 'function' || run.kind === 'responder' ? functions : others).run(run, host),
    close() {
      functions.close();
      others.close();
    },
  };
}

class ScriptPool implements ScriptRunner {
  readonly #runtime: Runtime;
  readonly #threadsMax: number;
  readonly #startThread: StartThread;
  readonly #idle: ScriptThread[] = [];
  readonly #all = new Set<ScriptThread>();
  readonly #waiting: ((thread: ScriptThread | undefined) => void)[] = [];
  #isClosed = false;

  constructor({ runtime, threadsMax, startThread }: ScriptPoolOptions) {
    this.#runtime = runtime;
    this.#threadsMax = threadsMax ?? Math.max(THREADS_MIN, Math.floor(memoryCap('scripts') / THREAD_BYTES));
    this.#startThread = startThread ?? threadStarter(new URL('./script-thread.js', import.meta.url), HEAP_MB);
  }

  async run(run: ScriptRun, host: ScriptHost): Promise<ScriptOutcome> {
    const thread = await this.#acquire(run);
    if (thread === 'late') return LATE;
    let stepping: Promise<StepResult> | undefined;
    try {
      if (thread.isNew) {
        stepping = thread.step({
          end: 'prepare',
          text: '',
          limits: STARTING,
          memoryBytes: run.limits.memoryBytes,
        });
        if (!(await this.#isReadyInTime(stepping, run))) return LATE;
      }
      const stepper: Stepper = {
        step: (end, text, limits) => {
          stepping = thread.step({ end, text, limits, memoryBytes: run.limits.memoryBytes });
          // Enforce the limit here too: the sandbox counts from when it gets the step, which can be much
          // later.
          return this.#until(this.#runtime.monotonicMs() + limits.timeMs, stepping);
        },
      };
      // A host that never answers must not hold the thread.
      const bounded: ScriptHost = (requests, endMs) => this.#until(endMs, host(requests, endMs));
      return await runToEnd(stepper, run, bounded, () => this.#runtime.monotonicMs());
    } finally {
      // A sandbox that is still busy soon stops by itself, or its thread is terminated.
      if (thread.isBusy) void stepping?.then(() => this.#release(thread));
      else this.#release(thread);
    }
  }

  /** Waits for a new thread to start. That counts as waiting for a thread, not as the script's own time. */
  #isReadyInTime(starting: Promise<StepResult>, { endMs, waits }: ScriptRun): Promise<boolean> {
    const waiting = endMs === undefined ? starting : this.#until(endMs, starting);
    return (waits?.count(waiting) ?? waiting).then(
      () => true,
      () => false,
    );
  }

  /** @throws DatabaseError `ScriptTimeout` at `endMs`. A later result of `work` is ignored. */
  #until<T>(endMs: number, work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const leftMs = Math.max(0, endMs - this.#runtime.monotonicMs());
      const cancel = this.#runtime.after(leftMs, () => reject(outOfTime()));
      void work.then(resolve, reject).then(cancel);
    });
  }

  async #acquire(run: ScriptRun): Promise<ScriptThread | 'late'> {
    if (this.#isClosed) throw closed();
    const idle = this.#idle.pop();
    if (idle !== undefined) {
      idle.cancelRetirement();
      return idle;
    }
    if (this.#all.size < this.#threadsMax) {
      const thread = new ScriptThread(this.#runtime, this.#startThread, () => this.#gone(thread));
      this.#all.add(thread);
      return thread;
    }
    if (this.#waiting.length >= WAITING_MAX * this.#threadsMax) {
      throw new DatabaseError('TooManyRequests', 'Too many scripts are waiting to run.');
    }
    const waiting = this.#wait(run);
    const thread = await (run.waits?.count(waiting) ?? waiting);
    if (thread === undefined) {
      // A thread has ended, so there is room to start another.
      return this.#acquire(run);
    }
    return thread;
  }

  #wait({ endMs }: ScriptRun): Promise<ScriptThread | 'late' | undefined> {
    return new Promise((resolve) => {
      let cancel: Cancel | undefined;
      const wake = (thread: ScriptThread | undefined): void => {
        cancel?.();
        resolve(thread);
      };
      this.#waiting.push(wake);
      if (endMs === undefined) return;
      cancel = this.#runtime.after(Math.max(0, endMs - this.#runtime.monotonicMs()), () => {
        this.#waiting.splice(this.#waiting.indexOf(wake), 1);
        resolve('late');
      });
    });
  }

  #release(thread: ScriptThread): void {
    if (!this.#all.has(thread)) return;
    const next = this.#waiting.shift();
    if (next !== undefined) {
      next(thread);
      return;
    }
    this.#idle.push(thread);
    thread.retireAfter(IDLE_MS);
  }

  #gone(thread: ScriptThread): void {
    this.#all.delete(thread);
    const place = this.#idle.indexOf(thread);
    if (place >= 0) this.#idle.splice(place, 1);
    this.#waiting.shift()?.(undefined);
  }

  close(): void {
    this.#isClosed = true;
    for (const thread of [...this.#all]) thread.end();
    for (const wake of this.#waiting.splice(0)) wake(undefined);
  }
}

function closed(): DatabaseError {
  return new DatabaseError('ServiceUnavailable', 'The region is stopping.');
}

/** One worker thread, with at most one step in progress. */
class ScriptThread {
  readonly #runtime: Runtime;
  readonly #thread: Thread;
  readonly #onGone: () => void;
  #owed: ((result: StepResult) => void) | undefined;
  #cancelTimer: Cancel = () => undefined;
  #isGone = false;
  #isNew = true;

  constructor(runtime: Runtime, start: StartThread, onGone: () => void) {
    this.#runtime = runtime;
    this.#onGone = onGone;
    this.#thread = start({
      onMessage: (message) => this.#settle(message as StepResult),
      onGone: () => this.#lost('crash', 'The thread of the script came to its end.'),
    });
  }

  /** Whether the thread has not been sent any step yet. */
  get isNew(): boolean {
    return this.#isNew;
  }

  get isBusy(): boolean {
    return this.#owed !== undefined;
  }

  step(request: StepRequest): Promise<StepResult> {
    this.#isNew = false;
    if (this.#isGone) return Promise.resolve(lost('crash', 'The thread of the script came to its end.'));
    return new Promise((resolve) => {
      this.#owed = resolve;
      this.#watch(request.limits);
      this.#thread.post(request);
    });
  }

  #watch({ timeMs }: StepLimits): void {
    this.#cancelTimer = this.#runtime.after(timeMs + GRACE_MS, () => {
      this.#lost('time', 'The script did not end within its time.');
      this.#thread.end();
    });
  }

  #settle(result: StepResult): void {
    this.#cancelTimer();
    const owed = this.#owed;
    this.#owed = undefined;
    owed?.(result);
  }

  #lost(kind: 'time' | 'crash', message: string): void {
    if (!this.#isGone) {
      this.#isGone = true;
      this.#onGone();
    }
    this.#settle(lost(kind, message));
  }

  retireAfter(delayMs: number): void {
    this.#cancelTimer = this.#runtime.after(delayMs, () => this.end());
  }

  cancelRetirement(): void {
    this.#cancelTimer();
  }

  end(): void {
    this.#lost('crash', 'The thread of the script came to its end.');
    this.#thread.end();
  }
}

function lost(kind: 'time' | 'crash', message: string): StepResult {
  return { report: { kind, message }, interruptsLeft: 0 };
}
