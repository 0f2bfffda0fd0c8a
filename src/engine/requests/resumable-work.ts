import { assert } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Pace } from './pace.ts';

interface Suspension {
  readonly resumed: Promise<void>;
  readonly resume: () => void;
  readonly abandon: (reason: Error) => void;
}

/** The result of a slice in which the work did not end. */
export const SUSPENDED = Symbol('suspended');

/**
 * Work that may outlast a request. It runs only while a request waits for it. When that request has used its
 * share of time, the work blocks at its next yield, until another request resumes it.
 */
export class ResumableWork<T> {
  readonly #begin: (pace: Pace) => Promise<T>;
  readonly #share: number;
  #pace: Pace;
  #result: Promise<T> | undefined;
  #suspension: Suspension | undefined;
  #onSuspended: (outcome: typeof SUSPENDED) => void = () => undefined;

  /** `share`: how much of a request's time one slice takes. */
  constructor(pace: Pace, share: number, begin: (pace: Pace) => Promise<T>) {
    this.#pace = pace;
    this.#share = share;
    this.#begin = begin;
  }

  /** Starts or resumes the work on a request's time. */
  run(pace: Pace): Promise<T | typeof SUSPENDED> {
    const suspension = this.#suspension;
    assert(this.#result === undefined || suspension !== undefined, 'one request at a time runs the work');
    const first = this.#pace;
    this.#pace = pace;
    this.#suspension = undefined;
    return new Promise((resolve, reject) => {
      this.#onSuspended = resolve;
      this.#result ??= this.#begin(this.#paceOfWork(first));
      this.#result.then(resolve, reject);
      suspension?.resume();
    });
  }

  /** Makes suspended work fail at its yield. Resolves when the work has released its resources. */
  async abandon(): Promise<void> {
    this.#suspension?.abandon(new DatabaseError('RequestTimeout', 'No request resumed the read.'));
    await this.#result?.catch(() => undefined);
  }

  /**
   * A pace that delegates to whichever request is now waiting. Optional lookups get only the first request's
   * time.
   */
  #paceOfWork({ isLate }: Pace): Pace {
    return {
      startMs: () => this.#pace.startMs(),
      turn: () => this.#turn(),
      hasUsed: (share) => this.#pace.hasUsed(share),
      isOverdue: () => this.#pace.isOverdue(),
      isLate,
      resume: () => this.#pace.resume(),
      compute: (units) => this.#pace.compute(units),
    };
  }

  #turn(): Promise<void> {
    if (this.#suspension === undefined) {
      // Do not suspend after a timeout: the client gets no token with which it could resume the work.
      if (!this.#pace.hasUsed(this.#share) || this.#pace.hasUsed(1)) return this.#pace.turn();
      this.#suspension = beginSuspension();
      this.#onSuspended(SUSPENDED);
    }
    return this.#suspension.resumed;
  }
}

function beginSuspension(): Suspension {
  let resume: Suspension['resume'] = () => undefined;
  let abandon: Suspension['abandon'] = () => undefined;
  const resumed = new Promise<void>((resolve, reject) => {
    resume = resolve;
    abandon = reject;
  });
  return { resumed, resume, abandon };
}
