/**
 * The event loop's side of the thread that runs jobs, one at a time. The thread has the lowest priority, so
 * on a busy machine it may *starve*. Its job is then taken back, and the next ones stay on the event loop.
 */
import {
  ByteReader,
  ByteWriter,
  isMemoryTight,
  readValue,
  SerialQueue,
  writeValue,
} from '../../base/index.ts';
import type { Cancel, JobRequest, JobThread, Runtime } from '../runtime.ts';
import { type StartThread, type Thread, threadStarter } from './thread.ts';

/** The places of `JobMessage.signals`. The thread counts the KiB that it has read and written. */
export const Signal = { isCancelled: 0, movedKib: 1 } as const;

/** The thread answers with the encoded output, or with undefined if the job has failed. */
export interface JobMessage {
  readonly name: string;
  readonly input: Uint8Array;
  readonly signals: Int32Array;
}

const WATCH_MS = 100;
/** A thread starves if it moves less than this in so many checks. The event loop would be faster. */
const STARVING = { checks: 5, kib: 4 << 10 };
/** For this long after the thread has starved or died, jobs stay on the event loop. */
const REST_MS = 5_000;
const IDLE_MS = 30_000;
/** A job keeps its data in buffers, outside the heap. */
const HEAP_MB = 64;

export function encodeValue(value: unknown): Uint8Array {
  const writer = new ByteWriter();
  writeValue(writer, value);
  return writer.take();
}

export function decodeValue({ buffer, byteOffset, length }: Uint8Array): unknown {
  return readValue(new ByteReader(Buffer.from(buffer, byteOffset, length)));
}

type Clock = Pick<Runtime, 'after' | 'monotonicMs'>;

/** The thread begins with the first job, and keeps no process running while it has none. */
export function startJobThread(entry: URL): JobThread {
  const after = (delayMs: number, task: () => void): Cancel => {
    const timer = setTimeout(task, delayMs);
    if (delayMs === IDLE_MS) timer.unref();
    return () => clearTimeout(timer);
  };
  return new BackgroundThread({ after, monotonicMs: () => performance.now() }, threadStarter(entry, HEAP_MB));
}

export class BackgroundThread implements JobThread {
  readonly #clock: Clock;
  readonly #start: StartThread;
  readonly #queue = new SerialQueue();
  #thread: Thread | undefined;
  #onAnswer: ((answer: Uint8Array | undefined) => void) | undefined;
  #restsUntilMs = Number.NEGATIVE_INFINITY;
  #cancelIdle: Cancel | undefined;

  constructor(clock: Clock, start: StartThread) {
    this.#clock = clock;
    this.#start = start;
  }

  attempt(request: JobRequest): ReturnType<JobThread['attempt']> {
    // A job does not queue behind one that is being taken back.
    if (!this.#isUsable()) return Promise.resolve(undefined);
    return this.#queue.take(async () => {
      const answer = this.#isUsable() && request.isWanted() ? await this.#run(request) : undefined;
      return answer && { output: decodeValue(answer) };
    });
  }

  #isUsable(): boolean {
    return this.#clock.monotonicMs() >= this.#restsUntilMs && !isMemoryTight();
  }

  async #run({ name, input, isWanted }: JobRequest): Promise<Uint8Array | undefined> {
    const signals = new Int32Array(new SharedArrayBuffer(8));
    this.#cancelIdle?.();
    const stopWatching = this.#watch(signals, isWanted);
    try {
      return await new Promise<Uint8Array | undefined>((resolve) => {
        this.#onAnswer = resolve;
        this.#thread ??= this.#open();
        this.#thread.post({ name, input: encodeValue(input), signals } satisfies JobMessage);
      });
    } catch {
      // The system has refused a further thread.
      this.#rest();
      return undefined;
    } finally {
      stopWatching();
      this.#cancelIdle = this.#clock.after(isMemoryTight() ? 0 : IDLE_MS, () => this.#close());
    }
  }

  #watch(signals: Int32Array, isWanted: () => boolean): Cancel {
    let [checks, dueKib] = [0, STARVING.kib];
    const check = (): void => {
      const movedKib = Atomics.load(signals, Signal.movedKib);
      if (movedKib >= dueKib) [checks, dueKib] = [0, movedKib + STARVING.kib];
      const starves = ++checks > STARVING.checks;
      if (starves) this.#rest();
      if (starves || !isWanted()) Atomics.store(signals, Signal.isCancelled, 1);
      cancel = this.#clock.after(WATCH_MS, check);
    };
    let cancel = this.#clock.after(WATCH_MS, check);
    return () => cancel();
  }

  #open(): Thread {
    const thread: Thread = this.#start({
      onMessage: (answer) => this.#onAnswer?.(answer as Uint8Array | undefined),
      onGone: () => {
        if (this.#thread !== thread) return;
        this.#thread = undefined;
        this.#rest();
        this.#onAnswer?.(undefined);
      },
    });
    return thread;
  }

  #rest(): void {
    this.#restsUntilMs = this.#clock.monotonicMs() + REST_MS;
  }

  #close(): void {
    this.#thread?.end();
    this.#thread = undefined;
  }
}
