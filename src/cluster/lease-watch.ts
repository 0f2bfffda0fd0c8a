/**
 * Follows a leader's lease through one term.
 *
 * When the lease *lapses*, the leader tells the other nodes, and waits for its log. If that lasts, the shard
 * is *stalled*: it falls silent to the other regions, so that they go on as they would without a dead one.
 *
 * A planned *switchover* of the database may take longer than that, and should move no client. So it counts
 * as a lapse only after a while, and until then requests get more time.
 */
import type { Runtime } from '../runtime/index.ts';
import { ClusterError } from './cluster-error.ts';
import { Loop } from './loop.ts';
import type { Lead } from './membership/member.ts';

export interface LeaseWatchOptions {
  readonly runtime: Runtime;
  readonly holdsLease: () => boolean;
  /** See RemoteLog.isSwitching. */
  readonly isSwitching: () => boolean;
  /** Whether another node reports a higher term. */
  readonly isDeposed: () => boolean;
  /** Whether a change of the account waits for the log. The shard's copy then has old roles and keys. */
  readonly isOutdated: () => boolean;
  /** Called when `outage` has changed. */
  readonly onChange: () => void;
  /** Called repeatedly with true while the shard is stalled, and then once with false. */
  readonly onStall: (isStalled: boolean) => void;
  readonly endTerm: (failure: unknown) => void;
}

/** Together with a lease of 2 s, this is as long as a request waits. */
export const STALL_MS = 2_000;
/** Patroni itself pauses for 3 s in a switchover, and the rest depends on the machines. */
export const SWITCHOVER_MS = 8_000;
const POLL_MS = { leased: 250, waiting: 50 };

export class LeaseWatch {
  readonly #options: LeaseWatchOptions;
  readonly #loop: Loop;
  #switchedAtMs: number | undefined;
  #lapsedAtMs: number | undefined;
  #isStalled = false;

  constructor(options: LeaseWatchOptions) {
    this.#options = options;
    const pauseMs = () => POLL_MS[this.outage === undefined ? 'leased' : 'waiting'];
    const report = (error: unknown) => error === undefined || options.endTerm(error);
    this.#loop = new Loop(options.runtime, pauseMs, async () => this.#look(), report);
  }

  get outage(): Lead['outage'] {
    if (this.#lapsedAtMs !== undefined) return 'lapse';
    return this.#switchedAtMs === undefined ? undefined : 'switchover';
  }

  stop(): void {
    void this.#loop.stop();
  }

  /** @throws ClusterError if the term must end. */
  #look(): void {
    const { runtime, holdsLease, isSwitching, isDeposed, isOutdated, onChange, onStall } = this.#options;
    const [before, wasStalled, nowMs] = [this.outage, this.#isStalled, runtime.monotonicMs()];
    const isLeased = holdsLease();
    if (isSwitching()) this.#switchedAtMs ??= nowMs;
    else if (isLeased) this.#switchedAtMs = undefined;
    const isExcused = this.#switchedAtMs !== undefined && nowMs - this.#switchedAtMs < SWITCHOVER_MS;
    if (isLeased) this.#lapsedAtMs = undefined;
    else if (!isExcused) this.#lapsedAtMs ??= nowMs;
    this.#isStalled = nowMs - (this.#lapsedAtMs ?? nowMs) >= STALL_MS;
    if (!isLeased && isDeposed()) throw new ClusterError('another node has claimed the log');
    if (this.#isStalled && isOutdated())
      throw new ClusterError('the log is away, and the account has changed meanwhile');
    if (this.#isStalled || wasStalled) onStall(this.#isStalled);
    if (this.outage !== before) onChange();
  }
}
