/**
 * Backpressure for large requests under a memory budget. It counts each connection's input until the server's
 * work on it has ended, which can be after a timeout's reply or the loss of the client. Beyond the cap, only
 * the oldest request is read on, so one always completes.
 */
import { memoryCap, processMemory } from '../../base/index.ts';
import { LARGE_REQUEST_BYTES } from './anonymous-connections.ts';

/**
 * A request stops counting after `ms`: it may want no answer, or wait for a lock or a slow client. Under
 * memory pressure it may be at work instead, and counts for up to `timesMax` as long.
 */
const LAPSE = { ms: 5_000, timesMax: 6 };

/** One connection's unanswered input. */
export interface Intake {
  /** If the result is false, the caller stops reading until `resume`. */
  add(bytes: number): boolean;
  /** The server has an answer, whether or not the client is still there. */
  end(): void;
  /** The connection has closed. The server may still be working on its request. */
  lose(): void;
}

interface Request {
  bytes: number;
  /** Set while its connection is not read. */
  resume: (() => void) | undefined;
  timer: NodeJS.Timeout | undefined;
}

const newRequest = (): Request => ({ bytes: 0, resume: undefined, timer: undefined });

export class LargeRequests {
  readonly #bytesMax: () => number;
  /** Oldest first. */
  readonly #counted = new Set<Request>();
  readonly #lateWork = new Set<Promise<void>>();
  #bytes = 0;

  constructor(bytesMax: () => number) {
    this.#bytesMax = bytesMax;
  }

  open(resume: () => void): Intake {
    let request = newRequest();
    return {
      add: (bytes) => {
        if (request.bytes > LARGE_REQUEST_BYTES && !this.#counted.has(request)) request = newRequest();
        return this.#add(request, bytes, resume);
      },
      end: () => {
        const answered = request;
        if (answered.bytes <= LARGE_REQUEST_BYTES) answered.bytes = 0;
        else {
          request = newRequest();
          this.#end(answered);
        }
      },
      lose: () => {
        // A request that still waits to be read has started no work.
        if (request.resume !== undefined) this.#release(request);
        else if (this.#counted.has(request)) this.#startLapse(request);
      },
    };
  }

  /** The requests that are answered before `work` has settled count until then, since it may be theirs. */
  outlastReply(work: Promise<unknown>): void {
    if (this.#counted.size === 0) return;
    const forget = (): void => void this.#lateWork.delete(settled);
    const settled = work.then(forget, forget);
    this.#lateWork.add(settled);
  }

  #add(request: Request, bytes: number, resume: () => void): boolean {
    request.bytes += bytes;
    if (request.bytes <= LARGE_REQUEST_BYTES) return true;
    this.#bytes += this.#counted.has(request) ? bytes : request.bytes;
    this.#counted.add(request);
    const [oldest] = this.#counted;
    if (request === oldest) this.#lead(request);
    else if (this.#bytes > this.#bytesMax()) request.resume = resume;
    return request.resume === undefined;
  }

  #lead(request: Request): void {
    this.#startLapse(request);
    wake(request);
  }

  #startLapse(request: Request): void {
    let times = 0;
    request.timer ??= setInterval(() => {
      if (++times >= LAPSE.timesMax || !processMemory.isUnderPressure) this.#release(request);
    }, LAPSE.ms).unref();
  }

  #end(request: Request): void {
    if (this.#lateWork.size === 0 || !this.#counted.has(request)) this.#release(request);
    else {
      this.#lead(request);
      void Promise.all(this.#lateWork).then(() => this.#release(request));
    }
  }

  #release(request: Request): void {
    if (!this.#counted.delete(request)) return;
    this.#bytes -= request.bytes;
    clearInterval(request.timer);
    wake(request);
    const [oldest] = this.#counted;
    if (oldest !== undefined) this.#lead(oldest);
    if (this.#bytes <= this.#bytesMax()) for (const other of this.#counted) wake(other);
  }
}

function wake(request: Request): void {
  const { resume } = request;
  request.resume = undefined;
  resume?.();
}

const processPool = new LargeRequests(() => memoryCap('largeRequests'));

/** Undefined without a budget. Add only the input of clients that have signed in. */
export function openIntake(resume: () => void): Intake | undefined {
  return processMemory.budget && processPool.open(resume);
}

/** Call it before a timeout is answered, with the work that goes on and may hold a large request. */
export function outlastReply(work: Promise<unknown>): void {
  processPool.outlastReply(work);
}
